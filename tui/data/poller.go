package data

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/escape"
	"baton/node/pkg/sleep"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
)

// poller polls the admin API of one node. Source.mu guards the id field and all fields below it.
type poller struct {
	source    *Source
	client    adminapi.Client
	reconnect chan struct{} // signals that the event stream must reconnect
	stop      func()        // ends the poller's goroutines
	addedAt   time.Time
	pinned    bool          // see Endpoint.Pinned
	leads     chan struct{} // signals that the node has returned the status of a leader
	responded chan struct{} // signals that the node has returned a status

	// Only runLists accesses these fields.
	queuesDue   time.Time // earliest time for the next queue request in queuesEpoch
	queuesEpoch uint64
	clients     clientCursor

	id      string
	status  adminapi.Status
	seenAt  time.Time
	err     string
	failure adminapi.Absence   // class of err
	expired *adminapi.Security // certificate whose expiry caused err, or nil
	startup *adminapi.Startup  // state of the starting node that caused err, or nil
	latency time.Duration      // duration of the last successful status request
	samples []sample           // recent samples for computing rates
	rates   nodeRates
	confirm Steady // replaces Sends.ConfirmMS of the status
	commit  Commit

	respondingSince time.Time // first response since the last error
	acknowledged    Acknowledgement
	roundTrips      map[string]lowestPerSecond // by follower; replaces RTTMillis of the status
}

// sample holds the counters of one status response.
type sample struct {
	at       time.Time // time on the node's clock
	cpu      float64
	enqueued uint64
	consumed uint64
	appended uint64
}

func newPoller(s *Source, e Endpoint) *poller {
	id := cmp.Or(e.ID, e.Admin)
	return &poller{
		source:    s,
		id:        component.Clean(id),
		reconnect: make(chan struct{}, 1),
		addedAt:   s.cfg.Now(),
		pinned:    e.Pinned,
		client:    adminapi.Client{Address: e.Admin, HTTP: s.cfg.HTTP},
		responded: make(chan struct{}, 1),
		leads:     make(chan struct{}, 1),
	}
}

// runStatus polls the node's status until ctx is done.
func (p *poller) runStatus(ctx context.Context) {
	runEvery(ctx, p.source.cfg.Refresh, func() { p.pollOnce(ctx) })
}

// pollOnce requests the node's status and records it or the error. It wakes runLists if the node is a
// leader.
func (p *poller) pollOnce(ctx context.Context) {
	begun := p.source.cfg.Now()
	callCtx, cancel := context.WithTimeout(ctx, p.source.cfg.Timeout)
	st, err := p.source.fetchStatus(callCtx, p.client)
	cancel()
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		p.recordError(err)
		return
	}
	st = Sanitized(convertSymptomNames(st, escape.Name))
	if h := st.Halt; h != nil { // drop the raw error; Status.Reason describes it
		st.Halt = &adminapi.Halt{Position: h.Position, Epoch: h.Epoch}
	}
	received := p.source.cfg.Now()
	p.source.outages.Observe(&st, begun, received, func() ([]adminapi.ServicePeriod, error) { return p.fetchServicePeriods(ctx) })
	p.recordLatency(received.Sub(begun))
	p.recordStatus(st)
	sleep.Wake(p.responded)
	if st.Role == adminapi.RoleLeader {
		sleep.Wake(p.leads)
	}
}

func (p *poller) fetchServicePeriods(ctx context.Context) ([]adminapi.ServicePeriod, error) {
	ctx, cancel := context.WithTimeout(ctx, p.source.cfg.Timeout)
	defer cancel()
	periods, err := p.client.ServicePeriods(ctx)
	return Sanitized(periods), err
}

// runEvents records the node's events until ctx is done, with their times on the console's clock. It waits for the
// first status, which gives the offset of the node's clock.
func (p *poller) runEvents(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-p.responded:
	}
	s := p.source
	p.client.WatchEvents(ctx, s.cfg.Refresh, p.reconnect, func(e adminapi.Event) {
		if p.isDuplicate() {
			return
		}
		e.At = e.At.Add(-s.outages.ClockOffset(e.Node))
		s.recordEvent(e)
	})
}

