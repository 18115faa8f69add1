// Package connlimit limits the connections of a port, and the memory that they hold.
//
// A limit that refuses new connections lets any host lock out all others. A full [Table] therefore
// closes an existing connection instead. It chooses the oldest connection of the owner that has the
// most. The replication port, the admin port and the console's SSH server use the package.
package connlimit

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// Rank is the degree to which the peer of a connection is trusted.
type Rank int

// Ranks, in ascending order.
const (
	Stranger Rank = iota // has not authenticated
	User
	Operator

	Ranks = iota // number of ranks
)

// ErrMemory means that a reservation exceeds [Config.Bytes].
var ErrMemory = errors.New("the memory for connections is exhausted")

// Config configures a [Table].
type Config struct {
	Conns int // maximum number of open connections; must be positive
	// Turnover is the minimum time in which a flood replaces all connections. A new connection has about
	// that long to authenticate. Further connections wait in the kernel's backlog.
	Turnover time.Duration
	Bytes    int64 // total size of the reservations
}

// A Table holds the connections of one port. It is safe for concurrent use.
type Table struct {
	cfg     Config
	removed chan struct{} // signals a call of Entry.Remove; capacity 1

	mu      sync.Mutex
	open    map[*Entry]struct{}
	evicted int // entries that are closed, but not yet removed
	bytes   int64
}

// An Entry is a connection in a [Table]. It is safe for concurrent use.
type Entry struct {
	Host string // IP address of the peer

	table    *Table
	conn     net.Conn
	admitted time.Time
	ctx      context.Context
	cancel   context.CancelFunc

	// Table.mu guards these fields.
	rank     Rank
	owner    string
	bytes    int64
	reserved time.Time // time of the first reservation since the last release
	evicted  bool
}

// New returns an empty table.
func New(cfg Config) *Table {
	return &Table{
		cfg:     cfg,
		removed: make(chan struct{}, 1),
		open:    map[*Entry]struct{}{},
	}
}

