package connector

import (
	"sync"
	"time"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/limit"
)

// waitingConns counts the open connections whose sends wait for space. The zero value is empty.
type waitingConns struct {
	mu     sync.Mutex
	total  int
	byHost map[string]int
}

// waitingMax returns how many of the places within a connection limit may go to waiting producers. The last
// tenth is kept for the consumers that free the space.
func waitingMax(places int) int {
	kept := max(places/10, 1)
	return max(places-kept, 1)
}

// transport adapts a connection to [broker.Transport].
type transport struct{ *Conn }

// BeginWait implements [broker.Transport]. A connection that consumes may always wait.
func (c transport) BeginWait() error {
	cfg := &c.s.cfg
	w := &c.s.waiting
	w.mu.Lock()
	defer w.mu.Unlock()
	const format = "%w (%d, limit %d); the other connections are kept for consumers"
	perAddress := cfg.MaxConnectionsPerAddress
	switch {
	case c.Session.Consumes():
	case w.total >= waitingMax(cfg.MaxConnections):
		return limit.Errorf("--max-connections", format, broker.ErrNoPlace, w.total, waitingMax(cfg.MaxConnections))
	case perAddress > 0 && w.byHost[c.Host] >= waitingMax(perAddress):
		return limit.Errorf("--max-connections-per-address", format, broker.ErrNoPlace, w.byHost[c.Host], waitingMax(perAddress))
	}
	if w.byHost == nil {
		w.byHost = map[string]int{}
	}
	w.total++
	w.byHost[c.Host]++
	return nil
}

// EndWait implements [broker.Transport].
func (c transport) EndWait() {
	w := &c.s.waiting
	w.mu.Lock()
	defer w.mu.Unlock()
	w.total--
	w.byHost[c.Host]--
	if w.byHost[c.Host] == 0 {
		delete(w.byHost, c.Host)
	}
}

// CheckClient implements [broker.Transport]. If the client is gone, its messages return to their queues and its
// client ID is released. The reader can then still read the sends that have arrived.
//
// The close of a client cannot pass the data that the server has not read. A heartbeat makes the client's host
// reset the connection instead. That discards the data, so a connection that holds no messages gets no heartbeat,
// unless its TCP state is unknown.
func (c transport) CheckClient(paused time.Duration) {
	if c.departed.Load() {
		return
	}
	peer, known := c.s.cfg.TCPState(c.socket)
	if peer.Closed || c.writeFailed.Load() {
		c.depart()
		return
	}
	needsProbe := !known || c.Session.MayHoldMessages()
	if needsProbe && paused >= broker.CheckInterval && !peer.Pending {
		c.Write(c.handler.AppendHeartbeat)
	}
}

// depart releases what a client that is gone has held, without closing its socket.
func (c *Conn) depart() {
	c.departed.Store(true)
	c.leaving.Store(true)
	c.outbox.close()
	c.Session.Depart()
	c.handler.CloseConsumers()
	c.releaseID()
}

// A PendingSend describes a large send whose body has not been read.
type PendingSend struct {
	To          []destination.Destination
	Size        int    // largest possible size in bytes, which the decoder has checked against the size limit
	Transaction string // empty outside a transaction
	HasReceipt  bool   // the send requests a STOMP receipt
}

// A PeekFunc describes the frame for which a decoder is about to reserve its first n bytes. It returns nil unless the
// frame is a valid send. The connection's reader calls it, and only after the login.
type PeekFunc func(n int) *PendingSend
