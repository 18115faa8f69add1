package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/demo/lesson"
	"baton/demo/load"
	"baton/demo/supervisor"
	"baton/node/adminapi"
	"baton/node/adminapi/problem"
	"baton/node/pkg/sleep"
)

// liveCluster implements [lesson.Environment] for a launched cluster and its load.
type liveCluster struct {
	cluster *cluster.Cluster
	watched bool // a person watches the lesson in the console

	mu       sync.Mutex // mu guards the fields below
	events   []adminapi.Event
	last     uint64
	queues   []adminapi.Queue
	queuesAt time.Time // time of the latest request for queue statistics
}

// eventsMax is the number of events that remain after old events are discarded.
const eventsMax = 20_000

// recentEvents returns the recent events of the cluster. Later calls do not modify the returned
// elements.
func (w *liveCluster) recentEvents() []adminapi.Event {
	w.mu.Lock()
	defer w.mu.Unlock()
	fresh, last := w.cluster.Events(w.last)
	for i := range fresh { // renumber the events, because each node has its own sequence numbers
		fresh[i].Seq = last - uint64(len(fresh)-1-i)
	}
	w.last = last
	if len(w.events) >= 2*eventsMax { // trim in large batches, because trimming copies the slice
		w.events = slices.Clone(w.events[len(w.events)-eventsMax:])
	}
	w.events = append(w.events, fresh...)
	return w.events
}

// freshFor is how long a node counts as responding after its latest status report.
const freshFor = 400 * time.Millisecond

// State implements [lesson.Environment]. It uses the cached node statuses.
func (w *liveCluster) State(ctx context.Context) lesson.State {
	f := lesson.State{
		At:       time.Now(),
		Runs:     w.cluster.Tracker().Runs(),
		CLIFlags: w.cluster.CLIFlags(),
		Exercise: *w.cluster.Exercise(),
	}
	f.Events = w.recentEvents()
	for _, p := range w.cluster.Processes() {
		if p.Kind == cluster.KindOfZooKeeper && p.State != supervisor.StateRunning {
			f.ZKDown = true
		}
	}

	nodes := w.cluster.Nodes()
	statuses := w.cluster.Statuses()
	for i, p := range nodes {
		s := statuses[i]
		n := lesson.Node{ID: p.Name, Up: p.State == supervisor.StateRunning, Status: s.Status}
		n.Exited = p.State == supervisor.StateExited
		n.Responding = n.Up && s.Err == nil && f.At.Sub(s.At) < freshFor
		f.Nodes = append(f.Nodes, n)
	}
	h := cluster.EvaluateHealth(nodes, statuses)
	f.Leader, f.Epoch = h.Leader, h.Epoch
	f.Healthy = h.OK
	f.AllInSync = h.OK && len(h.ExpectedDown) == 0

	if l := w.cluster.Load(); l != nil {
		f.Messages = l.Summary()
		f.Nacks = l.Nacks()
		f.IdleClients = l.IdleClients()
	}
	for name, address := range f.IdleClients {
		if i := slices.Index(w.cluster.ClientAddresses(), address); i >= 0 {
			f.IdleClients[name] = nodes[i].Name
		}
	}
	f.Replaceable, f.Replacement = w.cluster.Replacement()
	f.Problems = findProblems(f.At, f.Nodes, statuses)
	f.Queues = w.queueStats(ctx)
	return f
}

// findProblems returns the problem list that an operator would see. Injected faults are not excused.
func findProblems(now time.Time, nodes []lesson.Node, statuses []cluster.NodeStatus) []problem.Problem {
	c := problem.Cluster{Now: now}
	for i, n := range nodes {
		report := adminapi.NodeReport{Node: n.ID, Unreachable: adminapi.NodeDown}
		if n.Up && statuses[i].Err == nil {
			report.Status = &statuses[i].Status
		}
		c.Nodes = append(c.Nodes, report)
	}
	return problem.Find(c).Problems
}

// queueStats returns the queue statistics of the leader, cached for freshFor/2. If the request
// fails, it returns the previous result.
func (w *liveCluster) queueStats(ctx context.Context) []adminapi.Queue {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.queuesAt) < freshFor/2 {
		return w.queues
	}
	ctx, cancel := context.WithTimeout(ctx, freshFor)
	defer cancel()
	if q, err := w.cluster.Queues(ctx); err == nil {
		w.queues = q
	}
	w.queuesAt = time.Now()
	return w.queues
}

