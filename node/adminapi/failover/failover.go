// Package failover reconstructs failovers from cluster events: the cause, the old and the new
// leader, the duration of each phase, and the impact on each client. It never reads the clock, so a
// recording gives the same result as the live run.
package failover

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"baton/node/adminapi"
)

// Run describes one failover. A zero time means that the failover has not reached that phase.
type Run struct {
	ID           int       // number of the failover, starting at 1
	Cause        string    // description of the cause, such as "kill n1"; "suspected" if unknown
	Action       string    // name of the first fault, such as "kill", or one of the Action constants
	Compound     bool      // further faults were injected during the failover
	Fault        time.Time // when the fault was injected or first noticed
	LeaderBefore string
	LeaderAfter  string
	EpochBefore  uint64
	Epoch        uint64 // the new leader's epoch; 0 until an election starts

	Detected     time.Time // when the first follower suspected the leader
	Sealed       time.Time // when a quorum sealed the new epoch
	Elected      time.Time // when the winner was written to ZooKeeper
	Promoted     time.Time // when the new leader opened its client ports
	FirstReceipt time.Time // when the new leader confirmed the first send
	Repaired     time.Time // when a node or a link was first restored during the failover; zero if never

	// ZooKeeperBack is the last time before Elected at which a node reached ZooKeeper after waiting for it.
	// It can precede the outage; see [Election.WaitedForZooKeeper].
	ZooKeeperBack time.Time `json:",omitzero"`

	Alarm   bool // true if the failover was inferred from node events, or the leader has survived the fault
	Planned bool // leadership was transferred, so there is no suspicion phase
	// Heard is true if FirstReceipt was measured by a monitored producer. Otherwise FirstReceipt
	// comes from the leader's event, and can be much later than the end of the outage.
	Heard bool

	// Clients is set by [ClientHistory.Annotate], and is nil if unknown. Its waits count from Fault, because the
	// nodes can correct the start of the outage at any time. Use [Election.Impact] for display.
	Clients *Impact `json:",omitempty"`

	early []time.Time // receipts reported before the promotion event; at most earlyMax
}

// FalseAlarm reports whether no election followed a suspicion, an announced transfer or a dismissed fault.
func (r Run) FalseAlarm() bool {
	return r.Alarm && r.Sealed.IsZero() && r.Elected.IsZero() && r.Promoted.IsZero()
}

// Done reports whether the new leader has confirmed a send.
func (r Run) Done() bool { return !r.FirstReceipt.IsZero() }

// Served reports whether the new leader accepts clients. Any later fault counts as a new failover,
// even if no send has been confirmed.
func (r Run) Served() bool { return r.Done() || !r.Promoted.IsZero() }

// Duration returns the time from Fault to the first receipt of a monitored producer. Without such a receipt, it
// returns the time until the new leader accepted clients, or -1 until then. It is not the duration of the
// [Outage], which can begin long before a node notices the fault.
func (r Run) Duration() time.Duration {
	// A receipt that only the leader has reported can be late, so it counts only if the promotion time is unknown.
	endsAtReceipt := r.Heard || r.Promoted.IsZero()
	switch {
	case r.Done() && endsAtReceipt:
		return max(0, r.FirstReceipt.Sub(r.Fault))
	case r.Served():
		return max(0, r.Promoted.Sub(r.Fault))
	}
	return -1
}

// WaitedForOperator reports whether the failover ended only after a repair that was passed to
// [Tracker.Repair]. Its duration then says nothing about the speed of an automatic failover.
func (r Run) WaitedForOperator() bool {
	if !r.Served() {
		return false
	}
	end := r.Fault.Add(r.Duration())
	return r.Repaired.After(r.Fault) && r.Repaired.Before(end)
}

// Automatic reports whether the failover has finished without a repair.
func (r Run) Automatic() bool { return r.Served() && !r.WaitedForOperator() }

// Median returns the median of a sorted, non-empty slice. For an even count, it returns the mean of
// the two middle values.
func Median[T ~int64 | ~float64](sorted []T) T {
	lower := sorted[(len(sorted)-1)/2]
	upper := sorted[len(sorted)/2]
	return (lower + upper) / 2
}

