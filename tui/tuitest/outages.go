package tuitest

import (
	"time"

	"baton/node/adminapi/failover"
	"baton/tui/data"
)

// PastOutages returns an attached cluster with one outage of each kind, all from before the console started. Only the
// election of the newest outage is known. That election began 4.7 s after the leader froze.
func PastOutages() *data.Snapshot {
	s := Attached()
	leader := ""
	epoch := uint64(0)
	add := func(ago, duration time.Duration, accuracy failover.Accuracy, cause, newLeader string, newEpoch uint64) {
		s.Outages = append(s.Outages, failover.Outage{
			Start:        at.Add(-ago),
			Duration:     duration,
			Accuracy:     accuracy,
			Cause:        cause,
			LeaderBefore: leader,
			LeaderAfter:  newLeader,
			EpochBefore:  epoch,
			Epoch:        newEpoch,
		})
		leader = newLeader
		epoch = newEpoch
	}
	add(30*time.Hour, 0, failover.AtLeast, failover.UnknownCause, "n2", 4)
	add(14*time.Hour, 28*time.Second, failover.About, "all nodes went down", "n2", 5)
	add(9*time.Hour, 15*time.Second, failover.Exact, "n2 lost its quorum", "n2", 5)
	s.LastOutage().Details = "missing: n1, n3"
	add(time.Hour, 40*ms, failover.Exact, "n2 transferred leadership", "n3", 6)
	add(14*time.Minute+4738*ms, 4800*ms, failover.Exact, "n3 froze", "n1", 7)

	run := earlierFailover()
	run.Action = failover.ActionSuspected
	run.Cause = failover.ActionSuspected
	run.Detected = run.Fault
	run.Heard = false
	s.Failovers = []failover.Run{run}
	return s
}
