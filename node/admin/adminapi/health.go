package adminapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Condition is the overall health of a cluster.
type Condition string

// Cluster conditions. Clients are served only in Healthy, NoSession and Degraded.
const (
	Healthy   Condition = "healthy"    // all followers are in sync
	NoSession Condition = "no session" // all followers are in sync, but a node has lost ZooKeeper
	Degraded  Condition = "degraded"   // a replica is missing or lagging, or a queue has an alarm
	Promoting Condition = "promoting"  // a new leader is waiting for its quorum
	NoQuorum  Condition = "no quorum"  // the leader has too few followers
	NoLeader  Condition = "no leader"
)

// NoSessionReason is the part of Health.Reason that reports a ZooKeeper outage.
const NoSessionReason = "no node can reach ZooKeeper; failover is not possible"

// Serves reports whether clients can send and receive.
func (c Condition) Serves() bool { return c == Healthy || c == NoSession || c == Degraded }

// NodeReport is the result of a status request to one node.
type NodeReport struct {
	Node         string
	Status       *Status // nil if the node did not respond
	Unreachable  string  // why there is no status, such as "is down"
	ExpectedDown bool    // the node is down on purpose, which does not degrade the cluster

	// The remaining fields are optional.
	Trouble     string        // the problem that the node has published in ZooKeeper
	ClockOffset time.Duration // the node's clock minus the caller's clock
}

// Health is the assessment of a cluster.
type Health struct {
	Condition Condition
	Reason    string  // description of all problems; empty if healthy
	Leader    *Status // leader of the newest epoch; nil if there is none
}

// AssessHealth derives the health of a cluster from the status of its nodes. The member list may be
// empty if it is unknown. A non-member is ignored unless it is a leader, follower or learner.
func AssessHealth(members []string, nodes []NodeReport) Health {
	h := Health{Condition: NoLeader}
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n NodeReport) bool { return n.IsNonMember(members) })
	for _, n := range nodes {
		if s := n.Status; s != nil && !n.ExpectedDown && s.Role == RoleLeader && (h.Leader == nil || s.Epoch > h.Leader.Epoch) {
			h.Leader = s
		}
	}
	l := h.Leader
	switch {
	case l == nil:
		h.Reason = explainNoLeader(nodes)
	case l.Halt != nil:
		h.Reason = "leader " + l.Node + " " + l.Halt.String()
	case l.State == StatePromoting:
		h.Condition, h.Reason = Promoting, l.Node+" was elected and is waiting for a quorum of followers"
	case !l.Quorum.OK:
		h.Condition, h.Reason = NoQuorum, fmt.Sprintf("leader %s has no quorum (%d of %d replicas in sync, %d required); sends are blocked", l.Node, l.Quorum.Have, l.Quorum.Replicas, l.Quorum.Size)
	default:
		h.Condition = Healthy
		replicas, sessions := replicaProblems(nodes, l), sessionProblems(nodes, l)
		if alarms := strings.Join(l.Alarms, "; "); alarms != "" {
			replicas = strings.TrimPrefix(replicas+"; "+alarms, "; ")
		}
		if h.Reason = replicas; replicas != "" {
			h.Condition = Degraded
		}
		if sessions != "" && replicas == "" {
			h.Condition, h.Reason = NoSession, sessions
		} else if sessions != "" {
			h.Reason += "; " + sessions
		}
	}
	return h
}

// IsNonMember reports whether the node is neither one of the members nor a leader, follower or
// learner. It returns false if the member list is empty.
func (n NodeReport) IsNonMember(members []string) bool {
	replicates := n.Status != nil && slices.Contains([]string{RoleLeader, RoleFollower, RoleLearner}, n.Status.Role)
	return len(members) > 0 && !slices.Contains(members, n.Node) && !replicates
}

// explainNoLeader explains why there is no leader, and lists the unreachable nodes.
func explainNoLeader(nodes []NodeReport) string {
	why, unreachable := "no reachable node is the leader", ""
	for _, n := range nodes {
		switch {
		case n.ExpectedDown:
		case n.Status == nil:
			unreachable += "; " + n.Node + " " + n.Unreachable
		case n.Status.Reason != "":
			why = n.Status.Reason
		}
	}
	return why + unreachable
}