// Values of Run.Action for a failover whose fault was not passed to [Tracker.Fault]. A leader that
// announces a restart or a kill gives [adminapi.CauseRestart] or [adminapi.CauseKill].
const (
	ActionStop      = "stop"      // the leader announced its shutdown
	ActionTransfer  = "transfer"  // the leader announced a leadership transfer
	ActionSuspected = "suspected" // a follower suspected the leader
	ActionElection  = "election"  // only the election was observed
)

// PhaseEnds returns the times at which the five phases ended, in order.
func (r Run) PhaseEnds() []time.Time {
	return []time.Time{r.Detected, r.Sealed, r.Elected, r.Promoted, r.FirstReceipt}
}

// Running returns the index of the phase in progress, or -1 if the new leader serves. A planned
// transfer skips the suspicion phase.
func (r Run) Running() (phase int) {
	if r.Served() {
		return -1
	}
	for i, end := range r.PhaseEnds() {
		reached := !end.IsZero()
		skipped := i == PhaseSuspected && r.Planned
		if reached || skipped {
			phase = i + 1
		}
	}
	return phase
}

// runsMax is the number of most recent failovers that a Tracker keeps.
const runsMax = 500

// Tracker reconstructs failovers from faults, node events and receipts. It is safe for concurrent
// use, and the zero value is ready to use. The events of one node must arrive in order. Events of
// different nodes may be interleaved in any way.
type Tracker struct {
	mu         sync.Mutex
	leader     string
	epoch      uint64 // epoch of the last serving leader; 0 before the first
	runs       []Run  // failovers, oldest first; only the last one can be in progress
	begun      int    // total number of failovers seen
	cachedRuns []Run  // cached result of Runs; nil after a change

	needsZooKeeper map[string]time.Time // by node: since when it has needed a response from ZooKeeper
	zooKeeperBack  time.Time            // newest value for Run.ZooKeeperBack
}

// Leader returns the last leader that served clients, and its epoch.
func (t *Tracker) Leader() (node string, epoch uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.leader, t.epoch
}

// causeMax is the length of Run.Cause, in bytes, at which further faults are no longer appended.
const causeMax = 200

// earlyMax is the number of receipts that are buffered until the new leader's promotion event
// arrives.
const earlyMax = 4096

// alarmMax is the maximum time from a suspicion to an election for both to count as one failover.
const alarmMax = 10 * time.Second

// endedLongBefore reports whether the fault of a false alarm and its repair are more than alarmMax before a time.
func (r *Run) endedLongBefore(at time.Time) bool {
	return at.Sub(r.Fault) > alarmMax && at.Sub(r.Repaired) > alarmMax
}

// Fault records a fault that is injected into a node. If that node is the leader, a new [Run]
// starts. If a failover is already in progress, the cause is appended to its Run instead. The
// action is the name of the fault, and the cause is its description. Call Fault before injecting the
// fault.
func (t *Tracker) Fault(at time.Time, action, cause, node string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cachedRuns = nil

	r := t.lastRun()
	falseAlarm := r != nil && r.FalseAlarm()
	inProgress := r != nil && !r.Served() && !falseAlarm
	switch {
	case falseAlarm && node == t.leader: // the fault replaces the false alarm
		r.Action = action
		r.Cause = cause
		r.Fault = at
		r.Detected = time.Time{}
		r.Alarm = false
		r.Planned = false
	case inProgress:
		r.Compound = true
		if len(r.Cause) < causeMax {
			r.Cause += ", " + cause
		}
	case t.knowsLeader() && node == t.leader:
		t.beginRun(at, action, cause)
	}
}

// Repair records that a fault was undone, for example by starting a node or healing a partition.
func (t *Tracker) Repair(at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.lastRun()
	if r == nil || r.Done() {
		return
	}
	alreadyRepaired := r.Repaired.After(r.Fault)
	if !alreadyRepaired && at.After(r.Fault) {
		r.Repaired = at
		t.cachedRuns = nil
	}
}

// Dismiss records that the leader has survived the fault of the last failover, for example because it was resumed.
// Unless an election has begun or further faults were injected, the failover becomes a false alarm. Otherwise the
// phases of the next failover would be measured from this fault.
func (t *Tracker) Dismiss(at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.lastRun()
	if r == nil || r.Epoch != 0 || r.Compound {
		return
	}
	r.Alarm = true
	r.Repaired = at
	t.cachedRuns = nil
}