// fetchStatus returns the status of a node. For a launched cluster it reuses the status that the
// launcher polls.
func (s *Source) fetchStatus(ctx context.Context, c adminapi.Client) (adminapi.Status, error) {
	if s.cfg.Local != nil {
		return s.cfg.Local.Status(ctx, c.Address)
	}
	return c.Status(ctx)
}

// recordError stores the text and the class of a failed status request. It keeps the last status.
func (p *poller) recordError(err error) {
	p.source.mu.Lock()
	defer p.source.mu.Unlock()
	if e, ok := errors.AsType[*adminapi.UnreachableError](err); ok {
		err = e.Err // the node's details show the address
	}
	p.err = component.Clean(textfmt.PlainError(err).Error())
	p.failure = adminapi.AbsenceOf(err)
	p.expired = adminapi.ExpiredCertificateOf(err)
	p.startup = Sanitized(adminapi.StartupOf(err))
	switch {
	case p.startup == nil:
	case !p.hasNodeID():
		p.id = p.startup.Node
	case p.id != p.startup.Node: // another node has taken over the address
		p.startup = nil
		p.failure = adminapi.NodeUnreachable
	}
}

func (p *poller) recordLatency(d time.Duration) {
	p.source.mu.Lock()
	defer p.source.mu.Unlock()
	p.latency = d
}

// overdue returns the age of the node's status, less the time that a request needs on a slow link. The
// caller must hold Source.mu.
func (p *poller) overdue(now time.Time) time.Duration { return now.Sub(p.seenAt) - p.latency*3/2 }

// rateWindow is the period over which rates are averaged.
const rateWindow = 1500 * time.Millisecond

// samplesMax limits the number of stored samples, in case a node's clock stops.
const samplesMax = 64

// recordStatus stores a polled status and updates the node's rates.
// It wakes the event stream if the node has restarted or returned, and the publisher if the node's state
// has changed.
func (p *poller) recordStatus(st adminapi.Status) {
	s := p.source
	now := s.cfg.Now()

	s.mu.Lock()
	// Compare the status with the previous one.
	seenBefore := !p.seenAt.IsZero()
	sameProcess := p.status.PID == st.PID && p.status.StartedAt.Equal(st.StartedAt)
	restarted := seenBefore && !sameProcess
	returned := seenBefore && p.overdue(now) > s.cfg.UnknownAfter
	roleChanged := p.status.Role != st.Role
	stateChanged := roleChanged || p.status.State != st.State

	// Update the rates.
	if restarted || roleChanged || p.status.State == adminapi.StatePromoting {
		p.samples = nil // the counters also count the old records that a follower or a new leader applies
	}
	p.recordCommit(&st, now)
	p.appendSample(&st)
	p.updateRates(now)
	st.Sends.ConfirmMS = p.confirm.Latency(now, st.Sends.ConfirmMS)
	p.steadyRoundTrips(&st, now)

	s.mu.writes.observe(&st, now)
	s.recordAcknowledgements(&st)
	p.storeStatus(&st, now)
	s.mu.Unlock()

	if restarted || returned {
		sleep.Wake(p.reconnect)
	}
	if stateChanged {
		sleep.Wake(s.wake)
	}
}

// steadyRoundTrips replaces the round-trip time of each follower in st with its lowest value in the previous
// second. One slow flush then does not show as lag. The caller must hold Source.mu.
func (p *poller) steadyRoundTrips(st *adminapi.Status, now time.Time) {
	previous := p.roundTrips
	p.roundTrips = make(map[string]lowestPerSecond, len(st.Followers))
	st.Followers = slices.Clone(st.Followers) // a demo shares the status with other readers
	for i := range st.Followers {
		f := &st.Followers[i]
		roundTrip := previous[f.Node]
		before := p.status.FollowerByID(f.Node)
		if before != nil && before.State != adminapi.StateInSync {
			roundTrip = lowestPerSecond{outdated: f.RTTMillis} // the measured write has waited behind a backlog
		}
		f.RTTMillis = roundTrip.observe(now, f.RTTMillis)
		p.roundTrips[f.Node] = roundTrip
	}
}