// replicaProblems describes the replicas that are not in sync with the leader, or returns "".
func replicaProblems(nodes []NodeReport, l *Status) string {
	var bad []string
	excused := 0
	for _, n := range nodes {
		if n.ExpectedDown {
			excused++
		} else if why := n.ReplicaProblem(l); why != "" {
			bad = append(bad, n.Node+" "+why)
		}
	}
	all := strings.Join(bad, "; ")
	if q := l.Quorum; q.Have+excused < q.Replicas {
		return strings.TrimSuffix(fmt.Sprintf("%d of %d replicas are in sync: %s", q.Have, q.Replicas, all), ": ")
	}
	return all
}

// ReplicaProblem explains why a node is not in sync with the leader, or returns "".
func (n NodeReport) ReplicaProblem(l *Status) string {
	s := n.Status
	switch {
	case s == nil:
		return n.Unreachable
	case s.Halt != nil:
		return s.Halt.String()
	case s.Node == l.Node:
		return ""
	case s.Role == RoleLeader:
		return fmt.Sprintf("is a stale leader of epoch %d", s.Epoch)
	case s.Role != RoleFollower:
		return fmt.Sprintf("is %s: %s", s.Role, cmp.Or(s.Reason, s.State))
	case s.Leader != l.Node || s.Epoch != l.Epoch:
		return fmt.Sprintf("follows %s in epoch %d instead of %s in epoch %d", cmp.Or(s.Leader, "no leader"), s.Epoch, l.Node, l.Epoch)
	case s.State != StateInSync:
		return "is " + s.State
	}
	for _, f := range l.Followers {
		if f.Node == n.Node && f.State != StateInSync {
			return fmt.Sprintf("is %s according to leader %s", f.State, l.Node)
		}
	}
	return ""
}

// sessionProblems describes the nodes that have lost their ZooKeeper session, or returns "".
func sessionProblems(nodes []NodeReport, l *Status) string {
	var lost []string
	others := false // true if any node has a ZooKeeper session
	for _, n := range nodes {
		switch {
		case n.ExpectedDown, n.Status == nil, n.ReplicaProblem(l) != "": // replicaProblems reports these nodes
		case n.Status.ZooKeeper.Connected:
			others = true
		default:
			lost = append(lost, n.Node)
		}
	}
	switch {
	case len(lost) == 0:
		return ""
	case !others:
		return NoSessionReason
	case len(lost) == 1 && lost[0] == l.Node:
		return "leader " + l.Node + " has no ZooKeeper session; it serves clients but cannot transfer leadership"
	}
	return strings.Join(lost, " and ") + " cannot vote: no ZooKeeper session"
}

// PlaintextWarning names the ports that accept connections without TLS although the node has
// certificates. It returns "" if there are none.
func (s *Status) PlaintextWarning() string {
	if len(s.Security.Plain) == 0 {
		return ""
	}
	return fmt.Sprintf("%s accepts connections without TLS (--plain %s)", s.Node, strings.Join(s.Security.Plain, ","))
}

// DiffSettings compares two values of Status.Settings and returns the names of the settings that
// differ. Each value is a list of pairs such as "destinations=1f0c77ab". A setting that only one
// value contains is ignored.
func DiffSettings(a, b string) []string {
	of := map[string]string{}
	for _, word := range strings.Fields(a) {
		name, value, _ := strings.Cut(word, "=")
		of[name] = value
	}
	var out []string
	for _, word := range strings.Fields(b) {
		name, value, _ := strings.Cut(word, "=")
		if other, ok := of[name]; ok && other != value {
			out = append(out, strings.ReplaceAll(name, "-", " "))
		}
	}
	return out
}

// DiskFullReason returns the Status.Reason of a node whose disk is full.
func DiskFullReason(node string) string { return "the disk of " + node + " is full" }

// DiskStalledReason returns the prefix of the Status.Reason of a node whose disk does not respond.
func DiskStalledReason(node string) string { return "the disk of " + node + " is unresponsive" }
