package secondcluster

import (
	"cmp"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/znode"
	"baton/zkclient/group"
)

const (
	// A second cluster is reported after roundsMin consecutive rounds with evidence. A stale leader that resumes after
	// a pause believes for a moment that it serves.
	roundsMin = 2
	// The report ends after gracePeriod without evidence, so that it outlasts a failover in the second cluster.
	gracePeriod = 5 * time.Second
	// nodesMax and addressBytesMax limit what the responses can add to the status.
	nodesMax        = 16
	addressBytesMax = 300
)

// An answer is what the process at the address of a removed node has said about itself.
type answer struct {
	asked    adminapi.Peer
	identity adminapi.Identity
	revoked  bool // the process has presented a revoked certificate of this cluster
	ready    bool // it serves clients, or is a follower that is in sync
	serves   bool
}

// A view is what this node knows about its own cluster.
type view struct {
	clusterID string
	snapshot  group.Snapshot
	leads     bool
}

// isCurrent reports whether the snapshot lists every member. The membership cannot change without the leader.
func (v view) isCurrent() bool { return v.snapshot.Cluster != nil && (v.snapshot.Connected || v.leads) }

// includes reports whether a process uses this cluster's ZooKeeper, or has the disk of a member.
func (v view) includes(id adminapi.Identity) bool {
	if slices.ContainsFunc(v.snapshot.Members, func(m group.Member) bool { return m.Data.Process == id.Process }) {
		return true
	}
	c := v.snapshot.Cluster
	if c == nil {
		return false
	}
	registered, isMember := c.Members[id.Node]
	if !isMember && c.Outgoing != nil {
		registered, isMember = c.Outgoing.Members[id.Node]
	}
	isLearner := isMember && registered.Incarnation == ""
	return isLearner || (isMember && registered.Incarnation == id.Incarnation)
}

// A tracker derives the report from consecutive rounds of answers. The zero value has seen none.
type tracker struct {
	outsiders   []string // processes that were outside the cluster in the last round
	rounds      int      // consecutive rounds with evidence
	first, last time.Time
	report      *adminapi.SecondCluster
}

// observe records the answers of one round, and returns those of the removed nodes.
func (t *tracker) observe(now time.Time, v view, answers []answer) (outside []answer) {
	var processes []string
	for _, a := range answers {
		// Without a current view, the process could be a new member. A new member is not ready while it joins.
		stillOutside := a.ready && slices.Contains(t.outsiders, a.identity.Process)
		isProven := a.revoked || v.isCurrent() || stillOutside
		if isProven && a.identity.ClusterID == v.clusterID && !v.includes(a.identity) {
			outside = append(outside, a)
			processes = append(processes, a.identity.Process)
		}
	}
	t.outsiders = processes

	found, serves := describe(outside, v)
	switch {
	case serves:
		if t.rounds == 0 && t.report == nil {
			t.first = now
		}
		t.rounds++
		t.last = now
		if t.rounds >= roundsMin || t.report != nil {
			found.Since = t.first
			t.report = &found
		}
	case now.Sub(t.last) > gracePeriod:
		t.report = nil
		fallthrough
	default:
		t.rounds = 0
	}
	return outside
}

// describe lists the removed nodes, and reports whether they serve clients. A follower that is in sync is evidence only if
// its leader may be among the peers that have not answered. A leader that has answered knows whether it has a quorum.
func describe(outside []answer, v view) (found adminapi.SecondCluster, serves bool) {
	for _, a := range outside {
		found.Nodes = append(found.Nodes, adminapi.Peer{Node: a.identity.Node, Admin: a.asked.Admin})
		if a.serves {
			found.Leader = a.identity.Node
			serves = true
		}
	}
	for _, a := range outside {
		for _, peer := range a.identity.Peers {
			isListed := slices.ContainsFunc(found.Nodes, func(p adminapi.Peer) bool { return p.Node == peer.Node })
			isValid := znode.CheckID(peer.Node) == nil && len(peer.Admin) <= addressBytesMax
			isOwn := slices.Contains(znode.PeersOf(v.snapshot, ""), peer)
			if a.ready && isValid && !isListed && !isOwn && len(found.Nodes) < nodesMax {
				found.Nodes = append(found.Nodes, peer)
				serves = true
			}
		}
	}
	slices.SortStableFunc(found.Nodes, func(a, b adminapi.Peer) int { return cmp.Compare(a.Node, b.Node) })
	found.Nodes = slices.CompactFunc(found.Nodes, func(a, b adminapi.Peer) bool { return a.Node == b.Node })
	return found, serves
}
