package report

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"baton/demo/runreport"
	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/tui/data"
)

// minCatchUp is the smallest catch-up that a report lists for a node that kept running, in bytes.
// A follower often misses a few records while it connects to a new leader.
const minCatchUp = 64 << 10

// rejoin is the progress of one node that is not yet in sync with its leader.
type rejoin struct {
	runreport.CatchUp
	restarted bool // the node has started with an existing log
}

// begin records the leader's first event about the node, and ignores later events.
func (j *rejoin) begin(e *adminapi.Event) {
	alreadyBegun := j.Leader != ""
	if alreadyBegun {
		return
	}
	j.At = e.At
	j.Leader = e.Node
	j.From, _ = strconv.ParseUint(e.Fields["from"], 10, 64) // a snapshot has no such field
	j.To = j.From
}

// notable reports whether the report lists the catch-up.
func (j *rejoin) notable() bool {
	begun := j.Leader != ""
	if !begun {
		return false
	}
	large := j.Snapshot || j.To >= j.From+minCatchUp
	return large || j.restarted || j.Truncated > 0
}

// catchUps returns the catch-ups that began after the given time, sorted by their start. The events
// must be sorted by time.
// A catch-up that has not finished has no DurationMS.
func catchUps(events []adminapi.Event, after time.Time) []runreport.CatchUp {
	list := []runreport.CatchUp{}
	pending := map[string]rejoin{}
	for i := range events {
		e := &events[i]
		if e.At.Before(after) {
			continue
		}
		follower := e.Fields["follower"] // set only in the events of a leader
		node := cmp.Or(follower, e.Node)
		progress := pending[node]
		progress.Node = node
		if follower != "" && e.Kind == adminapi.KindInSync {
			if progress.notable() {
				progress.DurationMS = new(textfmt.Millis(e.At.Sub(progress.At)))
				list = append(list, progress.CatchUp)
			}
			delete(pending, node)
			continue
		}
		progress.applyEvent(e)
		pending[node] = progress
	}

	// Add the catch-ups that have not finished.
	for _, progress := range pending {
		if progress.notable() {
			list = append(list, progress.CatchUp)
		}
	}
	slices.SortFunc(list, func(a, b runreport.CatchUp) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Node, b.Node))
	})
	return list
}

// applyEvent updates an unfinished catch-up from an event of the node, or from a leader's event about the node.
func (j *rejoin) applyEvent(e *adminapi.Event) {
	fromLeader := e.Fields["follower"] != ""
	switch {
	case e.Kind == adminapi.KindRecovered:
		hasLog := e.Fields["append"] != "0"
		*j = rejoin{restarted: hasLog}
	case e.Kind == adminapi.KindServing: // the node leads, so it has nothing to catch up
		*j = rejoin{}
	case e.Kind == adminapi.KindTruncated:
		low, high := data.EventRange(e)
		j.Truncated += high - low
	case fromLeader && e.Kind == adminapi.KindAttached:
		j.begin(e)
	case fromLeader && e.Kind == adminapi.KindSnapshotStarted:
		j.begin(e)
		j.Snapshot = true
	case fromLeader && e.Kind == adminapi.KindCatchUp:
		_, j.To = data.EventRange(e)
	}
}
