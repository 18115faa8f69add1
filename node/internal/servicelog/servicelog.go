// Package servicelog records the periods in which the cluster could serve clients, as one node sees them.
// Package failover derives the outages from the records of all nodes.
//
// A leader has evidence of service whenever it commits a record, or a quorum answers a heartbeat while no work is
// stalled. A period ends at the last evidence, so an outage includes the time to detect it. Followers copy
// the leader's newest period from its heartbeats, and convert the times to their own clocks.
//
// The records are only for diagnosis. Only [Log.Run] uses the disk, and it holds no lock meanwhile.
package servicelog

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"baton/node/adminapi"
	"baton/repl/wire"
	"baton/store/record"
	"baton/store/vfs"
)

// interruptionMin is the shortest time without evidence that ends a period if the leader stays.
const interruptionMin = 1500 * time.Millisecond

// Config configures a [Log]. All fields are required.
type Config struct {
	Node              string
	IsNew             bool // the node has not taken part in any epoch
	HeartbeatInterval time.Duration
	ObserveInterval   time.Duration // time between two calls of Log.Observe
	ClusterSize       func() int
	FS                vfs.FS
	Dir               string
	Logger            *slog.Logger
}

// Log holds the newest [adminapi.ServicePeriodsMax] periods. It is safe for concurrent use.
type Log struct {
	cfg     Config
	started time.Time

	mu      sync.Mutex
	periods []adminapi.ServicePeriod // oldest first
	linked  bool                     // the newest period came from a link that is still open
	led     uint64                   // epoch of the last call of StartServing or StopServing
	leader  *leadership              // nil unless this node leads the newest period's epoch
}

// leadership is the state of a leader that has served clients.
type leadership struct {
	interrupted bool // the newest period has ended
	frozen      bool // the process has paused since the last evidence
	observed    Observation
	observedAt  time.Time
}

// Observation is the state of a leader at one moment.
type Observation struct {
	Accepting bool // the leader accepts sends, and no work is stalled
	Commit    record.Position
	HasQuorum bool
	Answered  time.Time // a quorum has answered heartbeats at or after this time
	Missing   []string  // members that are not in sync
	DiskFull  bool      // the leader or its quorum has no space for sends, which overrides Accepting
	FullNodes []string  // voters that lack space, if DiskFull is true
}

// New returns an empty Log. [Log.Run] adds the periods of earlier processes.
func New(cfg Config) *Log {
	return &Log{cfg: cfg, started: time.Now()}
}

// Periods returns a copy of the periods, oldest first.
func (l *Log) Periods() []adminapi.ServicePeriod {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]adminapi.ServicePeriod{}, l.periods...)
}

// Summary returns the newest period and the number of periods.
func (l *Log) Summary() (newest adminapi.ServicePeriod, count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return *l.newest(), len(l.periods)
}

// newest returns the newest period, or a temporary zero period. The caller holds l.mu.
func (l *Log) newest() *adminapi.ServicePeriod {
	if len(l.periods) == 0 {
		return &adminapi.ServicePeriod{}
	}
	return &l.periods[len(l.periods)-1]
}

// begin appends a period. The caller holds l.mu.
func (l *Log) begin(epoch, number uint64, leader string, start time.Time) {
	p := adminapi.ServicePeriod{
		Epoch:   epoch,
		Number:  number,
		Leader:  leader,
		Members: l.cfg.ClusterSize(),
		Start:   start,
		End:     start,
	}
	if len(l.periods) > 0 || !l.cfg.IsNew {
		waited := min(start.Sub(l.started), start.Sub(l.newest().End))
		p.Waited = max(waited, 0)
	}
	l.periods = appendPeriod(l.periods, p)
}

// appendPeriod appends p. It removes the periods that do not precede p, and the oldest one beyond the limit.
func appendPeriod(list []adminapi.ServicePeriod, p adminapi.ServicePeriod) []adminapi.ServicePeriod {
	list = slices.DeleteFunc(list, func(other adminapi.ServicePeriod) bool { return other.Compare(p) >= 0 })
	list = append(list, p)
	return list[max(len(list)-adminapi.ServicePeriodsMax, 0):]
}

// extend moves the end of a period to now.
func extend(p *adminapi.ServicePeriod, now time.Time) {
	p.Length += now.Sub(p.End)
	p.End = now
}

// isCurrent reports whether the evidence of the given time is so recent that the next one is not due yet.
func (l *Log) isCurrent(evidence, now time.Time) bool {
	return now.Sub(evidence) <= l.cfg.HeartbeatInterval+l.cfg.ObserveInterval
}

