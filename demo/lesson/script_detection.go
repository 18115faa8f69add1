package lesson

import (
	"cmp"
	"slices"
	"time"

	"baton/demo/fault"
	"baton/demo/lesson/lessonfile"
	"baton/node/adminapi"
	"baton/node/health"
)

// This file keeps a verdict independent of when the nodes notice a fault, and of when the session polls.

// injection is an action of the lesson or the learner that is not a repair.
type injection struct {
	verb   fault.Verb
	target string
	before State     // last state before the action
	at     time.Time // end of the action
	// risksLoss is true if the action affects the leader or its quorum, and a failover can then lose confirmed messages.
	risksLoss bool
}

// noteAction records an action that has begun after the given state. An empty target stands for all nodes, or for ZooKeeper.
func (r *script) noteAction(name, target string, before *State) {
	if name == drainQueue {
		r.injections = slices.DeleteFunc(r.injections, func(f injection) bool { return f.verb.Name == fillQueue })
	}
	verbs := lessonfile.Actions()
	i := slices.IndexFunc(verbs, func(v fault.Verb) bool { return v.Name == name })
	if i < 0 || verbs[i].Repairs() || slices.Contains([]string{VerbConnectIdle, drainQueue, fault.CatchUpLimit}, name) {
		return
	}
	f := injection{verb: verbs[i], target: target, before: *before, at: before.At}
	mayLose := (r.weakSync && !f.changesLoad()) || f.verb.LosesSynced
	f.risksLoss = mayLose && r.canCauseElection(before, name, target)
	if f.risksLoss {
		r.risks++
	}
	const injectionsMax = 64 // a learner can act without limit
	r.injections = append(r.injections[max(0, len(r.injections)+1-injectionsMax):], f)
}

// noteActions records the actions of the learner since the previous state.
func (r *script) noteActions(state *State) {
	for _, a := range state.Actions {
		if !r.previous.At.IsZero() && a.Seq > lastActionSeq(r.previous) {
			r.noteAction(a.Verb, a.Target, &r.previous)
		}
	}
	r.previous = *state
}

// extendAction notes that an action of the step is still running.
func (s *scriptStep) extendAction(now time.Time) {
	for i, f := range s.run.injections {
		if !f.before.At.Before(s.begunAt) {
			s.run.injections[i].at = now
		}
	}
}

func (f *injection) changesLoad() bool {
	return f.verb.Group == fault.GroupLoad || f.verb.Name == fillQueue
}

// statusDelay is the time after which a state shows the immediate effects of an action.
const statusDelay = 500 * time.Millisecond

// lasts reports whether the action may still be in effect.
func (f *injection) lasts(now *State) bool {
	switch {
	case now.At.Sub(f.at) < statusDelay:
		return true
	case f.verb.Undo == "": // a queue stays full, and a wiped disk stays empty until the node is in sync
		return f.changesLoad() || !now.AllInSync
	}
	return slices.ContainsFunc(now.Defects, func(d fault.Defect) bool { return f.target == "" || fault.Includes(f.target, d.Node) })
}

// Times within which the status shows a fault under the default timeouts. The manual states them under "Detection time".
const (
	nodeDetection = 10 * time.Second
	diskDetection = 15 * time.Second
	// detectionMargin is added to a timeout of the nodes, for their sampling and for the poll of their status.
	detectionMargin = 2 * time.Second
)

// sessionDetection returns the time within which a node notices that it has lost ZooKeeper.
func sessionDetection(state *State) time.Duration {
	var timeout time.Duration
	for _, n := range state.Nodes {
		timeout = max(timeout, time.Duration(n.Status.ZooKeeper.TimeoutMS)*time.Millisecond)
	}
	return cmp.Or(timeout, nodeDetection) + detectionMargin
}

// detectionTime returns the time within which the nodes have noticed the fault, and have replaced a leader that it affects.
func (f *injection) detectionTime() time.Duration {
	// A leader counts as stalled after two election timeouts, and its election can need two attempts. A disk fault
	// that delays no commit counts after ten.
	const failoverTimeouts, diskTimeouts = 4, 10
	timeout := f.before.ElectionTimeout
	d := max(nodeDetection, sessionDetection(&f.before), failoverTimeouts*timeout+detectionMargin)
	if f.verb.Group == fault.GroupDisk && f.verb.Effect == fault.EffectNone {
		d = max(d, diskDetection, diskTimeouts*timeout+detectionMargin)
	}
	return d
}

// detectionTime returns the time within which a fault makes the condition false, if it does so at all. The result is 0
// if the fault cannot affect the condition, or if the condition does not depend on what the nodes have noticed.
func (c *condition) detectionTime(f *injection) time.Duration {
	affectsClients := (f.changesLoad() && f.verb.Name != stopProducers) || fault.NeedsClientProxy(f.verb.Name)
	switch {
	case c.Form == lessonfile.FormNoProblem && affectsClients:
		return max(f.detectionTime(), health.GracePeriod(health.Kind(c.Word))+nodeDetection)
	case f.changesLoad():
		return 0
	case c.Form == lessonfile.FormState && c.Word == "connected":
		return sessionDetection(&f.before)
	case c.Form == lessonfile.FormNoProblem, c.Form == lessonfile.FormInSync, c.Form == lessonfile.FormState && c.Word == "follower":
		return f.detectionTime()
	}
	return 0
}

