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
func (r Membership) Record(clusterID, leader string) record.EpochStart {
	return record.EpochStart{
		ClusterID:   clusterID,
		Leader:      leader,
		Replicas:    r.Replicas,
		Members:     maps.Clone(r.Members),
		Changed:     r.Version,
		OldReplicas: r.Outgoing.Replicas,
		OldMembers:  maps.Clone(r.Outgoing.Members),
	}
}

// AllNodes returns every node that the leader replicates to, with its voting incarnation. The
// incarnation of a learner is "".
func (r Membership) AllNodes() map[string]string {
	all := map[string]string{}
	for _, node := range r.Target {
		all[node] = ""
	}
	maps.Copy(all, r.Outgoing.Members)
	maps.Copy(all, r.Members)
	return all
}

// Commit returns the new commit position under this membership; see the function [Commit]. During
// joint consensus it returns the position that both configurations have committed.
func (r Membership) Commit(p Policy, leader string, self Self, acks []Ack, epochStart, current record.Position) record.Position {
	if r.Outgoing.Replicas == 0 {
		return Commit(p, r.Replicas, self, acks, epochStart, current)
	}

	committedBy := func(c Configuration) record.Position {
		var memberAcks []Ack
		for _, a := range acks {
			if c.Members[a.Node] != "" {
				memberAcks = append(memberAcks, a)
			}
		}
		if c.Members[leader] == "" {
			c.Replicas += 2 // raise the quorum by one, because Commit counts the non-member leader
		}
		return Commit(p, c.Replicas, self, memberAcks, epochStart, current)
	}
	incoming := Configuration{Replicas: r.Replicas, Members: r.Members}
	return min(committedBy(r.Outgoing), committedBy(incoming))
}
