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
func (c Cluster) NodeIDs() []string {
	var ids []string
	if record := c.Snapshot.Cluster; record != nil {
		ids = slices.AppendSeq(slices.Clone(record.Target), maps.Keys(record.Members))
		if record.Outgoing != nil {
			ids = slices.AppendSeq(ids, maps.Keys(record.Outgoing.Members))
		}
	}
	for _, n := range c.Nodes {
		id := n.Member.Data.Node
		isUnidentifiedEndpoint := id == n.Member.Data.Admin // see knownNodes
		if id != "" && !isUnidentifiedEndpoint {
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
func (c Cluster) CheckNodes(ids ...string) error {
	known := c.NodeIDs()
	for _, id := range ids {
		if !slices.Contains(known, id) {
			return UnknownNode(id, known)
		}
	}
	return nil
}

// Node returns the node with the given ID. After a restart, the killed process may still be listed,
// so an entry that responds is preferred.
func (c Cluster) Node(id string) (node Node, found bool) {
	for _, n := range c.Nodes {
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

// RequestFailures returns the results in c.Absent by node ID. It omits the members that were not queried. Each
// endpoint without a node ID counts as the address of one member that has no known address.
func (c Cluster) RequestFailures() map[string]adminapi.Absence {
	failures := map[string]adminapi.Absence{}
	var unidentified []adminapi.Absence
	for _, n := range c.Absent {
		m := n.Member.Data
		switch {
		case errors.Is(n.Err, ErrWrongNode): // the member's address is unknown
		case m.Node == m.Admin: // see knownNodes
			unidentified = append(unidentified, adminapi.AbsenceOf(n.Err))
		default:
			failures[m.Node] = adminapi.AbsenceOf(n.Err)
		}
	}
	for _, id := range c.NodeIDs() {
		_, listed := c.Node(id)
		if !listed && failures[id] == "" && len(unidentified) > 0 {
			failures[id] = unidentified[0]
			unidentified = unidentified[1:]
		}
	}
	return failures
}

// Outage describes why the cluster has no leader or no quorum, or names the members that are not in
// sync. It returns "" if there is a leader and all members are in sync.
func (c Cluster) Outage() string {
	if leader, ok := c.Leader(); ok {
		quorum := leader.Status.Quorum
		missing := strings.Join(quorum.Missing, ", ")
		switch {
		case !quorum.OK:
			return fmt.Sprintf("no quorum: %d of %d nodes in sync, %d required (missing: %s)",
				quorum.InSync, quorum.Replicas, quorum.Size, missing)
		case missing != "":
			return "not in sync: " + missing
		}
		return ""
	}
	return c.describeMissingLeader()
}

// describeMissingLeader explains why no leader has responded. It names a node with an incompatible version,
// or the leader that the other nodes report if this host cannot reach it, or else the unreachable nodes.
func (c Cluster) describeMissingLeader() string {
	for _, n := range c.Nodes {
		if errors.Is(n.Err, adminapi.ErrIncompatible) {
			return fmt.Sprintf("the leader is unknown (%v)", n.Err)
		}
	}
	linkedID := c.linkedLeader().Member.Data.Node
	linkedNode, queried := c.Node(linkedID)
	if linkedID != "" && queried && linkedNode.Err != nil {
		return fmt.Sprintf("the leader %s does not respond to this host (%v)", linkedID, linkedNode.Err)
	}
	unreachable := slices.DeleteFunc(c.NodeIDs(), func(id string) bool {
		n, ok := c.Node(id)
		return ok && n.Responds()
	})
	var causes []string
	for _, startup := range c.Startups() {
		causes = append(causes, startup.String())
	}
	if len(unreachable) > 0 {
		causes = append(causes, "unreachable: "+strings.Join(unreachable, ", "))
	}
	if len(causes) == 0 {
		return "the cluster has no leader"
	}
	return "no leader (" + strings.Join(causes, "; ") + ")"
}

// Leader returns the node that reports itself as leader with the highest epoch.
func (c Cluster) Leader() (leader Node, found bool) {
	for _, n := range c.Nodes {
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
func (c Cluster) Diagnose() election.Outage {
	return election.DiagnoseResponding(znode.ViewOf(c.Snapshot), c.responds)
}

// responds reports whether the process of m has returned its status and has a ZooKeeper session.
func (c Cluster) responds(m election.Member) bool {
	for _, n := range c.Nodes {
		hasSession := n.Member.Eid != ""
		if n.Err != nil || !hasSession {
			continue
		}
		if n.Member.Data.Node == m.Node && n.Status.Incarnation == m.Incarnation {
			return true
		}
	}
	return false
}

// RespondingAddresses returns the admin addresses of the nodes that have returned their status.
func (c Cluster) RespondingAddresses() (list []string) {
	for _, n := range c.Nodes {
		if n.Err == nil {
			list = append(list, n.Member.Data.Admin)
		}
	}
	return list
}

// withheldCredentialsError returns the errors of the nodes that failed with
// [adminapi.ErrCredentialsWithheld].
func (c Cluster) withheldCredentialsError() error {
	var errs []error
	for _, n := range c.Nodes {
		if errors.Is(n.Err, adminapi.ErrCredentialsWithheld) {
			errs = append(errs, n.Err)
		}
	}
	return errors.Join(errs...)
}

// MemberDown is the text that describes a member without a ZooKeeper session.
const MemberDown = "is down or partitioned"
