package adminapi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"baton/node/pkg/textfmt"
)

const (
	returnPollInterval = 100 * time.Millisecond
	slowPollInterval   = time.Second // replaces returnPollInterval during a slow start

	// The first progress message about a slow start follows the restart after firstStartNotice.
	firstStartNotice    = 10 * time.Second
	startNoticeInterval = time.Minute
)

// restartState is the state of a restarted node at one poll.
type restartState struct {
	started  bool   // the new process has returned its status
	notReady string // why the node is not in sync yet; "" once it is
	// opening describes a node that may be opening its store, as a sentence. It is "" for any other node.
	opening string
}

// awaitRestarted waits until a restarted node is in sync, and reports the progress. The node has c.ReturnTimeout to
// return its status, and then c.ReturnTimeout to catch up. The time for which it may be opening its store does not count.
//
// oldStart is the start time of the previous process. step is appended to the progress messages.
func (c Cluster) awaitRestarted(ctx context.Context, id, step string, oldStart time.Time) error {
	began := time.Now()
	lastPoll := began
	deadline := began.Add(c.ReturnTimeout)
	nextNotice := began.Add(firstStartNotice)
	hasStarted := false
	for {
		state := c.pollRestarted(ctx, id, oldStart)
		now := time.Now()
		interval := returnPollInterval
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("stopped waiting for %s: %w", id, ctx.Err())
		case state.notReady == "":
			c.report(id, id+" is in sync"+step)
			return nil
		case state.started && !hasStarted:
			hasStarted = true
			deadline = now.Add(c.ReturnTimeout)
			c.report(id, id+" has started and is catching up"+step)
		case state.opening != "" && !hasStarted:
			// The deadline is not reset, so that a node still times out if it fails again and again during its start.
			deadline = deadline.Add(now.Sub(lastPoll))
			if now.Sub(began) >= firstStartNotice {
				interval = slowPollInterval
			}
			if !now.Before(nextNotice) {
				nextNotice = nextNotice.Add(startNoticeInterval)
				c.report(id, fmt.Sprintf("%s; waited %s%s", state.opening, textfmt.CoarseDuration(now.Sub(began)), step))
			}
		case now.After(deadline) && !state.started:
			return fmt.Errorf("%s did not return within %v (%s): see its log on its host", id, c.ReturnTimeout, state.notReady)
		case now.After(deadline):
			return fmt.Errorf("%s did not catch up within %v (%s): see baton node logs %[1]s", id, c.ReturnTimeout, state.notReady)
		}
		lastPoll = now
		select {
		case <-ctx.Done():
		case <-time.After(interval):
		}
	}
}

// pollRestarted returns the state of the restart of node id.
//
// oldStart is the start time of the old process. The process ID cannot identify that process, because a
// restart keeps the ID.
func (c Cluster) pollRestarted(ctx context.Context, id string, oldStart time.Time) restartState {
	reports := c.reports(ctx)
	i := slices.IndexFunc(reports, func(r NodeReport) bool { return r.Node == id })
	if i < 0 { // the reports omit only the nodes that deny access
		return restartState{notReady: "it denies access"}
	}
	report := reports[i]
	s := report.Status
	availability := AvailabilityOf(reports)
	switch {
	case report.Startup != nil:
		return restartState{notReady: report.Error, opening: report.Startup.String()}
	case report.Unreachable == NodeSlow && AcceptsConnections(ctx, c.Network, c.Nodes[id]):
		opening := id + " accepts connections, but does not respond: it may be opening its store, or be frozen; see its log on its host"
		return restartState{notReady: report.Error, opening: opening}
	case s == nil:
		return restartState{notReady: report.Error}
	case s.StartedAt.Equal(oldStart):
		return restartState{notReady: "the old process is still stopping"}
	case !s.Ready:
		return restartState{started: true, notReady: s.NotReadyReason}
	case availability.Leader == "" || availability.Unavailable[id] != "":
		return restartState{started: true, notReady: "no leader reports it as in sync"}
	}
	return restartState{started: true}
}
