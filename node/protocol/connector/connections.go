package connector

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/internal/rates"
)

// ErrNoClient means that no connection has the given ID.
var ErrNoClient = errors.New("no such client; list the connected clients with \"baton client list\"")

// clientInfo identifies a logged-in client. The name is only for display.
type clientInfo struct {
	clientID, login, name, host        string
	connectionID                       string
	failoverTransport, sendsHeartbeats bool
}

// Connections describes the logged-in clients, ordered by connection ID. If queue is not empty, it
// includes only the consumers of that queue.
func (s *Server) Connections(queue string) []adminapi.Connection {
	s.mu.Lock()
	conns := slices.Collect(maps.Keys(s.mu.conns))
	s.mu.Unlock()
	slices.SortFunc(conns, func(x, y *Conn) int { return cmp.Compare(x.number, y.number) })
	var list []adminapi.Connection
	now := time.Now()
	for _, c := range conns {
		info := c.info.Load()
		if info == nil {
			continue
		}
		described := c.describeConn(info, queue)
		idle, atLeast := c.updateIdle(now)
		described.IdleMS = new(idle.Milliseconds())
		described.IdleAtLeast = atLeast
		if queue == "" || described.Subscriptions > 0 {
			list = append(list, described)
		}
	}
	return list
}

// MessageCounts returns the number of messages that each connection has sent and received, by
// connection ID. It is much cheaper than [Server.Connections]. It also updates the idle times, which are as precise
// as the interval between two calls.
func (s *Server) MessageCounts() map[uint64]rates.Counts {
	s.mu.Lock()
	conns := slices.Collect(maps.Keys(s.mu.conns))
	s.mu.Unlock()
	counts := make(map[uint64]rates.Counts, len(conns))
	now := time.Now()
	for _, c := range conns {
		c.updateIdle(now)
		delivered, _ := c.outputStats()
		counts[c.number] = rates.Counts{In: c.sent.Load(), Out: delivered}
	}
	return counts
}

// describeConn describes the connection with its output statistics and consumers. If queue is not empty,
// it includes only the consumers of that queue.
func (c *Conn) describeConn(info *clientInfo, queue string) adminapi.Connection {
	described := c.describeActivity(info)
	described.Delivered, described.Unread = c.outputStats()
	consumers, data := c.Session.Consumers(queue)
	for i := range consumers {
		consumer := &consumers[i]
		consumer.ID = data[i].(*Consumer).ID
		described.Unacked += consumer.Unacked
		described.UnackedMS = max(described.UnackedMS, consumer.UnackedMS)
	}
	described.Subscriptions = len(consumers)
	shown := min(len(consumers), adminapi.ConsumersMax)
	described.Consumers = slices.Clone(consumers[:shown]) // the copy lets the other consumers be collected
	return described
}

// evictGrace is how long an evicted client has to read the error frame.
const evictGrace = 200 * time.Millisecond

// Disconnect closes the connection with the given ID on behalf of an operator, and blocks the
// client from logging in for the given duration. A duration of 0 leaves the blocks unchanged.
// It returns ErrNoClient if the ID is unknown.
func (s *Server) Disconnect(number uint64, blockFor time.Duration) error {
	s.mu.Lock()
	var c *Conn
	for candidate := range s.mu.conns {
		if candidate.number == number {
			c = candidate
		}
	}
	s.mu.Unlock()
	if c == nil || !c.isLoggedIn() {
		return ErrNoClient
	}
	info := *c.info.Load()
	if blockFor > 0 {
		s.blocks.add(c.describeActivity(&info), time.Now(), blockFor)
	}
	s.cfg.Logger.Info("client disconnected by an operator",
		"remote", c.nc.RemoteAddr(),
		"client", info.clientID,
		"login", info.login,
		"blocked_for", blockFor)
	c.Evict("disconnected by an operator")
	return nil
}

// Evict sends the reason to the client and aborts the connection after evictGrace.
func (c *Conn) Evict(reason string) {
	alreadyEvicted := c.evicted.Swap(true)
	if !alreadyEvicted {
		c.Write(func(b []byte) []byte { return c.handler.AppendDisconnectError(b, reason) })
		if c.webSocket != nil {
			c.closeAfterFlush() // sends the close frame
		}
	}
	time.AfterFunc(evictGrace, c.drop) // also ends the longer wait for a dismissed client
}