// Observe updates the failovers with one event of a node.
func (t *Tracker) Observe(e adminapi.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.observeZooKeeper(e)
	switch e.Kind {
	case adminapi.KindSuspected:
		t.cachedRuns = nil
		t.observeSuspicion(e)
	case adminapi.KindStopping:
		if t.knowsLeader() && e.Node == t.leader {
			t.cachedRuns = nil
			action := cmp.Or(e.Fields["reason"], ActionStop)
			t.observeIntent(e, t.epoch, action, action+" "+e.Node)
		}
	case adminapi.KindTransfer:
		t.cachedRuns = nil
		cause := strings.TrimSpace("transfer to " + e.Fields["to"])
		reason := e.Fields["reason"]
		if reason != "" {
			cause = reason + ": " + cause
		}
		r := t.observeIntent(e, e.Epoch, ActionTransfer, cause)
		if r != nil {
			r.Planned = true
			r.Detected = time.Time{}
		}
	case adminapi.KindFollowing:
		if !t.knowsLeader() { // learn the leader from a follower, because the leader's own events may be lost
			t.leader = e.Fields["leader"]
			t.epoch = e.Epoch
		}
	case adminapi.KindQuorumSealed, adminapi.KindElected, adminapi.KindServing, adminapi.KindFirstReceipt:
		t.cachedRuns = nil
		t.observePhase(e)
	}
}

// Receipt records when a producer received a receipt, and when it had connected. The receipt counts
// only if the producer connected after the fault and the receipt follows the promotion. This
// excludes receipts from the old leader during a transfer. The promotion event may arrive after
// this call.
func (t *Tracker) Receipt(connected, at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.findLastRun(func(r Run) bool { return !r.FalseAlarm() })
	if r == nil || !connected.After(r.Fault) {
		return
	}
	if r.Promoted.IsZero() {
		if len(r.early) >= earlyMax {
			r.early = r.early[1:]
		}
		r.early = append(r.early, at)
		return
	}
	if r.addReceipt(at) {
		t.cachedRuns = nil
	}
}

// Runs returns up to 500 of the most recent failovers, oldest first. Callers share the slice and
// must not modify it.
func (t *Tracker) Runs() []Run {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cachedRuns == nil && len(t.runs) > 0 {
		t.cachedRuns = slices.Clone(t.runs)
		for i := range t.cachedRuns {
			t.cachedRuns[i].early = nil
		}
	}
	return t.cachedRuns
}

// knowsLeader reports whether the tracker has seen a leader that served clients.
func (t *Tracker) knowsLeader() bool { return t.epoch != 0 }

// lastRun returns the newest failover, or nil.
func (t *Tracker) lastRun() *Run {
	if len(t.runs) == 0 {
		return nil
	}
	return &t.runs[len(t.runs)-1]
}

// findLastRun returns the newest failover that satisfies match, or nil.
func (t *Tracker) findLastRun(match func(Run) bool) *Run {
	for i, r := range slices.Backward(t.runs) {
		if match(r) {
			return &t.runs[i]
		}
	}
	return nil
}

// beginRun appends a failover of the current leader. It drops the oldest one beyond runsMax.
func (t *Tracker) beginRun(at time.Time, action, cause string) *Run {
	if len(t.runs) >= runsMax {
		const kept = runsMax - 1 // leaves room for the new run
		t.runs = slices.Clone(t.runs[len(t.runs)-kept:])
	}
	t.begun++
	t.runs = append(t.runs, Run{
		ID:            t.begun,
		Action:        action,
		Cause:         cause,
		Fault:         at,
		LeaderBefore:  t.leader,
		EpochBefore:   t.epoch,
		ZooKeeperBack: t.zooKeeperBack,
	})
	return t.lastRun()
}

