package node

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"baton/node/admin/adminapi"
)

const (
	// stopReservationTime is how long a node counts as unavailable after it was allowed to stop. By
	// then it has disconnected, or its shutdown request was lost.
	stopReservationTime = 10 * time.Second
	// changeReservationTime covers the delay until ZooKeeper shows an accepted membership change.
	changeReservationTime = 2 * time.Second
)

// quorumGuard implements [admin.QuorumGuard]. The leader decides one request at a time, and
// remembers the requests that have not taken effect yet.
type quorumGuard struct {
	n *Node

	mu       sync.Mutex
	stopping map[string]time.Time // time of each stop reservation, by node ID
	target   adminapi.Membership  // result of the last accepted membership change
	targetAt time.Time
}

func (g *quorumGuard) ReserveStop(id string, force bool) error {
	status := g.n.Status()
	g.mu.Lock()
	defer g.mu.Unlock()
	a, leads := g.availability(status)
	switch self := id == "" || id == g.n.cfg.ID; {
	case self && !leads, force && !leads:
		return nil
	case !leads:
		return adminapi.QuorumRiskError("refusing to stop " + id + ": the leader has just changed, so the quorum cannot be checked")
	}
	id = cmp.Or(id, g.n.cfg.ID)
	if err := a.CheckStop(id); err != nil && !force {
		return err
	}
	if slices.ContainsFunc(a.Memberships, func(m adminapi.Membership) bool { return slices.Contains(m.Nodes, id) }) {
		if g.stopping == nil {
			g.stopping = map[string]time.Time{}
		}
		g.stopping[id] = time.Now()
	}
	return nil
}

// releaseStop ends the reservation of a node that has connected again.
func (g *quorumGuard) releaseStop(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.stopping, id)
}

func (g *quorumGuard) CheckChange(join, leave []string) error {
	status := g.n.Status()
	g.mu.Lock()
	defer g.mu.Unlock()
	a, leads := g.availability(status)
	if !leads {
		return nil // the operation itself fails
	}
	err := a.CheckChange(join, leave)
	if err == nil {
		g.target, g.targetAt = a.MembersAfter(join, leave), time.Now()
	}
	return err
}

func (g *quorumGuard) CheckTransfer() error {
	status := g.n.Status()
	g.mu.Lock()
	defer g.mu.Unlock()
	if a, leads := g.availability(status); leads {
		return a.CheckTransfer()
	}
	return nil // the operation itself fails
}

// availability combines the node's status, its view of ZooKeeper and the reservations. It also
// reports whether this node leads. The caller holds g.mu.
func (g *quorumGuard) availability(status adminapi.Status) (adminapi.Availability, bool) {
	a := adminapi.AvailabilityOf([]adminapi.NodeReport{{Node: status.Node, Status: &status}})
	snap := g.n.group.Snapshot()
	if c := snap.Cluster; c != nil {
		a.Memberships = []adminapi.Membership{{Nodes: slices.Sorted(maps.Keys(c.Members)), Size: c.Replicas}, {Nodes: c.Target, Size: len(c.Target)}}
		if old := c.Outgoing; old != nil {
			a.Memberships = append(a.Memberships, adminapi.Membership{Nodes: slices.Sorted(maps.Keys(old.Members)), Size: old.Replicas})
		}
	}
	if time.Since(g.targetAt) < changeReservationTime {
		a.Memberships = append(a.Memberships, g.target)
	}
	for _, id := range a.Memberships[0].Nodes {
		registered := id == status.Node || slices.ContainsFunc(status.Peers, func(p adminapi.Peer) bool { return p.Node == id })
		if !status.ZooKeeper.Connected || !registered {
			a.NoSession = append(a.NoSession, id)
		}
	}
	maps.DeleteFunc(g.stopping, func(_ string, at time.Time) bool { return time.Since(at) > stopReservationTime })
	for id := range g.stopping {
		a.Unavailable[id] = cmp.Or(a.Unavailable[id], adminapi.ReasonStopping)
	}
	return a, a.Leader != ""
}

// isStopping reports whether a graceful stop or restart has been requested.
func (n *Node) isStopping() bool {
	select {
	case <-n.stop:
		return true
	default:
		return false
	}
}
