package connector

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/destination"
)

// activity records how a client uses its connection; see [adminapi.Activity].
type activity struct {
	// changes increases after each event that [Server.ConnectionChanges] must report.
	changes                     atomic.Uint64
	sendsTo, receivesFrom       destinationSet
	unconfirmed, withoutDedupID atomic.Uint64
	autoAck, optimizedAck       atomic.Bool
	closedAt                    atomic.Pointer[time.Time]

	// changeLog.mu guards these fields.
	seenChanges uint64 // result of Conn.changeCount at the last scan
	revision    uint64 // revision in which the connection last changed
}

// destinationSet holds the first [adminapi.DestinationsMax] destinations of a connection. Only the
// connection's reader may add to it. Any goroutine may read it.
type destinationSet struct {
	list atomic.Pointer[[]destination.Destination]
}

func (s *destinationSet) load() []destination.Destination {
	if list := s.list.Load(); list != nil {
		return *list
	}
	return nil
}

// addAll adds destinations and reports whether the set changed. It drops the names of temporary
// destinations, because they differ for each connection.
func (s *destinationSet) addAll(destinations []destination.Destination) (changed bool) {
	for _, d := range destinations {
		if d.Temporary() {
			d.Name = "*"
		}
		list := s.load()
		if len(list) < adminapi.DestinationsMax && !slices.Contains(list, d) {
			d.Name = strings.Clone(d.Name)
			longer := append(slices.Clip(list), d) // a copy, because other goroutines may read the list
			s.list.Store(&longer)
			changed = true
		}
	}
	return changed
}

func (s *destinationSet) sortedNames() (names []string) {
	for _, d := range s.load() {
		names = append(names, d.String())
	}
	slices.Sort(names)
	return names
}

// RecordSend counts a message that the client has sent. The send is confirmed if the client waits
// for its outcome, or for the outcome of its transaction.
func (c *Conn) RecordSend(to []destination.Destination, confirmed, hasDedupID bool) {
	a := &c.activity
	c.sent.Add(1)
	if !confirmed {
		c.RecordUnconfirmed(1)
	}
	if !hasDedupID {
		c.RecordWithoutDedupID(1)
	}
	hasNewDestination := a.sendsTo.addAll(to)
	if hasNewDestination {
		a.changes.Add(1)
	}
}

// RecordUnconfirmed counts n sent messages for which the client requested no confirmation.
func (c *Conn) RecordUnconfirmed(n uint64) { c.activity.count(&c.activity.unconfirmed, n) }

// RecordWithoutDedupID counts n sent messages that a resend would store twice.
func (c *Conn) RecordWithoutDedupID(n uint64) { c.activity.count(&c.activity.withoutDedupID, n) }

// count adds n to a counter of a. Only the first increase counts as a change.
func (a *activity) count(counter *atomic.Uint64, n uint64) {
	if n == 0 {
		return
	}
	total := counter.Add(n)
	if total == n {
		a.changes.Add(1)
	}
}

// RecordSubscription records a new subscription. The optimizedAck argument reports whether an
// OpenWire consumer acknowledges in batches.
func (c *Conn) RecordSubscription(o *broker.SubscribeOptions, optimizedAck bool) {
	a := &c.activity
	a.receivesFrom.addAll(o.From)
	stored := o.Durable != "" || slices.ContainsFunc(o.From, func(d destination.Destination) bool {
		return d.Kind == destination.Queue
	})
	if stored && !o.Browse {
		// Each flag stays set once any such subscription has set it.
		if o.Mode == broker.Auto {
			a.autoAck.Store(true)
		}
		if optimizedAck {
			a.optimizedAck.Store(true)
		}
	}
	a.changes.Add(1)
}

// recordClose records the end of the connection. It does nothing while the server stops, so that
// the client still counts as connected at the failover.
func (c *Conn) recordClose() {
	if !c.s.isClosed() {
		c.activity.closedAt.Store(new(time.Now()))
		c.activity.changes.Add(1)
		if info := c.info.Load(); info != nil {
			c.s.clientLog.addClose(info.identity(), c.since)
		}
	}
}

// changeCount returns a number that increases whenever the connection changes.
func (c *Conn) changeCount() uint64 {
	return c.activity.changes.Load() + c.inherited.Load() + c.Session.Deduplicated()
}

