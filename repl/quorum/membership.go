package quorum

import (
	"maps"

	"baton/store/record"
)

// Configuration is a set of voters and the cluster size.
type Configuration struct {
	Replicas int
	Members  map[string]string // voting incarnation by node ID; "" for a learner
}

// Membership describes the members of a cluster, including any change in progress.
type Membership struct {
	Replicas int
	Members  map[string]string
	// Outgoing is the previous configuration during joint consensus, and zero otherwise. While it
	// is set, commits and elections need a quorum of both configurations.
	Outgoing Configuration
	// Version increases with every membership change. It is 0 until the first change.
	Version uint64
	// Target lists the sorted node IDs that an operator has requested. Those that are not members
	// yet replicate as learners.
	Target []string
}

// MembershipOf returns the membership stored in an epoch-start record.
func MembershipOf(e record.EpochStart) Membership {
	return Membership{
		Replicas: e.Replicas,
		Members:  e.Members,
		Version:  e.Changed,
		Outgoing: Configuration{Replicas: e.OldReplicas, Members: e.OldMembers},
	}
}

// Record returns the epoch-start record that stores the membership. Target is not stored.
func (m Membership) Record(clusterID, leader string) record.EpochStart {
	return record.EpochStart{
		ClusterID:   clusterID,
		Leader:      leader,
		Replicas:    m.Replicas,
		Members:     maps.Clone(m.Members),
		Changed:     m.Version,
		OldReplicas: m.Outgoing.Replicas,
		OldMembers:  maps.Clone(m.Outgoing.Members),
	}
}

// AllNodes returns every node that the leader replicates to, with its voting incarnation. The
// incarnation of a learner is "".
func (m Membership) AllNodes() map[string]string {
	all := map[string]string{}
	for _, node := range m.Target {
		all[node] = ""
	}
	maps.Copy(all, m.Outgoing.Members)
	maps.Copy(all, m.Members)
	return all
}

// Commit returns the new commit position under this membership; see the function [Commit]. During
// joint consensus it returns the position that both configurations have committed.
func (m Membership) Commit(policy Policy, leader string, self Self, acks []Ack, epochStart, current record.Position) record.Position {
	joint := m.Outgoing.Replicas != 0
	if !joint {
		return Commit(policy, m.Replicas, self, acks, epochStart, current)
	}

	committedBy := func(c Configuration) record.Position {
		var memberAcks []Ack
		for _, a := range acks {
			if c.Members[a.Node] != "" {
				memberAcks = append(memberAcks, a)
			}
		}
		leaderVotes := c.Members[leader] != ""
		if !leaderVotes {
			// Commit always counts the leader. Two more replicas raise the quorum by one to compensate.
			c.Replicas += 2
		}
		return Commit(policy, c.Replicas, self, memberAcks, epochStart, current)
	}
	incoming := Configuration{Replicas: m.Replicas, Members: m.Members}
	return min(committedBy(m.Outgoing), committedBy(incoming))
}