// resetCluster undoes all faults and restarts the load generator with its counters at zero.
func (w *liveCluster) resetCluster(ctx context.Context, ld load.Config) error {
	w.cluster.EndExercise()
	errs := []error{w.cluster.Heal(""), w.cluster.Resume("")}
	for _, p := range w.cluster.Processes() {
		if p.Kind == cluster.KindOfZooKeeper && p.State == supervisor.StateExited {
			errs = append(errs, w.cluster.Do(ctx, "start", p.Name))
		}
	}
	return errors.Join(append(errs, w.cluster.StartAll(), w.cluster.CompleteReplacement(ctx), w.cluster.RestartLoad(ld))...)
}

// sendPoisonAndWait sends a poison message and waits until a consumer has rejected it twice.
func (w *liveCluster) sendPoisonAndWait(ctx context.Context) error {
	l := w.cluster.Load()
	if l == nil {
		return cluster.ErrNoLoad
	}
	before := l.Nacks()
	if err := w.cluster.Do(ctx, "poison", ""); err != nil {
		return err
	}
	for l.Nacks() < before+2 {
		if !sleep.For(ctx, lesson.PollInterval) {
			return fmt.Errorf("wait for the second delivery of the poison message: %w", ctx.Err())
		}
	}
	return nil
}

// Do implements [lesson.Environment].
func (w *liveCluster) Do(ctx context.Context, verb, target string) error {
	if name, hidden := strings.CutPrefix(verb, lesson.HiddenPrefix); hidden {
		return w.cluster.InjectHidden(ctx, name, target)
	}
	if name, attempt := strings.CutPrefix(verb, lesson.AttemptPrefix); attempt {
		_ = w.cluster.Do(ctx, name, target) // the checks of the step decide whether the result is correct
		return nil
	}
	switch verb {
	case lesson.VerbObserve:
		return nil
	case lesson.VerbConnectIdle:
		l := w.cluster.Load()
		if l == nil {
			return cluster.ErrNoLoad
		}
		return errors.Join(l.AddIdleClient(lesson.ClientWithHeartbeats, true), l.AddIdleClient(lesson.ClientWithoutHeartbeats, false))
	case lesson.VerbDeleteQuarantine:
		return w.cluster.DeleteQuarantinedLogs(target)
	case lesson.VerbProvision:
		return w.cluster.ProvisionReplacement()
	case lesson.VerbReplaceMember:
		return w.cluster.CompleteReplacement(ctx)
	case lesson.VerbPowerOn:
		return errors.Join(w.cluster.Heal(""), w.cluster.StartAll())
	case lesson.VerbDelayFollowers:
		var errs []error
		for name := range strings.SplitSeq(target, ", ") {
			errs = append(errs, w.cluster.Do(ctx, "delay", name))
		}
		return errors.Join(errs...)
	case lesson.VerbKillWithUnequalLogs:
		state := w.State(ctx)
		state.Leader = target // the state lacks the leader if one status report is late
		ahead, behind := state.SplitFollowers()
		return w.cluster.KillLeaderWithUnequalLogs(ctx, target, ahead, behind)
	case lesson.VerbBlackoutDuringSync:
		return w.cluster.BlackoutDuringSync(ctx)
	case lesson.VerbPoisonAndKill:
		if err := w.sendPoisonAndWait(ctx); err != nil {
			return err
		}
		verb = "kill"
	case lesson.VerbIsolateAndSend:
		l := w.cluster.Load()
		if l == nil {
			return cluster.ErrNoLoad
		}
		return l.SendAfter(ctx, func() error { return w.cluster.Do(ctx, "cut", target) })
	}
	if w.watched && (verb == "start" || verb == "wipe") {
		target, err := w.cluster.ResolveNode(ctx, target)
		if err != nil {
			return err
		}
		return w.cluster.DoWatched(ctx, verb, target)
	}
	_, err := w.cluster.Inject(ctx, fault.Fault{Name: verb, Node: target})
	return err
}
