package data

import (
	"fmt"
	"strings"

	"baton/node/adminapi"
)

// ActiveMQ's Replicated LevelDB Store (versions 5.9 to 5.16) uses the same member znodes as Baton,
// but has no node names, epochs or admin API. The console can show only the data in those znodes.

// deriveActiveMQ computes the leader and the health of an ActiveMQ cluster. The leader is the
// member that publishes an address.
func (s *Snapshot) deriveActiveMQ() {
	s.Leader = ""
	s.Epoch = 0
	s.QueuesStale = true
	s.Quorum = adminapi.Quorum{InSync: len(s.Tree.Members), OK: true}
	s.QuorumKnown = false
	for i := range s.Tree.Members {
		if m := &s.Tree.Members[i]; m.Address != "" {
			s.Leader = m.Node
		}
	}
	switch {
	case !s.Tree.Up():
		s.Health = HealthZKDown
	case s.Leader != "":
		s.Health = HealthHealthy
	case s.electedActiveMQNode() != "":
		s.Health = HealthElecting
	default:
		s.Health = HealthNoLeader
	}
}

// electedActiveMQNode returns the member that the elector has chosen, or "". The elector is the
// member with the lowest sequence number.
func (s *Snapshot) electedActiveMQNode() string {
	if len(s.Tree.Members) == 0 {
		return ""
	}
	elector := &s.Tree.Members[0]
	for _, m := range s.Tree.Members {
		if m.Eid == elector.Elected {
			return m.Node
		}
	}
	return ""
}

// checklistActiveMQ returns the election checklist of an ActiveMQ cluster.
func (s *Snapshot) checklistActiveMQ() []Check {
	out := []Check{
		s.checkZooKeeper(),
		{"members", CheckDone, fmt.Sprintf("%d in ZooKeeper; ActiveMQ does not publish the cluster size", len(s.Tree.Members))},
	}
	if len(s.Tree.Members) == 0 {
		return out
	}
	elector := s.Tree.Members[0].Node
	elected := Check{"elected", CheckWaiting, "waiting for the elector (" + elector + ")"}
	if winner := s.electedActiveMQNode(); winner != "" {
		elected = Check{"elected", CheckDone, "the elector (" + elector + ") chose " + winner}
	}
	serves := Check{"serving", CheckWaiting, "the elected member has not published an address"}
	if s.Leader != "" {
		serves = Check{"serving", CheckDone, s.Leader + " published its address"}
	}
	return append(out, s.checkActiveMQPositions(), elected, serves)
}

// checkActiveMQPositions checks that every member has published its log position. ActiveMQ publishes positions
// only during elections, so a missing position blocks the check only while there is no leader.
func (s *Snapshot) checkActiveMQPositions() Check {
	var missing []string
	for _, m := range s.Tree.Members {
		if m.Position < 0 {
			missing = append(missing, m.Node)
		}
	}
	if len(missing) == 0 {
		return Check{"positions", CheckDone, "every member published its log position"}
	}
	check := Check{"positions", CheckDone, "published only during elections; missing from " + strings.Join(missing, ", ")}
	if s.Leader == "" {
		check.State = CheckWaiting
	}
	return check
}