// mayBeOutdated reports whether the expectation was true before a fault that the nodes may not have detected yet.
func (c *condition) mayBeOutdated(o *Observation) bool {
	if c.forbidden || c.For > 0 {
		return false
	}
	return slices.ContainsFunc(c.step.run.injections, func(f injection) bool {
		wait := c.detectionTime(&f)
		if wait == 0 || o.Now.At.Sub(f.at) >= wait || !f.lasts(&o.Now) {
			return false
		}
		earlier := *o
		earlier.Now = f.before
		if c.Form == lessonfile.FormNoProblem { // isTrue would note the text of the problem
			return f.before.Problem(health.Kind(c.Word), c.object(&earlier)) == nil
		}
		return c.isTrue(&earlier)
	})
}

// statusIsLate reports whether a running node without a fault has missed the latest request for its status.
func statusIsLate(state *State, n Node) bool { return n.Up && !n.Responding && !hasDefect(state, n.ID) }

// awaitsStatus reports whether a late status could make a condition of "never" true. The verdict then waits for that status.
func (c *condition) awaitsStatus(now *State) bool {
	isLate := func(n Node) bool { return statusIsLate(now, n) }
	return c.forbidden && (c.Form == lessonfile.FormNoLeader || c.Form == lessonfile.FormProblem) && slices.ContainsFunc(now.Nodes, isLate)
}

// lossIsUnknown reports whether more messages may be lost than the state counts. The ledger suspects a loss only from
// the failover on.
func (r *script) lossIsUnknown(now *State) bool {
	serving := 0
	for _, n := range now.Nodes {
		if n.Responding && n.Status.State == adminapi.StateServing {
			serving++
		}
	}
	mayStillLose := func(f injection) bool {
		awaitsFailover := now.Epoch <= f.before.Epoch && now.At.Sub(f.at) < f.detectionTime() && f.lasts(now)
		if now.Leader == "" {
			awaitsFailover = now.Messages.Unresolved > 0 || serving > 0 // an isolated leader still confirms sends
		}
		return f.risksLoss && (awaitsFailover || serving > 1)
	}
	return now.Messages.LossUnknown || slices.ContainsFunc(r.injections, mayStillLose)
}

// lossChecks returns the check that keeps the step open while a loss that "never" forbids may be uncounted.
func (s *scriptStep) lossChecks() []Check {
	if !s.run.weakSync || !slices.ContainsFunc(s.Never, expectsLoss) {
		return nil
	}
	isKnown := func(o *Observation) bool { return actionIsDone(o) && !s.run.lossIsUnknown(&o.Now) }
	return []Check{{Text: "the lost messages are counted", Holds: isKnown}}
}

// recallsOutage reports whether an outage that has already ended meets the condition. An election can end before
// the action does, or between two states.
func (c *condition) recallsOutage(now *State) bool {
	if c.forbidden {
		return c.For == 0 && now.Epoch > c.step.before.epoch
	}
	return c.For == 0 && c.step.run.outage == outageUnclaimed
}

// recallsProblem reports whether the condition is about the problem of an outage that has ended, and notes its text.
func (c *condition) recallsProblem(o *Observation) bool {
	isOutage := health.Kind(c.Word) == health.NoLeader && c.object(o) == ""
	if !isOutage || o.Now.Leader == "" || !c.recallsOutage(&o.Now) {
		return false
	}
	c.step.run.problem = "no node served clients"
	return true
}

// outageState says whether a later expectation can still refer to the latest outage.
type outageState uint8

const (
	outageNone      outageState = iota
	outageUnclaimed             // an outage has begun since the last action, and no expectation has followed it
	outageClaimed               // an expectation has followed the start of the outage, which still lasts
)

// noteOutage updates r.outage. The state must be newer than r.last.
func (r *script) noteOutage(state *State) {
	switch {
	case r.outage == outageClaimed && state.Leader != "":
		r.outage = outageNone
	case r.outage == outageNone && (r.service.leaderless || state.Epoch > r.last.epoch):
		r.outage = outageUnclaimed
	}
}

// claimOutage keeps the latest outage from meeting a later expectation after its end.
func (r *script) claimOutage() {
	r.outage = outageNone
	if r.service.leaderless {
		r.outage = outageClaimed
	}
}

// canPrecedeOutage reports whether the met condition leaves it open that the latest outage came after it.
func (c *condition) canPrecedeOutage() bool {
	switch c.Form {
	case lessonfile.FormState:
		return c.For == 0 && c.Word != "leader"
	case lessonfile.FormProblem, lessonfile.FormNoProblem, lessonfile.FormSendsBlocked, lessonfile.FormZooKeeperDown:
		return c.For == 0
	}
	return false
}
