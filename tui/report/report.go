// Package report summarizes a run: the phases and causes of each failover, the message counts, the
// injected faults and the final node states.
//
// A report depends only on snapshots and events, so a live cluster and its recording give the same
// report. The output formats are text, Markdown and JSON.
package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"baton/node/admin/adminapi"
	"baton/node/admin/failover"
	"baton/node/textfmt"
	"baton/tui/data"
)

// Report summarizes a run. In JSON, durations are in milliseconds, and a phase that was not reached
// has no duration.
type Report struct {
	Cluster   string        `json:"cluster"`
	From      time.Time     `json:"from"`
	To        time.Time     `json:"to"`
	Health    string        `json:"health"` // cluster health at the end of the run
	Messages  *Messages     `json:"messages,omitempty"`
	Lessons   []Lesson      `json:"lessons,omitempty"`
	Failovers []Failover    `json:"failovers"`
	Compared  []ActionStats `json:"compared"` // failover statistics by action
	Actions   []Action      `json:"actions"`
	Nodes     []Node        `json:"nodes"`
	Problems  []string      `json:"problems,omitempty"`
}

// Messages counts the messages of the load generator by outcome.
type Messages struct {
	Sent       uint64 `json:"sent"`
	Receipted  uint64 `json:"receipted"`
	Received   uint64 `json:"received"`
	Lost       uint64 `json:"lost"`
	Duplicates uint64 `json:"duplicates"`
	OutOfOrder uint64 `json:"out_of_order"`
	InDoubt    uint64 `json:"in_doubt"` // sends with an unknown outcome
	Resent     uint64 `json:"resent"`   // in-doubt messages that the producer sent again
}

// Failover describes one change of leader.
type Failover struct {
	ID           int           `json:"id"`
	Cause        string        `json:"cause"`
	At           time.Time     `json:"at"`
	LeaderBefore string        `json:"leader_before"`
	LeaderAfter  string        `json:"leader_after"`
	EpochBefore  uint64        `json:"epoch_before"`
	Epoch        uint64        `json:"epoch"`
	TotalMS      *float64      `json:"total_ms,omitempty"` // outage duration, measured from the fault
	Outcome      string        `json:"outcome"`            // human-readable result
	Phases       []Phase       `json:"phases"`
	Candidates   []data.Ballot `json:"candidates,omitempty"`
	Rule         string        `json:"rule,omitempty"`
	RedundantMS  *float64      `json:"redundant_ms,omitempty"` // time until a follower was in sync again
	// WaitedForOperator is true if the outage ended only after a repair, such as a node restart.
	WaitedForOperator bool `json:"waited_for_operator,omitempty"`
	// Clients is nil if the console had no client list.
	Clients *failover.Impact `json:"clients,omitempty"`
}

// Phase is one step of a failover.
type Phase struct {
	Name   string   `json:"name"`
	AtMS   *float64 `json:"at_ms,omitempty"`   // time since the fault
	TookMS *float64 `json:"took_ms,omitempty"` // time since the previous phase
	Why    string   `json:"why"`
}

// ActionStats summarizes the outage durations of all failovers that one action caused.
type ActionStats struct {
	Action   string  `json:"action"`
	Runs     int     `json:"runs"`
	BestMS   float64 `json:"best_ms"`
	MedianMS float64 `json:"median_ms"`
	WorstMS  float64 `json:"worst_ms"`
}

// Action is a fault or an operation that was applied to the cluster.
type Action struct {
	At      time.Time `json:"at"`
	Text    string    `json:"text"`
	Command string    `json:"cli,omitempty"`   // equivalent command line
	Plan    string    `json:"fault,omitempty"` // --fault flag that repeats the action in a headless demo
}

// Node is the state of a node at the end of a run.
type Node struct {
	ID     string `json:"id"`
	State  string `json:"state"`
	Epoch  uint64 `json:"epoch"`
	Append uint64 `json:"append"`
	Commit uint64 `json:"commit"`
}

// New builds a report from the start time, the events and the last snapshot of a run.
func New(s *data.Snapshot, events []adminapi.Event, from time.Time) Report {
	r := Report{Cluster: s.Cluster, From: from, To: s.At, Health: strings.ToLower(s.Health.Label()), Lessons: lessonsOf(s.Lesson),
		Failovers: []Failover{}, Compared: []ActionStats{}, Actions: []Action{}, Nodes: []Node{}}
	if l := s.Ledger; l.OK {
		r.Messages = &Messages{l.Sent, l.Receipted, l.Received, l.Lost, l.Duplicates, l.OutOfOrder, l.InDoubt, l.Resent}
		if l.Lost > 0 {
			r.Problems = append(r.Problems, english.Plural(int(l.Lost), "confirmed message was lost", "confirmed messages were lost"))
		}
		if l.Duplicates > 0 {
			r.Problems = append(r.Problems, english.Plural(int(l.Duplicates), "message was delivered twice", "messages were delivered twice"))
		}
	}
	for _, run := range s.Failovers {
		if run.FalseAlarm() {
			continue
		}
		f := NewFailover(run, events)
		r.Failovers = append(r.Failovers, f)
		if !run.Done() && s.Ledger.OK && s.Ledger.Sent > 0 && s.At.Sub(run.Fault) > 10*time.Second {
			r.Problems = append(r.Problems, fmt.Sprintf("no send was confirmed after failover %d (%s)", f.ID, f.Cause))
		}
	}
	r.Compared = Compare(s.Failovers)
	for _, e := range events {
		if e.Kind == data.KindConsole {
			r.Actions = append(r.Actions, Action{At: e.At, Text: strings.TrimPrefix(e.Text, "you: "), Command: e.Fields[data.FieldCommand], Plan: e.Fields[data.FieldPlan]})
		}
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		state := n.State.Label()
		if d := n.Detail(); d != "" {
			state += ", " + d
		}
		r.Nodes = append(r.Nodes, Node{n.ID, strings.ToLower(state), n.Status.Epoch, n.Status.Positions.Append, n.Status.Positions.Commit})
	}
	return r
}

// CauseVerb returns the first verb of a failover cause, such as "kill" for "kill n1".
func CauseVerb(cause string) string {
	verb, _, _ := strings.Cut(cause, " ")
	return strings.TrimSuffix(verb, ",")
}

// outageGroup is the ActionStats.Action of the failovers that waited for an operator.
const outageGroup = "outage"

// Compare groups the completed failovers by the action that caused them, and returns statistics for
// each group. Failovers that waited for an operator form the group "outage". The largest group
// comes first.
func Compare(runs []failover.Run) []ActionStats {
	byVerb := map[string][]time.Duration{}
	for _, r := range runs {
		group := CauseVerb(r.Cause)
		if r.WaitedForOperator() {
			group = outageGroup
		}
		if r.Served() {
			byVerb[group] = append(byVerb[group], r.Outage())
		}
	}
	out := []ActionStats{}
	for verb, d := range byVerb {
		slices.Sort(d)
		out = append(out, ActionStats{verb, len(d), textfmt.Millis(d[0]), textfmt.Millis(failover.Median(d)), textfmt.Millis(d[len(d)-1])})
	}
	slices.SortFunc(out, func(a, b ActionStats) int {
		return cmp.Or(cmp.Compare(b.Runs, a.Runs), cmp.Compare(a.Action, b.Action))
	})
	return out
}
