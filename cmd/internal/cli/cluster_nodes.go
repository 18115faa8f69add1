package cli

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/node/znode"
	"baton/repl/election"
)

// NodeIDs returns the sorted IDs of the members, the nodes that are being added or removed, and
// all other running nodes.
func (d Cluster) NodeIDs() []string {
	var ids []string
	if c := d.Snapshot.Cluster; c != nil {
		ids = slices.AppendSeq(slices.Clone(c.Target), maps.Keys(c.Members))
		if c.Outgoing != nil {
			ids = slices.AppendSeq(ids, maps.Keys(c.Outgoing.Members))
		}
	}
	for _, n := range d.Nodes {
		if id := n.Member.Data.Node; id != "" && id != n.Member.Data.Admin { // an unreachable endpoint has no ID
			ids = append(ids, id)
		}
		for _, f := range n.Status.Followers {
			ids = append(ids, f.Node)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// CheckNodes returns [UnknownNode] for the first ID that is not in [Cluster.NodeIDs].
func (d Cluster) CheckNodes(ids ...string) error {
	known := d.NodeIDs()
	for _, id := range ids {
		if !slices.Contains(known, id) {
			return UnknownNode(id, known)
		}
	}
	return nil
}

// Node returns the node with the given ID. After a restart, the killed process may still be listed,
// so an entry that responds is preferred.
func (d Cluster) Node(id string) (node Node, found bool) {
	for _, n := range d.Nodes {
		if n.Member.Data.Node != id {
			continue
		}
		if n.Err == nil {
			return n, true
		}
		node = n
		found = true
	}
	return node, found
}

// Outage names the members that are missing from the cluster, or returns "" if there are none.
func (d Cluster) Outage() string {
	if l, ok := d.Leader(); ok {
		q := l.Status.Quorum
		missing := strings.Join(q.Missing, ", ")
		switch {
		case !q.OK:
			return fmt.Sprintf("no quorum: %d of %d nodes in sync, %d required (missing: %s)", q.Have, q.Replicas, q.Size, missing)
		case missing != "":
			return "not in sync: " + missing
		}
		return ""
	}
	linked := d.linkedLeader().Member.Data.Node
	leader, queried := d.Node(linked)
	if linked != "" && queried && leader.Err != nil {
		return fmt.Sprintf("the leader %s does not respond to this host (%v)", linked, leader.Err)
	}
	unreachable := slices.DeleteFunc(d.NodeIDs(), func(id string) bool {
		n, ok := d.Node(id)
		return ok && n.Err == nil
	})
	if len(unreachable) == 0 {
		return "the cluster has no leader"
	}
	return "no leader (unreachable: " + strings.Join(unreachable, ", ") + ")"
}

// Leader returns the node that reports itself as leader with the highest epoch.
func (d Cluster) Leader() (leader Node, found bool) {
	for _, n := range d.Nodes {
		if n.Err != nil || n.Status.Role != adminapi.RoleLeader {
			continue
		}
		if !found || n.Status.Epoch > leader.Status.Epoch {
			leader = n
			found = true
		}
	}
	return leader, found
}

// Diagnose returns the result of [election.DiagnoseResponding] for the nodes that have returned their
// status.
func (d Cluster) Diagnose() election.Outage {
	return election.DiagnoseResponding(znode.ViewOf(d.Snapshot), d.responds)
}

// responds reports whether the process of m has returned its status and has a ZooKeeper session.
func (d Cluster) responds(m election.Member) bool {
	for _, n := range d.Nodes {
		if n.Err != nil || n.Member.Eid == "" {
			continue
		}
		if n.Member.Data.Node == m.Node && n.Status.Incarnation == m.Incarnation {
			return true
		}
	}
	return false
}

// RespondingAddresses returns the admin addresses of the nodes that have returned their status.
func (d Cluster) RespondingAddresses() (list []string) {
	for _, n := range d.Nodes {
		if n.Err == nil {
			list = append(list, n.Member.Data.Admin)
		}
	}
	return list
}

// withheldCredentialsError returns the errors of the nodes that failed with
// [adminapi.ErrCredentialsWithheld].
func (d Cluster) withheldCredentialsError() error {
	var errs []error
	for _, n := range d.Nodes {
		if errors.Is(n.Err, adminapi.ErrCredentialsWithheld) {
			errs = append(errs, n.Err)
		}
	}
	return errors.Join(errs...)
}

// MemberDown is the text that describes a member without a ZooKeeper session.
const MemberDown = "is down or partitioned"
