package health

import (
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/repl/election"
)

// A node that is opening its store cannot vote, so it counts as absent for the availability. It is not down, and it may
// have the newest log. No remedy therefore starts it, replaces it or recovers without it.

// isStarting reports whether a node runs, but has no status yet.
func isStarting(n adminapi.NodeReport) bool {
	return n.Status == nil && n.Unreachable == adminapi.NodeStarting && !n.ExpectedDown
}

// withoutStartingNodes returns the IDs that do not belong to a starting node.
func (f *finder) withoutStartingNodes(ids []string) []string {
	starting := f.classifyVoters().starting
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(starting, id) })
}

// outageWithStartingNodes returns f.Outage, corrected for the starting nodes. The election takes them for down, because
// they have no member znode.
func (f *finder) outageWithStartingNodes() election.Outage {
	outage := f.Outage
	voters := f.classifyVoters()
	needsAbsentNodes := outage.TooFewNodes || outage.Forcible || voters.absent() > f.toleratedFailures()
	if len(voters.starting) == 0 || !needsAbsentNodes {
		return outage
	}
	outage.Forcible = false
	if outage.TooFewNodes {
		outage.Cause = "too few members can vote"
	}
	switch {
	case len(voters.down) > f.toleratedFailures():
		outage.Remedy = "start or reconnect " + strings.Join(voters.down, " or ")
	case len(voters.starting) == 1:
		outage.Remedy = "wait until " + voters.starting[0] + " has started"
	default:
		outage.Remedy = "wait until " + joinList(voters.starting) + " have started"
	}
	return outage
}

// addStartingReplica completes and adds the problem of a member that is opening its store.
func (f *finder) addStartingReplica(p Problem, age time.Duration, n *adminapi.NodeReport) {
	p.Remedy = "Wait until " + p.Name + " is in sync. If it makes no progress, see its log on its host."
	p.Command = command("status --watch")
	f.add(p, age, startingState, prefixed("; ", activityOf(n))+f.describeMargin())
}

// activityOf returns what a starting node is doing, or "" if it has not reported that.
func activityOf(n *adminapi.NodeReport) string {
	if n.Startup == nil {
		return ""
	}
	return n.Startup.Activity()
}