// storeStatus makes st the node's current status and clears the last error. The caller must hold Source.mu.
func (p *poller) storeStatus(st *adminapi.Status, now time.Time) {
	if p.seenAt.IsZero() || p.err != "" {
		p.respondingSince = now
	}
	p.status = *st
	p.seenAt = now
	p.err = ""
	p.failure = ""
	p.expired = nil
	p.startup = nil
	if st.Node != "" {
		p.id = st.Node
	}
}

// appendSample records the counters of a status, and drops the samples that the rates no longer need.
// The caller must hold the source's mutex.
func (p *poller) appendSample(st *adminapi.Status) {
	p.samples = append(p.samples, sample{
		at:       st.Now,
		cpu:      st.Process.CPUSeconds,
		enqueued: st.Counters.Enqueued,
		consumed: st.Counters.Consumed,
		appended: st.Positions.Append,
	})
	for len(p.samples) > samplesMax {
		p.samples = p.samples[1:]
	}
	// Drop the oldest sample while the others still span rateWindow.
	for len(p.samples) > 2 && st.Now.Sub(p.samples[1].at) >= rateWindow {
		p.samples = p.samples[1:]
	}
}

// hasNodeID reports whether the ID of the node is known. Until then, p.id is the address. The caller must hold Source.mu.
func (p *poller) hasNodeID() bool { return !p.seenAt.IsZero() || p.id != p.client.Address }

// isDuplicate reports whether the same process has been responding for longer at another address. The poller of
// that address records the events and logs.
func (p *poller) isDuplicate() bool {
	p.source.mu.Lock()
	defer p.source.mu.Unlock()
	for _, other := range p.source.mu.pollers {
		sameProcess := other.id == p.id && other.status.StartedAt.Equal(p.status.StartedAt)
		if sameProcess && other.err == "" && other.respondingSince.Before(p.respondingSince) {
			return true
		}
	}
	return false
}

// lastActive returns when the node last responded, or else when the poller was added. The caller must
// hold the source's mutex.
func (p *poller) lastActive() time.Time {
	return cmp.Or(p.seenAt, p.addedAt)
}

// recordCommit updates p.commit from a status that is about to replace p.status. A node that has just
// started reports only its checkpoint, so only a serving leader and its connected followers count. The
// caller must hold Source.mu.
func (p *poller) recordCommit(st *adminapi.Status, now time.Time) {
	if st.Incarnation != p.status.Incarnation { // the data directory is new
		p.commit = Commit{}
	}
	followsLeader := st.Link != nil && st.Link.Connected && st.Link.CannotServe == ""
	if st.State == adminapi.StateServing || followsLeader {
		p.commit = Commit{Position: max(p.commit.Position, st.Positions.Commit), At: now}
	}
}

// nodeRates holds the rates of a node per second, as the console shows them.
type nodeRates struct{ in, out, bytes Steady }

// updateRates measures the rates from the recent samples and records them in p.rates. It ignores the results of
// [Steady.Rate], because nodeState reads them from p.rates later. The caller must hold Source.mu.
func (p *poller) updateRates(now time.Time) {
	p.rates.in.Rate(now, p.counterRate(func(s sample) float64 { return float64(s.enqueued) }))
	p.rates.out.Rate(now, p.counterRate(func(s sample) float64 { return float64(s.consumed) }))
	p.rates.bytes.Rate(now, p.counterRate(func(s sample) float64 { return float64(s.appended) }))
}

// counterRate returns the increase of a counter per second over the recent samples, or -1 if it is
// unknown. The caller must hold Source.mu.
func (p *poller) counterRate(counter func(sample) float64) float64 {
	if len(p.samples) < 2 {
		return -1
	}
	first := p.samples[0]
	last := p.samples[len(p.samples)-1]
	seconds := last.at.Sub(first.at).Seconds()
	increase := counter(last) - counter(first)
	if seconds <= 0 || increase < 0 {
		return -1
	}
	return increase / seconds
}

// recordEvent adds a node's event to the event list and the failover log, and requests a new snapshot.
func (s *Source) recordEvent(e adminapi.Event) {
	e = Sanitized(e)
	s.mu.Lock()
	s.mu.runs.add(e)
	s.mu.events.add(e)
	s.mu.Unlock()
	sleep.Wake(s.wake)
}