// observeIntent records that a leader announced a stop or a transfer. The announcement may arrive
// after the election events that it caused. It returns the affected failover, or nil.
func (t *Tracker) observeIntent(e adminapi.Event, epoch uint64, action, cause string) *Run {
	r := t.lastRun()
	concernsLastRun := r != nil && r.EpochBefore == epoch
	if !concernsLastRun {
		concernsCurrentLeader := epoch != 0 && epoch == t.epoch
		if !concernsCurrentLeader {
			return nil // a late event about an earlier leader
		}
		r = t.beginRun(e.At, action, cause)
		r.Alarm = true
		return r
	}
	// The announcement replaces a cause that was only inferred, or an earlier attempt that led to no election.
	causeWasInferred := !r.Compound && (r.Action == ActionSuspected || r.Action == ActionElection)
	isEarlierAttempt := r.FalseAlarm() && (r.Action == action || r.endedLongBefore(e.At))
	if causeWasInferred || isEarlierAttempt {
		r.Action = action
		r.Cause = cause
		r.Fault = e.At
	}
	return r
}

// observeSuspicion records that a node suspects the leader. It starts a failover, unless one is in
// progress.
func (t *Tracker) observeSuspicion(e adminapi.Event) {
	if !t.knowsLeader() {
		return // the first election is not a failover
	}
	r := t.lastRun()
	concernsLastRun := r != nil && e.Epoch == r.EpochBefore
	if concernsLastRun && r.Planned {
		return // a transfer makes followers lose the old leader, which is expected
	}

	switch {
	case e.Epoch < t.epoch: // a late event about an earlier leader
		if !concernsLastRun || e.Epoch == 0 {
			return
		}
		// The event belongs to the last failover, and can still correct its detection time.
	case r == nil || r.Served(): // no failover is in progress
		r = t.beginRun(e.At, ActionSuspected, "suspected")
		r.Alarm = true
	case r.FalseAlarm() && r.endedLongBefore(e.At): // the suspicion replaces an old false alarm
		r.Action = ActionSuspected
		r.Cause = "suspected"
		r.Fault = e.At
		r.Detected = time.Time{}
	}

	detectedEarlier := e.At.Before(r.Detected) && !e.At.Before(r.Fault)
	if r.Detected.IsZero() || detectedEarlier {
		r.Detected = e.At
	}
}

// observePhase records a step of an election. It starts a failover if no suspicion preceded it.
func (t *Tracker) observePhase(e adminapi.Event) {
	r := t.lastRun()
	replacesLeader := t.knowsLeader() && e.Epoch > t.epoch
	needsNewRun := r == nil || (r.Served() && r.Epoch < e.Epoch)
	if replacesLeader && needsNewRun {
		t.beginRun(e.At, ActionElection, "election")
	}

	r = t.findLastRun(func(r Run) bool { return r.EpochBefore < e.Epoch }) // the new leader may already be suspected
	if r != nil && e.Epoch >= r.Epoch {
		if e.Epoch > r.Epoch { // a later election supersedes a failed one
			r.Epoch = e.Epoch
			r.Sealed = time.Time{}
			r.Elected = time.Time{}
			r.Promoted = time.Time{}
			r.LeaderAfter = ""
		}
		r.setPhase(e)
	}

	if e.Kind == adminapi.KindServing && e.Epoch >= t.epoch {
		t.leader = e.Node
		t.epoch = e.Epoch
	}
}

// addReceipt records a monitored producer's receipt, and reports whether the failover changed.
func (r *Run) addReceipt(at time.Time) (changed bool) {
	if at.Before(r.Promoted) {
		return false
	}
	if r.FirstReceipt.IsZero() || at.Before(r.FirstReceipt) {
		r.FirstReceipt = at
		changed = true
	}
	if !r.Heard {
		r.Heard = true
		changed = true
	}
	return changed
}

// setPhase records the time of the phase that an event reports. At the promotion, it also applies the
// buffered receipts.
func (r *Run) setPhase(e adminapi.Event) {
	keepEarliest := func(at *time.Time) {
		if at.IsZero() || e.At.Before(*at) {
			*at = e.At
		}
	}
	switch e.Kind {
	case adminapi.KindQuorumSealed:
		keepEarliest(&r.Sealed)
	case adminapi.KindElected:
		keepEarliest(&r.Elected)
		r.LeaderAfter = e.Fields["leader"]
	case adminapi.KindServing:
		keepEarliest(&r.Promoted)
		r.LeaderAfter = e.Node
		for _, at := range r.early {
			r.addReceipt(at)
		}
		r.early = nil
	case adminapi.KindFirstReceipt:
		if r.FirstReceipt.IsZero() { // a time that a client observed takes precedence
			r.FirstReceipt = e.At
		}
	}
}