// StartServing begins the first period of an epoch that this node leads. It has no effect if that epoch
// has already had a period, or has ended.
func (l *Log) StartServing(epoch uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.led == epoch {
		return
	}
	l.led = epoch
	now := time.Now()
	l.leader = &leadership{observedAt: now}
	l.begin(epoch, 1, l.cfg.Node, now)
}

// Observe extends or ends the period of this leader, or begins its next one.
func (l *Log) Observe(o Observation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	state := l.leader
	if state == nil {
		return
	}
	now := time.Now()
	committed := o.Commit > state.observed.Commit
	answered := o.HasQuorum && o.Answered.After(state.observed.Answered)
	serves := o.Accepting && !o.DiskFull && (committed || answered)
	state.frozen = l.wasFrozen(now)
	state.observed = o
	state.observedAt = now

	p := l.newest()
	limit := max(interruptionMin, l.cfg.HeartbeatInterval+time.Second)
	switch {
	case !state.interrupted && now.Sub(p.End) >= limit: // after a pause, the evidence can be as old as the pause
		l.interrupt(now)
	case serves && state.interrupted:
		state.interrupted = false
		state.frozen = false
		l.begin(p.Epoch, p.Number+1, l.cfg.Node, now)
	case serves && (!state.frozen || l.isCurrent(o.Answered, now)):
		state.frozen = false
		p.Members = l.cfg.ClusterSize()
		extend(p, now)
	}
}

// wasFrozen reports whether this leader has missed observations since its last evidence. The caller holds l.mu.
func (l *Log) wasFrozen(now time.Time) bool {
	const missedMin = 3
	return l.leader.frozen || now.Sub(l.leader.observedAt) > missedMin*l.cfg.ObserveInterval
}

// interrupt ends the period of this leader at its last evidence, and determines the cause. The caller holds l.mu.
func (l *Log) interrupt(now time.Time) {
	state := l.leader
	state.interrupted = true
	p := l.newest()
	switch {
	case p.Cause == adminapi.EndDiskFull, p.Cause == "" && state.observed.DiskFull:
		p.Cause = adminapi.EndDiskFull
		p.Missing = state.observed.FullNodes
	case p.Cause != "": // the leader has announced the cause
	case l.isCurrent(p.End, now):
		p.Cause = adminapi.EndReplaced
	case l.wasFrozen(now):
		p.Cause = adminapi.EndFrozen
	case !state.observed.HasQuorum || !l.isCurrent(state.observed.Answered, state.observedAt):
		p.Cause = adminapi.EndNoQuorum
		p.Missing = state.observed.Missing
	default:
		p.Cause = adminapi.EndStalled
	}
}

// Announce records why this leader is about to end its period. An empty cause withdraws the announcement.
func (l *Log) Announce(cause adminapi.EndCause) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leader != nil && !l.leader.interrupted {
		l.newest().Cause = cause
	}
}

// StopServing records the end of an epoch that this node has led.
func (l *Log) StopServing(epoch uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.led = epoch
	if l.leader != nil && !l.leader.interrupted {
		now := time.Now()
		if l.isCurrent(l.newest().End, now) {
			extend(l.newest(), now)
		}
		l.interrupt(now)
	}
	l.leader = nil
}

// Describe returns the newest period for a heartbeat of the given epoch.
func (l *Log) Describe(epoch uint64) wire.Service {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := *l.newest()
	if p.Epoch != epoch {
		return wire.Service{}
	}
	now := time.Now()
	if l.leader != nil && l.isCurrent(p.End, now) {
		extend(&p, now)
	}
	return wire.Service{
		Number: p.Number,
		Length: p.Length,
		Idle:   now.Sub(p.End),
		Cause:  string(p.Cause),
	}
}

// Follow records the period in a heartbeat, which the leader sent at the given time of this node's clock.
func (l *Log) Follow(epoch uint64, leader string, sent time.Time, s wire.Service) {
	if s.Number == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	end := sent.Add(-s.Idle)
	if l.newest().Epoch != epoch || l.newest().Number != s.Number {
		l.begin(epoch, s.Number, leader, end.Add(-s.Length))
	}
	p := l.newest()
	p.Members = l.cfg.ClusterSize()
	p.End = end
	p.Length = s.Length
	p.Cause = adminapi.EndCause(s.Cause)
	p.Restarted = false
	l.linked = true
}

// LinkLost records that the link to the leader has closed. The cause applies if the leader served
// clients until now and has announced no other cause. A later heartbeat corrects the record.
func (l *Log) LinkLost(cause adminapi.EndCause) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.linked {
		return
	}
	l.linked = false
	p := l.newest()
	now := time.Now()
	if l.isCurrent(p.End, now) {
		extend(p, now)
	} else {
		cause = adminapi.EndSilent
	}
	p.Cause = cmp.Or(p.Cause, cause)
}