// Admit adds a connection with the rank [Stranger] and its host as the owner. If the table is full, it
// closes another connection, which can take [Config.Turnover]. It fails only if ctx ends. Only one
// goroutine may call it. The caller must call [Entry.Remove] when it no longer serves the connection.
func (t *Table) Admit(ctx context.Context, conn net.Conn) (*Entry, error) {
	for {
		victim, wait := t.makeRoom()
		if victim != nil {
			victim.closeConn()
		}
		if wait == 0 {
			return t.add(ctx, conn), nil
		}
		select {
		case <-t.removed:
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// makeRoom evicts an entry if the table is full. The caller must close its connection. If there is no
// room yet, makeRoom returns the time after which to try again.
func (t *Table) makeRoom() (victim *Entry, wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.open) < t.cfg.Conns {
		return nil, 0
	}
	// An evicted connection holds its goroutine until it is removed, so their number is limited too.
	if t.evicted >= t.cfg.Conns {
		return nil, time.Second
	}
	oneConnection := func(e *Entry) (int64, time.Time) { return 1, e.admitted }
	victim, ownerConns := t.findVictim(t.crowdedRank(), oneConnection)
	// The minimum age is the owner's share of Turnover, so an owner with few connections causes a short wait.
	minAge := t.cfg.Turnover * time.Duration(ownerConns) / time.Duration(t.cfg.Conns)
	wait = minAge - time.Since(victim.admitted)
	if wait > 0 {
		return nil, wait
	}
	t.evict(victim)
	return victim, 0
}

// crowdedRank returns the lowest rank that has at least a quarter of the connections. Every connection
// starts as a stranger, so the other ranks must leave room for that rank. The caller holds t.mu.
func (t *Table) crowdedRank() Rank {
	var counts [Ranks]int
	for e := range t.open {
		counts[e.rank]++
	}
	for _, rank := range []Rank{Stranger, User} {
		if 4*counts[rank] >= len(t.open) {
			return rank
		}
	}
	return Operator
}

// findVictim returns the oldest entry of the owner with the highest usage in a rank, and that usage. It
// returns nil if the rank has no usage. The caller holds t.mu.
// usage returns the amount that an entry uses, and the time from which its age counts.
func (t *Table) findVictim(rank Rank, usage func(*Entry) (amount int64, since time.Time)) (*Entry, int64) {
	totals := map[string]int64{}
	var highest int64
	for e := range t.open {
		if e.rank == rank {
			amount, _ := usage(e)
			totals[e.owner] += amount
			highest = max(highest, totals[e.owner])
		}
	}
	var victim *Entry
	var oldest time.Time
	for e := range t.open {
		amount, since := usage(e)
		if e.rank != rank || amount == 0 || totals[e.owner] < highest {
			continue
		}
		if victim == nil || since.Before(oldest) {
			victim = e
			oldest = since
		}
	}
	return victim, highest
}

// evict frees the place and the memory of an open entry. The caller holds t.mu.
func (t *Table) evict(e *Entry) {
	delete(t.open, e)
	t.evicted++
	e.evicted = true
	e.releaseLocked()
}

func (t *Table) add(ctx context.Context, conn net.Conn) *Entry {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String()) // other addresses share the empty host
	e := &Entry{
		Host:     host,
		table:    t,
		conn:     conn,
		admitted: time.Now(),
		owner:    host,
	}
	e.ctx, e.cancel = context.WithCancel(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open[e] = struct{}{}
	return e
}

func (e *Entry) closeConn() {
	e.cancel()
	e.conn.Close()
}

// Context returns a context that ends when the entry is evicted or removed.
func (e *Entry) Context() context.Context { return e.ctx }

// SetOwner changes the rank and the owner of the connection.
func (e *Entry) SetOwner(rank Rank, owner string) {
	e.table.mu.Lock()
	defer e.table.mu.Unlock()
	e.rank = rank
	e.owner = owner
}

// Reserve counts n more bytes for the connection. To make room, it closes connections of the same or a
// lower rank, but never those of an operator. An operator may exceed the limit while no other connection
// has a reservation. Error: ErrMemory.
func (e *Entry) Reserve(n int64) error {
	victims, err := e.reserve(n)
	for _, victim := range victims {
		victim.closeConn()
	}
	return err
}

// reserve implements Reserve. The caller must close the connections of the victims, even after an
// error.
func (e *Entry) reserve(n int64) (victims []*Entry, err error) {
	t := e.table
	t.mu.Lock()
	defer t.mu.Unlock()
	_, isOpen := t.open[e]
	if !isOpen {
		return nil, ErrMemory
	}
	if e.bytes == 0 {
		e.reserved = time.Now()
	}
	for t.bytes+n > t.cfg.Bytes {
		victim := t.findMemoryVictim(min(e.rank, User))
		holdsAllMemory := e.bytes == t.bytes
		mayExceedLimit := e.rank == Operator && holdsAllMemory
		if victim == nil && mayExceedLimit {
			break
		}
		canMakeRoom := victim != nil && victim != e
		if !canMakeRoom {
			return victims, ErrMemory
		}
		t.evict(victim)
		victims = append(victims, victim)
	}
	e.bytes += n
	t.bytes += n
	return victims, nil
}

// findMemoryVictim returns an entry of the lowest rank that holds memory, or nil if that rank is above
// the given one. The caller holds t.mu.
func (t *Table) findMemoryVictim(highest Rank) *Entry {
	for rank := range highest + 1 {
		victim, _ := t.findVictim(rank, func(e *Entry) (int64, time.Time) { return e.bytes, e.reserved })
		if victim != nil {
			return victim
		}
	}
	return nil
}

// Release frees all reservations of the connection.
func (e *Entry) Release() {
	e.table.mu.Lock()
	defer e.table.mu.Unlock()
	e.releaseLocked()
}

func (e *Entry) releaseLocked() {
	e.table.bytes -= e.bytes
	e.bytes = 0
}

// Remove removes the entry from the table without closing the connection. It may be called repeatedly.
func (e *Entry) Remove() {
	t := e.table
	e.cancel()
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, e)
	e.releaseLocked()
	if e.evicted {
		e.evicted = false
		t.evicted--
	}
	select {
	case t.removed <- struct{}{}: // wakes a caller that waits for a connection to end
	default:
	}
}
