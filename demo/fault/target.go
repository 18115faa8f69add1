package fault

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// targetSeparator joins the nodes of a group, as in n1+n2.
const targetSeparator = "+"

// ErrNoFollower is returned if a target needs more followers than the cluster has.
var ErrNoFollower = errors.New("the cluster has no follower")

// A TargetError says why a target is malformed. It wraps [ErrInvalid].
type TargetError struct{ Reason string }

func (e TargetError) Error() string { return ErrInvalid.Error() + ": " + e.Reason }
func (e TargetError) Unwrap() error { return ErrInvalid }

// ParseTarget returns the members of the target of an action. A target is one word, or a group of words that
// are joined with "+", such as n1+n2. An empty target has no members.
//
// ParseTarget does not check that the members exist. It returns a [TargetError] if the
// action takes no group, or if a member is empty or repeated. Only [FollowerNode] can be repeated.
func (v Verb) ParseTarget(target string) ([]string, error) {
	members := Members(target)
	if IsGroup(target) && !v.TakesGroup() {
		return nil, TargetError{fmt.Sprintf("%s cannot be applied to a group of nodes, such as %q", v.Name, target)}
	}
	seen := map[string]bool{}
	for _, member := range members {
		if member == "" {
			return nil, TargetError{fmt.Sprintf("the group %q has an empty member; write a group as n1+n2, without spaces", target)}
		}
		if seen[member] && member != FollowerNode {
			return nil, TargetError{fmt.Sprintf("the group %q names %q twice", target, member)}
		}
		seen[member] = true
	}
	return members, nil
}

// TakesGroup reports whether the target of the action can be a group of nodes.
func (v Verb) TakesGroup() bool {
	changesFiles := slices.ContainsFunc(StorageVerbs(), func(s Verb) bool { return s.Name == v.Name })
	return v.Scope != ScopeCluster && v.Effect != EffectTransfer && !changesFiles
}

// IsGroup reports whether a target has several members.
func IsGroup(target string) bool { return strings.Contains(target, targetSeparator) }

// Members returns the members of a target that [Verb.ParseTarget] has accepted.
func Members(target string) []string {
	if target == "" {
		return nil
	}
	return strings.Split(target, targetSeparator)
}

// Includes reports whether a node is a member of a target.
func Includes(target, node string) bool { return slices.Contains(Members(target), node) }

// JoinTarget returns the target that has the given members. It sorts them, so that equal groups are equal strings.
func JoinTarget(members []string) string {
	return strings.Join(slices.Sorted(slices.Values(members)), targetSeparator)
}

// ResolveRoles replaces [LeaderNode] and [FollowerNode] in the members of a target, and returns the target.
// Each FollowerNode becomes the first of the followers that is not a member yet. The leader is empty if there
// is none. ResolveRoles fails if a role cannot be filled, or if the leader is also a member by its ID.
func ResolveRoles(members []string, leader string, followers []string) (string, error) {
	target := strings.Join(members, targetSeparator)
	free := slices.DeleteFunc(slices.Clone(followers), func(id string) bool { return slices.Contains(members, id) })
	nodes := slices.Clone(members)
	for i, member := range members {
		switch {
		case member == LeaderNode && leader == "":
			return "", ErrNoLeader
		case member == LeaderNode && slices.Contains(members, leader):
			return "", fmt.Errorf("the group %q names %s twice, because %[2]s is the leader", target, leader)
		case member == LeaderNode:
			nodes[i] = leader
		case member == FollowerNode && len(followers) == 0:
			return "", ErrNoFollower
		case member == FollowerNode && len(free) == 0:
			return "", fmt.Errorf("the cluster has too few followers for the group %q (followers: %s)",
				target, strings.Join(followers, ", "))
		case member == FollowerNode:
			nodes[i] = free[0]
			free = free[1:]
		}
	}
	return JoinTarget(nodes), nil
}
