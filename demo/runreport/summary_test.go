package runreport

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"baton/repl/election"
)

func TestSummaryShowsElectionAndCatchUp(t *testing.T) {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	r := Report{
		From:         start,
		Messages:     &Messages{Since: SinceDemoStart, Sent: 30, Confirmed: 30, Received: 30},
		Verification: &Verification{Drained: true, Healthy: true, ChainsEqual: true},
		Actions: []Action{
			{At: start.Add(3 * time.Second), Text: "kill n1"},
			{At: start.Add(6 * time.Second), Text: "start n1"},
		},
		Failovers: []Failover{{
			Cause:       "kill n1",
			At:          start.Add(3 * time.Second),
			LeaderAfter: "n3",
			Epoch:       3,
			Phases:      []Phase{{Name: "elected", AtMS: new(100.0)}},
			Rule:        election.RuleLongestLog,
			Candidates: []Ballot{
				{Node: "n2", LastEpoch: 2, Position: 3900},
				{Node: "n3", LastEpoch: 2, Position: 4000, Won: true},
				{Node: "n4", LastEpoch: 1, Position: 5000},
				{Node: "n5", LastEpoch: 2, Position: 4100, Uncounted: true},
			},
		}},
		Outages: []Outage{
			{At: start.Add(-time.Hour), Summary: "an outage before the run"},
			{At: start.Add(3 * time.Second), DurationMS: new(125.0), Summary: "kill n1: 125 ms outage"},
		},
		CatchUps: []CatchUp{{
			Node:       "n1",
			Leader:     "n3",
			At:         start.Add(6200 * time.Millisecond),
			From:       4000,
			To:         8096,
			Truncated:  100,
			DurationMS: new(40.0),
		}},
	}
	assert.Contains(t, r.Summary(), `PASSED: no confirmed message was lost, and the cluster is healthy

   3.0s  kill n1
   3.1s  Failover: n3 is elected leader for epoch 3
           n2  ###############.....  log ends at 3900  100 B behind
           n3  ################....  log ends at 4000  wins
           n4  ####################  log ends at 5000  older epoch
           n5  ################....  log ends at 4100  sealed too late
         n3 won because it has the longest log.

   3.1s  kill n1: 125 ms outage
   6.0s  start n1
   6.2s  Catch-up: n1 rejoins as a follower of n3
           n1  #########...........  log ends at 4000  4.0 KiB behind
           n3  ####################  log ends at 8096  leader
         n1 removed 100 B that the new leader did not have.
         n1 had to copy 4.0 KiB, and was in sync after 40 ms.

Messages since the start of the demo
  sent 30, confirmed 30, received 30
`)
}
