package data

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"baton/demo/fault"
)

// An InvalidTargetError says why a target is wrong, whatever the state of the cluster is.
type InvalidTargetError string

func (e InvalidTargetError) Error() string { return string(e) }

// ResolveTarget checks the target that a user has typed for an action, and replaces "leader" and "follower" with node IDs.
// The error is an [InvalidTargetError], or one of [fault.ResolveRoles].
func (s *Snapshot) ResolveTarget(v Verb, name string) (string, error) {
	members, err := v.ParseTarget(name)
	if malformed, ok := errors.AsType[fault.TargetError](err); ok {
		return "", InvalidTargetError(malformed.Reason)
	}
	for _, member := range members {
		switch {
		case member == fault.LeaderNode, member == fault.FollowerNode:
		case !slices.Contains(s.Targets(), member):
			available := strings.Join(s.Targets(), ", ")
			return "", InvalidTargetError(fmt.Sprintf("unknown target %q (available: leader, follower, %s)", member, available))
		case fault.IsGroup(name) && s.NodeByID(member) == nil:
			return "", InvalidTargetError("a group has only nodes, and " + member + " is a ZooKeeper server")
		}
	}
	var followers []string
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.State.Follows() && n.State != StateStaleFollower {
			followers = append(followers, n.ID)
		}
	}
	return fault.ResolveRoles(members, s.Leader, followers)
}
