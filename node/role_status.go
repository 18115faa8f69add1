package node

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"baton/node/adminapi"
	"baton/node/auth/zkpassword"
	"baton/repl/election"
	"baton/zkclient"
)

// roleStatus is the role loop's part of the node status.
type roleStatus struct {
	role, state, reason string
	leader              string
	epoch               uint64
	eid                 string
	sizeMismatch        *adminapi.SizeMismatch
}

// statusAfter returns the role status that results from an election decision.
func (r *role) statusAfter(d election.Decision) roleStatus {
	s := roleStatus{
		role:         r.roleName(),
		eid:          r.snap.Self,
		sizeMismatch: r.sizeMismatch,
		epoch:        uint64(r.View.Cluster.Epoch),
	}
	switch s.role {
	case adminapi.RoleLeader:
		s.leader = r.Self.Node
		s.epoch = uint64(r.Self.Leading)
		s.state = adminapi.StatePromoting
		if r.leadership.isServing() {
			s.state = adminapi.StateServing
		}
	case adminapi.RoleFollower, adminapi.RoleLearner:
		s.leader = r.View.Cluster.Leader
		s.epoch = uint64(r.Self.Following)
	default:
		s.state = adminapi.StateWaiting
		s.reason = d.Reason
		if d.Kind == election.Elect || d.Kind == election.BecomeLeader { // these reasons are labels, not sentences
			s.reason = "waiting for the elected leader to take over"
		}
		s.reason += r.describeSlowZooKeeper()
		isCandidate := r.Self.SealedHere != 0
		if isCandidate {
			s.state = adminapi.StateSealed
		}
	}

	if r.isStarting(s) {
		return startingStatus(s, cmp.Or(r.describeJoinError(), "joining the election group"))
	}
	if problem := r.describeZooKeeperProblem(); problem != "" {
		s.reason = problem
	}
	return s
}

// describeJoinError returns why ZooKeeper refuses this node, or "".
func (r *role) describeJoinError() string {
	err := r.snap.JoinError()
	if err == nil {
		return ""
	}
	return r.Self.Node + " cannot join the election group: " + err.Error()
}

// describeSlowZooKeeper returns a suffix for the reason of a node that waits for an election. It is empty
// unless ZooKeeper is slow enough to delay the election, which needs several requests in sequence.
func (r *role) describeSlowZooKeeper() string {
	took := r.n.group.WriteTime()
	if took < r.n.cfg.ElectionTimeout/4 {
		return ""
	}
	return fmt.Sprintf("; ZooKeeper is slow: its last write took %d ms", took.Milliseconds())
}

// describeZooKeeperProblem returns why the node cannot use ZooKeeper, or "".
func (r *role) describeZooKeeperProblem() string {
	readingProgress := r.snap.Connected && r.progress.reading
	switch {
	case r.View.Connected || readingProgress:
		return ""
	case errors.Is(r.snap.Err, zkclient.ErrAuth):
		return r.Self.Node + " " + zkpassword.DeniedReason
	}
	return "ZooKeeper is unreachable; this node cannot vote until it returns"
}

// waitingStatus returns the status of a node that is neither leader nor follower.
func (r *role) waitingStatus(why string) roleStatus {
	s := roleStatus{
		role:   adminapi.RoleElecting,
		state:  adminapi.StateWaiting,
		reason: why,
		epoch:  uint64(r.View.Cluster.Epoch),
	}
	hasIDOrAddressProblem := r.claim.reason != "" || r.addressProblem.reported != ""
	if hasIDOrAddressProblem {
		s.role = adminapi.RoleRefused
	}

	if r.isStarting(s) {
		if !r.snap.Connected {
			why = "connecting to ZooKeeper"
		}
		return startingStatus(s, why)
	}
	return s
}

// connectGrace is how long a node tries its first connection before it reports that ZooKeeper is
// unreachable.
const connectGrace = 2 * time.Second

// isStarting reports whether a node without a role still waits for ZooKeeper to list its first member
// znode. Without a ZooKeeper connection, a node counts as starting for at most connectGrace.
func (r *role) isStarting(s roleStatus) bool {
	if s.role != adminapi.RoleElecting || r.listed {
		return false
	}
	stillConnecting := !r.joined && time.Since(r.began) < connectGrace
	return r.snap.Connected || stillConnecting
}

func startingStatus(s roleStatus, why string) roleStatus {
	s.role = adminapi.RoleStarting
	s.state = adminapi.StateWaiting
	s.reason = why
	return s
}

// isVoter reports whether the cluster znode registers this node's incarnation.
func (r *role) isVoter() bool { return r.View.Cluster.Members[r.Self.Node] == r.Self.Incarnation }

// roleName returns the adminapi.Role constant for the node's current activity.
func (r *role) roleName() string {
	following := r.follower != nil
	leaderUnreachable := r.Self.LinkDead != 0
	switch {
	case r.leadership != nil:
		return adminapi.RoleLeader
	case r.last.Kind == election.Refuse:
		return adminapi.RoleRefused
	case following && r.Self.LinkUp && !r.isVoter():
		return adminapi.RoleLearner
	case following && !leaderUnreachable:
		return adminapi.RoleFollower
	}
	return adminapi.RoleElecting
}
