package quorum

import (
	"maps"

	"baton/store/record"
)

// Configuration is a set of voters and how many replicas there were to be.
type Configuration struct {
	Replicas int
	Members  map[string]string // node id -> the incarnation that counts, "" = none
}

// Roster is who a cluster consists of.
type Roster struct {
	Replicas int
	Members  map[string]string
	// Old is what it consisted of before, while that has a say still: whatever needs a
	// quorum needs one of both. Zero at all other times.
	Old Configuration
	// Changed orders the rosters of a cluster: a later one has a higher number. It is 0
	// until an operator changes the members.
	Changed uint64
	// Wanted are the node ids that an operator has asked for, sorted. Those that are no
	// members yet are served and not counted.
	Wanted []string
}

// RosterOf is the roster that a record tells of.
func RosterOf(e record.EpochStart) Roster {
	return Roster{Replicas: e.Replicas, Members: e.Members, Changed: e.Changed, Old: Configuration{e.OldReplicas, e.OldMembers}}
}

// Record returns the epoch-start record that stores the roster.
func (r Roster) Record(clusterID, leader string) record.EpochStart {
	return record.EpochStart{ClusterID: clusterID, Leader: leader, Replicas: r.Replicas, Members: maps.Clone(r.Members),
		Changed: r.Changed, OldReplicas: r.Old.Replicas, OldMembers: maps.Clone(r.Old.Members)}
}

// Served returns everybody whom a leader serves, with the incarnation that counts.
func (r Roster) Served() map[string]string {
	all := map[string]string{}
	for _, node := range r.Wanted {
		all[node] = ""
	}
	maps.Copy(all, r.Old.Members)
	maps.Copy(all, r.Members)
	return all
}

// Commit is the function Commit for a leader of this roster: while there are two
// configurations, what both have committed.
func (r Roster) Commit(p Policy, leader string, self Self, acks []Ack, epochStart, current record.Position) record.Position {
	if r.Old.Replicas == 0 {
		return Commit(p, r.Replicas, self, acks, epochStart, current)
	}
	by := func(c Configuration) record.Position {
		var own []Ack
		for _, a := range acks {
			if c.Members[a.Node] != "" {
				own = append(own, a)
			}
		}
		if c.Members[leader] == "" {
			c.Replicas += 2 // one more is needed, since the leader is counted and is none of them
		}
		return Commit(p, c.Replicas, self, own, epochStart, current)
	}
	return min(by(r.Old), by(Configuration{r.Replicas, r.Members}))
}
