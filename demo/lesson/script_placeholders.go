package lesson

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"baton/demo/lesson/lessonfile"
	"baton/demo/runreport"
	"baton/node/adminapi"
	"baton/repl/election"
)

// expand replaces the placeholders of a text.
func (s *scriptStep) expand(o *Observation, text string) string {
	return lessonfile.Expand(text, func(word string) string { return s.placeholder(o, word) })
}

// namedLeader returns the leader that a text names.
func (s *scriptStep) namedLeader(state *State) leadership {
	leader := actingLeader(state)
	last := state.Node(s.run.last.node)
	if leader.node == "" && last.Up && last.Status.Role == adminapi.RoleLeader && !hasDefect(state, last.ID) { // its status is late
		return s.run.last
	}
	return leader
}

// placeholder returns the value of one of [lessonfile.Placeholders], or of a name.
func (s *scriptStep) placeholder(o *Observation, word string) string {
	leader := s.namedLeader(&o.Now)
	switch word {
	case "leader":
		if s.run.last.node == "" { // the cluster is starting
			return cmp.Or(leader.node, "the leader")
		}
		return cmp.Or(leader.node, "no node")
	case "epoch":
		return strconv.FormatUint(cmp.Or(leader.epoch, s.run.last.epoch), 10)
	case "outage":
		return s.selectOutage(o)(o.Now.Outages)
	case "elapsed":
		return fmt.Sprintf("%.1f s", max(0, o.Elapsed().Seconds()))
	case "oldest":
		var ms int64
		for _, name := range o.Now.LoadQueues {
			ms = max(ms, o.Now.Queue(name).OldestMS)
		}
		return fmt.Sprintf("%.1f s", float64(ms)/1000)
	case "lost":
		return runreport.FormatLost(o.Now.Messages.Lost, s.run.lossIsUnknown(&o.Now))
	case "confirmed", "received", "rejected", "depth":
		return strconv.FormatUint(count(o, word, ""), 10)
	case "winner":
		text, _ := describeElection(&o.Now, leader)
		return text
	case "aside":
		if !o.Acted || leader.epoch <= s.before.epoch || s.run.endangered == s.before.epoch {
			return ""
		}
		return "An unrelated election also took place, as can happen on a busy machine."
	case "problem":
		return cmp.Or(s.run.problem, "no problem")
	case "flags":
		return o.Now.CLIFlags
	}
	return cmp.Or(o.Notes[word], word)
}

// explain notes that the step has passed, and returns its explanation. $outage and $winner can change afterwards,
// because a node that was cut off, paused or restarted delivers its records late. An unknown $lost changes until it is
// known, or until a later action can add to it.
func (s *scriptStep) explain(o *Observation) string {
	s.run.passedAt = o.Now.At
	const outageMark, winnerMark, lostMark = "\x00", "\x01", "\x02" // no text contains these characters
	text := lessonfile.Expand(s.Explain, func(word string) string {
		switch word {
		case "outage":
			return outageMark
		case "winner":
			return winnerMark
		case "lost":
			return lostMark
		}
		return s.placeholder(o, word)
	})
	if !strings.ContainsAny(text, outageMark+winnerMark+lostMark) {
		return text
	}
	formatOutage := s.selectOutage(o)
	leader := s.namedLeader(&o.Now)
	winner, isFinal := "", false
	lost, lossIsUnknown, risks := "", true, s.run.risks
	s.revise = func(state *State) string {
		if lossIsUnknown && s.run.risks == risks {
			lossIsUnknown = s.run.lossIsUnknown(state)
			lost = runreport.FormatLost(state.Messages.Lost, lossIsUnknown)
		}
		if !isFinal {
			winner, isFinal = describeElection(state, leader)
		}
		return strings.NewReplacer(outageMark, formatOutage(state.Outages), winnerMark, winner, lostMark, lost).Replace(text)
	}
	return s.revise(&o.Now)
}

// describeElection says which rule decided the election of a leader. The text is final unless the state lacks the event
// of that election.
func describeElection(state *State, leader leadership) (text string, isFinal bool) {
	if leader.node == "" {
		return "The cluster has no leader.", true
	}
	for _, e := range slices.Backward(state.Events) {
		if e.Kind == adminapi.KindElected && e.Epoch == leader.epoch {
			return e.Fields["leader"] + " won the election because " + election.Rule(e.Fields["rule"]).Explain() + ".", true
		}
	}
	return leader.node + " is the leader.", false
}
