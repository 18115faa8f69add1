package data

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/demo/runreport"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/repl/election"
	"baton/tui/component"
)

// Epoch describes one leader's term.
type Epoch struct {
	Number uint64
	Leader string
	From   time.Time        // time at which the leader started serving
	To     time.Time        // end time; zero for the current epoch
	Outage *failover.Outage // the outage that ended this epoch; nil if it is unknown
}

// Epochs returns the observed epochs, newest first.
func (s *Snapshot) Epochs() []Epoch {
	epochs := s.collectEpochs()
	for i := range epochs {
		e := &epochs[i]
		s.setEnd(e)
		if i+1 < len(epochs) && e.To.IsZero() { // without a known outage, it ends when the next epoch starts
			e.To = epochs[i+1].From
		}
	}
	slices.Reverse(epochs)
	return epochs
}

// collectEpochs returns the number, leader and start of each observed epoch, oldest first. The outages supply
// the epochs whose events were lost when their leader restarted.
func (s *Snapshot) collectEpochs() []Epoch {
	var epochs []Epoch
	addOnce := func(number uint64, leader string, from time.Time) {
		listed := slices.ContainsFunc(epochs, func(e Epoch) bool { return e.Number == number })
		if !listed {
			epochs = append(epochs, Epoch{Number: number, Leader: leader, From: from})
		}
	}
	for i := range s.Events {
		if e := &s.Events[i]; e.Kind == adminapi.KindServing {
			addOnce(e.Epoch, e.Node, e.At)
		}
	}
	for _, o := range s.Outages {
		if o.HasElection() {
			addOnce(o.Epoch, o.LeaderAfter, o.End())
		}
	}
	slices.SortFunc(epochs, func(a, b Epoch) int { return cmp.Compare(a.Number, b.Number) })
	return epochs
}

// setEnd sets the end of an epoch from the outage that ended it.
func (s *Snapshot) setEnd(e *Epoch) {
	for i := range s.Outages {
		o := &s.Outages[i]
		endsEpoch := o.HasElection() || (o.Ongoing && s.Leader != o.LeaderBefore)
		if o.EpochBefore == e.Number && endsEpoch {
			e.To = o.Start
			e.Outage = o
		}
	}
}

// nodeIDMax is the length in bytes at which the node ID of a ballot is cut. A valid ID is not longer.
const nodeIDMax = 255

// Ballots returns the ballots of the nodes that sealed an epoch, sorted by node ID, and the rule
// that decided the election. It returns at most [election.MaxReplicas] ballots.
func Ballots(events []adminapi.Event, epoch uint64) (out []runreport.Ballot, rule election.Rule) {
	winner := ""
	sealed := map[string]bool{}
	for i := range events {
		e := &events[i]
		if e.Epoch != epoch || epoch == 0 {
			continue
		}
		switch e.Kind {
		case adminapi.KindSealed:
			node := component.Prefix(e.Node, nodeIDMax)
			if len(out) == election.MaxReplicas || sealed[node] {
				continue
			}
			sealed[node] = true
			// An invalid number is 0.
			lastEpoch, _ := strconv.ParseUint(e.Fields["last_epoch"], 10, 64)
			position, _ := strconv.ParseUint(e.Fields["position"], 10, 64)
			out = append(out, runreport.Ballot{
				Node:      node,
				LastEpoch: lastEpoch,
				Position:  position,
			})
		case adminapi.KindElected:
			winner, rule = e.Fields["leader"], election.Rule(e.Fields["rule"])
		}
	}
	slices.SortFunc(out, func(a, b runreport.Ballot) int { return strings.Compare(a.Node, b.Node) })
	for i := range out {
		out[i].Won = out[i].Node == winner
	}
	markUncounted(out, rule)
	return out, rule
}

// markUncounted marks the ballots that contradict the rule by which the winner won.
func markUncounted(ballots []runreport.Ballot, rule election.Rule) {
	won := slices.IndexFunc(ballots, func(b runreport.Ballot) bool { return b.Won })
	if won < 0 {
		return
	}
	winner := ballots[won]
	for i, b := range ballots {
		order := cmp.Or(cmp.Compare(b.LastEpoch, winner.LastEpoch), cmp.Compare(b.Position, winner.Position))
		tiesWithLongest := order == 0 && !b.Won && rule == election.RuleLongestLog
		ballots[i].Uncounted = order > 0 || tiesWithLongest
	}
}

// MessagesBehind converts a lag in bytes to an estimated number of messages, using the leader's
// current average message size. It returns -1 if the estimate is unknown, and never NaN.
func (s *Snapshot) MessagesBehind(bytes float64) float64 {
	if bytes == 0 {
		return 0
	}
	l := s.LeaderNode()
	if l == nil || math.IsNaN(bytes) {
		return -1
	}
	if l.InRate <= 0 || l.ByteRate <= 0 {
		return -1
	}
	bytesPerMessage := l.ByteRate / l.InRate
	return bytes / bytesPerMessage
}

// EventRange returns the log positions in an event's fields "from" and "to", in ascending order.
// A missing position is 0.
func EventRange(e *adminapi.Event) (low, high uint64) {
	from, _ := strconv.ParseUint(e.Fields["from"], 10, 64)
	to, _ := strconv.ParseUint(e.Fields["to"], 10, 64)
	return min(from, to), max(from, to)
}