// describeActivity describes the connection without its consumers and their statistics.
func (c *Conn) describeActivity(info *clientInfo) adminapi.Connection {
	a := &c.activity
	return adminapi.Connection{
		ID:       c.number,
		Remote:   c.nc.RemoteAddr().String(),
		ClientID: info.clientID,
		Login:    info.login,
		Name:     info.name,
		Protocol: c.describeProtocol(),
		Since:    c.since,
		Sent:     c.sent.Load(),
		Activity: adminapi.Activity{
			ConnectionID:        info.connectionID,
			FailoverTransport:   info.failoverTransport,
			BrokerHeartbeatMS:   time.Duration(c.HeartbeatInterval.Load()).Milliseconds(),
			ClientHeartbeats:    info.sendsHeartbeats,
			SendsTo:             a.sendsTo.sortedNames(),
			ReceivesFrom:        a.receivesFrom.sortedNames(),
			AutoAck:             a.autoAck.Load(),
			OptimizedAck:        a.optimizedAck.Load(),
			Unconfirmed:         a.unconfirmed.Load(),
			WithoutDedupID:      a.withoutDedupID.Load(),
			Duplicates:          c.Session.Deduplicated(),
			PossiblyRedelivered: c.inherited.Load(),
		},
	}
}

// identifierMax is the length in bytes at which client-supplied identifiers are cut in a change.
const identifierMax = 256

// describeChange is like describeActivity, but includes the closing time and has a bounded size.
func (c *Conn) describeChange(info *clientInfo) adminapi.Connection {
	described := c.describeActivity(info)
	if closedAt := c.activity.closedAt.Load(); closedAt != nil {
		described.Closed = *closedAt
	}
	for _, identifier := range []*string{&described.ClientID, &described.Login, &described.Name, &described.Activity.ConnectionID} {
		if len(*identifier) > identifierMax {
			truncated := strings.ToValidUTF8((*identifier)[:identifierMax], "")
			*identifier = strings.Clone(truncated) // a substring would retain the long string
		}
	}
	return described
}

// closedMax is the number of closed connections that a changeLog retains.
const closedMax = 1024

// changeLog numbers the changes to a server's connections, so that a console can keep its client
// list current without fetching the whole list. Acquire mu before Server.mu.
type changeLog struct {
	mu       sync.Mutex
	revision uint64
	oldest   uint64 // oldest revision after which all changes are retained
	closed   []closedConn
}

type closedConn struct {
	revision uint64
	adminapi.Connection
}

// scanChanges assigns a new revision to the connections that changed since the last scan. The
// caller holds s.changes.mu.
func (s *Server) scanChanges() {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.changes.revision + 1
	for c := range s.mu.conns {
		if n := c.changeCount(); n != c.activity.seenChanges {
			c.activity.seenChanges = n
			c.activity.revision = next
			s.changes.revision = next
		}
	}
}

// currentRevision scans the connections for changes and returns the resulting revision.
func (s *Server) currentRevision() uint64 {
	s.changes.mu.Lock()
	defer s.changes.mu.Unlock()
	s.scanChanges()
	return s.changes.revision
}

// retainClosed adds a connection that has ended to the change log.
// It skips a connection that never logged in or that ended because the server stopped.
func (l *changeLog) retainClosed(c *Conn) {
	info := c.info.Load()
	if info == nil || c.activity.closedAt.Load() == nil {
		return
	}
	described := c.describeChange(info)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.closed) == closedMax {
		l.oldest = l.closed[0].revision
		l.closed = l.closed[1:]
	}
	l.revision++
	l.closed = append(l.closed, closedConn{l.revision, described})
}

// ConnectionChanges returns the connections that changed after the given revision. It returns a
// complete list if some of those changes are no longer retained. It returns [ErrClosed] after the
// server has stopped, because an empty list would overwrite the caller's record of the clients.
func (s *Server) ConnectionChanges(after uint64) (adminapi.ConnectionChanges, error) {
	out, changed, stopped := s.collectChanges(after)
	if stopped {
		return adminapi.ConnectionChanges{}, ErrClosed
	}
	for _, c := range changed {
		if info := c.info.Load(); info != nil {
			out.Connections = append(out.Connections, c.describeChange(info))
		}
	}
	return out, nil
}

// collectChanges returns the connections that have changed after a revision, or all connections if that
// revision is not retained. out describes the closed connections. The open ones are returned separately,
// so that the caller can describe them without holding a lock. stopped is true if the server is closed.
func (s *Server) collectChanges(after uint64) (out adminapi.ConnectionChanges, open []*Conn, stopped bool) {
	changes := &s.changes
	changes.mu.Lock()
	defer changes.mu.Unlock()
	s.scanChanges()
	isRetained := after >= changes.oldest && after <= changes.revision
	out = adminapi.ConnectionChanges{
		Revision:    changes.revision,
		Complete:    !isRetained,
		Connections: []adminapi.Connection{},
	}
	if out.Complete {
		after = 0
	}

	s.mu.Lock()
	open = slices.Collect(maps.Keys(s.mu.conns))
	stopped = s.mu.closed
	s.mu.Unlock()
	open = slices.DeleteFunc(open, func(c *Conn) bool { return c.activity.revision <= after })

	for _, c := range changes.closed {
		if c.revision > after {
			out.Connections = append(out.Connections, c.Connection)
		}
	}
	return out, open, stopped
}
