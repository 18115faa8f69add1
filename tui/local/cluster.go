// Package local connects a cluster that this process launched to the console and to the control
// socket. It is separate from package data, so that data does not depend on the process launcher.
package local

import (
	"context"
	"slices"
	"strings"
	"time"

	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/demo/supervisor"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/tui/data"
)

// Cluster adapts a [cluster.Cluster] to the [data.Local] interface of the console.
type Cluster struct {
	cluster   *cluster.Cluster
	startedAt time.Time // start time to which the times of recorded faults are relative
	cli       data.CLI

	// OutsideLesson reports whether no lesson is in progress. If it is set and returns true, an action in the
	// console may cause a long catch-up; see [cluster.AllowLongCatchUp]. Set it before the first action.
	OutsideLesson func() bool
}

// NewCluster returns an adapter for a demo cluster. Fault times are recorded relative to this call.
// The cli argument is used to display the equivalent command line of each fault.
func NewCluster(c *cluster.Cluster, cli data.CLI) *Cluster {
	return &Cluster{cluster: c, startedAt: time.Now(), cli: cli}
}

// Processes implements data.Local.
func (l *Cluster) Processes() []data.Process {
	var out []data.Process
	for _, p := range l.cluster.Processes() {
		process := data.Process{
			Name:         p.Name,
			Kind:         p.Kind,
			State:        string(p.State),
			PID:          p.PID,
			Since:        p.Since,
			Mode:         p.Mode,
			StartPending: p.StartPending,
		}
		if p.State == supervisor.StateIdle {
			process.State = data.ProcessStarting
		}
		if p.Exit != nil && p.State == supervisor.StateExited {
			process.Exit = p.Exit.String()
			process.Error = p.Exit.Message
		}
		out = append(out, process)
	}
	return out
}

// Supports implements data.Local.
func (l *Cluster) Supports(action string) (bool, string) {
	if fault.NeedsClientProxy(action) && !l.cluster.ProxiesClients() {
		return false, cluster.ErrNoClientProxy.Error()
	}
	if err := l.cluster.CheckStepped(action); err != nil {
		return false, err.Error()
	}
	return true, ""
}

// Do implements data.Local. It limits the catch-up of a restarted node, unless a [Controller] has
// received the action from a script.
func (l *Cluster) Do(ctx context.Context, action, node string) error {
	ctx = cluster.ByUser(ctx)
	scripted := ctx.Value(scriptedKey{}) != nil
	if scripted {
		return l.cluster.Do(ctx, action, node)
	}
	if l.OutsideLesson != nil && l.OutsideLesson() {
		ctx = cluster.AllowLongCatchUp(ctx)
	}
	return l.cluster.DoWatched(ctx, action, node)
}

// Ledger implements data.Local.
func (l *Cluster) Ledger() data.Ledger {
	generator := l.cluster.Load()
	if generator == nil {
		return data.Ledger{}
	}
	summary := generator.Summary()
	rates := generator.Rates()
	return data.Ledger{
		OK:          true,
		Sent:        summary.Sent,
		Confirmed:   summary.Confirmed,
		Received:    summary.Received,
		Lost:        summary.Lost,
		Duplicates:  summary.Duplicates,
		OutOfOrder:  summary.OutOfOrder,
		InDoubt:     summary.InDoubt,
		Resent:      summary.Resent,
		Rate:        rates.Sent,
		Removed:     summary.Removed,
		LossUnknown: summary.LossUnknown,
		Restarted:   l.cluster.LoadRestarted(),
		PausedQueue: generator.PausedQueue(),
	}
}

// Failovers implements data.Local.
func (l *Cluster) Failovers() []failover.Run { return l.cluster.Tracker().Runs() }

// ProcessLogs implements data.Watcher.
func (l *Cluster) ProcessLogs(name string, after uint64) ([]data.LogLine, uint64) {
	lines, dropped, _ := l.cluster.Logs(name, after) // an unknown process has no output
	return lines, dropped
}

// Status implements data.Watcher.
func (l *Cluster) Status(ctx context.Context, admin string) (adminapi.Status, error) {
	return l.cluster.Status(ctx, admin)
}

// Events implements data.Watcher. Each fault event includes the equivalent baton chaos command and
// --fault flag.
func (l *Cluster) Events(after uint64) ([]adminapi.Event, uint64) {
	events, last := l.cluster.Events(after)
	events = slices.DeleteFunc(events, func(e adminapi.Event) bool { return e.Kind == cluster.KindProcess })
	for i, e := range events {
		if e.Kind == cluster.KindFault {
			events[i] = l.consoleEvent(e)
		}
	}
	return events, last
}

// EventAdded implements data.Watcher.
func (l *Cluster) EventAdded() <-chan struct{} { return l.cluster.EventAdded() }

// consoleEvent converts a fault event to the form that the console displays and records.
func (l *Cluster) consoleEvent(e adminapi.Event) adminapi.Event {
	f := fault.Fault{
		Name: e.Fields[cluster.FieldAction],
		Node: e.Node,
		At:   max(0, e.At.Sub(l.startedAt)).Round(100 * time.Millisecond),
	}
	out := data.NewActionEvent(e.At, e.Node, e.Text)
	out.Seq = e.Seq
	out.Fields[data.FieldAction] = f.Name
	out.Fields[data.FieldPlan] = "--fault " + f.String()

	verb, known := data.VerbByName(f.Name)
	hasTarget := verb.Scope == fault.ScopeCluster || f.Node != ""
	if known && hasTarget {
		out.Fields[data.FieldCommand] = verb.Command(l.cli, f.Node, "")
	}
	return out
}

// Links implements data.Local. An open link without a fault reports its catch-up rate limit, if it has one.
func (l *Cluster) Links() []data.Link {
	var out []data.Link
	for _, proxy := range l.cluster.Links() {
		from, to, _ := strings.Cut(proxy.Name, "->")
		link := data.Link{
			Kind:  linkKind(from, to),
			From:  from,
			To:    to,
			Cut:   proxy.Partitioned,
			Delay: proxy.Delay,
			Rate:  proxy.Rate,
		}
		limitsCatchUp := proxy.ReplyRate > 0 && proxy.Connections > 0 && !link.Faulty()
		if limitsCatchUp {
			link.Rate = proxy.ReplyRate
			link.CatchUp = true
			plan := l.cluster.CatchUpPlan(from)
			link.CatchUpEnd = plan.End
			link.LongCatchUp = plan.Long
		}
		out = append(out, link)
	}
	return out
}

// Faults implements data.Local.
func (l *Cluster) Faults() []data.Fault {
	var out []data.Fault
	for _, f := range l.cluster.Injected() {
		out = append(out, data.Fault{Action: f.Name, Target: f.Node})
	}
	return out
}

// linkKind classifies a proxied link by the names of its two ends.
func linkKind(from, to string) string {
	switch {
	case from == "clients":
		return data.LinkClient
	case strings.HasPrefix(to, cluster.ZooKeeperName):
		return data.LinkZooKeeper
	}
	return data.LinkReplication
}
