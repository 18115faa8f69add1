// Package guard refuses stops, membership changes and leadership transfers that would cost the
// cluster its quorum. The leader decides one request at a time, and remembers the requests that have
// not taken effect yet. [adminapi.Availability] holds the rules.
//
// All methods are safe for concurrent use. Guard.mu is held while the ZooKeeper snapshot is read.
package guard

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"baton/node/adminapi"
	"baton/zkclient/group"
)

const (
	// stopReservationTime is how long a node counts as unavailable after it was allowed to stop. By
	// then it has disconnected, or its shutdown request was lost.
	stopReservationTime = 10 * time.Second
	// changeReservationTime covers the delay until ZooKeeper shows an accepted membership change.
	changeReservationTime = 2 * time.Second
)

// Guard implements admin.QuorumGuard.
type Guard struct {
	status   func() adminapi.Status
	snapshot func() group.Snapshot

	mu       sync.Mutex
	stopping map[string]time.Time // time of each stop reservation, by node ID
	target   adminapi.Membership  // result of the last accepted membership change
	targetAt time.Time
}

// New returns a Guard for the node with the given status and view of ZooKeeper.
func New(status func() adminapi.Status, snapshot func() group.Snapshot) *Guard {
	return &Guard{status: status, snapshot: snapshot}
}

// ReserveStop checks that a node may stop, and counts a member as unavailable for stopReservationTime.
// An empty ID means this node, and force skips the check. A node that does not lead reserves nothing,
// and refuses only the unforced stop of another node.
func (g *Guard) ReserveStop(id string, force bool) error {
	status := g.status()
	g.mu.Lock()
	defer g.mu.Unlock()
	availability, leads := g.availability(status)
	id = cmp.Or(id, status.Node)
	if !leads {
		if id == status.Node || force {
			return nil
		}
		return adminapi.QuorumRiskError("refusing to stop " + id + ": the leader has just changed, so the quorum cannot be checked")
	}

	err := availability.CheckStop(id)
	if err != nil && !force {
		return err
	}
	isMember := slices.ContainsFunc(availability.Memberships, func(m adminapi.Membership) bool { return slices.Contains(m.Nodes, id) })
	if isMember {
		if g.stopping == nil {
			g.stopping = map[string]time.Time{}
		}
		g.stopping[id] = time.Now()
	}
	return nil
}

// ReleaseStop ends the reservation of a node that has connected again.
func (g *Guard) ReleaseStop(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.stopping, id)
}

// CheckChange checks that a membership change keeps the quorum. If so, later checks include the
// resulting members for changeReservationTime.
func (g *Guard) CheckChange(join, leave []string) error {
	status := g.status()
	g.mu.Lock()
	defer g.mu.Unlock()
	availability, leads := g.availability(status)
	if !leads {
		return nil // the operation itself fails
	}
	if err := availability.CheckChange(join, leave); err != nil {
		return err
	}
	g.target = availability.MembersAfter(join, leave)
	g.targetAt = time.Now()
	return nil
}

// CheckTransfer checks that the cluster can serve clients after a leadership transfer.
func (g *Guard) CheckTransfer() error {
	status := g.status()
	g.mu.Lock()
	defer g.mu.Unlock()
	availability, leads := g.availability(status)
	if !leads {
		return nil // the transfer itself fails on a node that is not the leader
	}
	return availability.CheckTransfer()
}

// availability combines the node's status, its view of ZooKeeper and the reservations. It deletes expired
// stop reservations, and reports whether this node leads. The caller holds g.mu.
func (g *Guard) availability(status adminapi.Status) (adminapi.Availability, bool) {
	a := adminapi.AvailabilityOf([]adminapi.NodeReport{{Node: status.Node, Status: &status}})
	if cluster := g.snapshot().Cluster; cluster != nil {
		a.Memberships = membershipsOf(cluster)
	}
	changeReserved := time.Since(g.targetAt) < changeReservationTime
	if changeReserved {
		a.Memberships = append(a.Memberships, g.target)
	}

	a.SessionsUnknown = !status.ZooKeeper.Connected
	currentMembers := a.Memberships[0].Nodes
	for _, id := range currentMembers {
		if !hasSession(&status, id) {
			a.NoSession = append(a.NoSession, id)
		}
	}

	maps.DeleteFunc(g.stopping, func(_ string, at time.Time) bool { return time.Since(at) > stopReservationTime })
	for id := range g.stopping {
		a.Unavailable[id] = cmp.Or(a.Unavailable[id], adminapi.ReasonStopping)
	}
	return a, a.Leader != ""
}

// membershipsOf returns the current membership, the target membership and, during joint consensus, the
// outgoing membership.
func membershipsOf(c *group.ClusterData) []adminapi.Membership {
	memberships := []adminapi.Membership{
		{Nodes: slices.Sorted(maps.Keys(c.Members)), Size: c.Replicas},
		{Nodes: c.Target, Size: len(c.Target)},
	}
	if old := c.Outgoing; old != nil {
		memberships = append(memberships, adminapi.Membership{
			Nodes: slices.Sorted(maps.Keys(old.Members)),
			Size:  old.Replicas,
		})
	}
	return memberships
}

// hasSession reports whether the node id had a ZooKeeper session when the node of status last reached ZooKeeper.
func hasSession(status *adminapi.Status, id string) bool {
	isPeer := slices.ContainsFunc(status.Peers, func(p adminapi.Peer) bool { return p.Node == id })
	return id == status.Node || isPeer
}
