package adminapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"baton/repl/quorum"
)

// QuorumRiskError is the refusal of an operation after which the cluster would stop serving clients.
type QuorumRiskError string

func (e QuorumRiskError) Error() string { return string(e) }

// Reasons for which a member does not count toward a quorum, as phrases that follow its ID.
const (
	ReasonDown         = "is down"
	ReasonStarting     = "is starting"
	ReasonNoResponse   = "does not respond"
	ReasonDisconnected = "is not connected to the leader"
	ReasonOutOfSync    = "is not in sync"
	ReasonUnwritable   = "cannot create files"
	ReasonStopping     = "is stopping"
	ReasonNoSession    = "cannot reach ZooKeeper"
)

// Membership is a set of nodes of which a majority is required.
type Membership struct {
	Nodes []string
	Size  int // number of members; it exceeds len(Nodes) if some members are unknown
}

// Availability is the input of the rules that protect the quorum from operator commands. Commands,
// the console and the leader apply the same rules, each to its own view of the cluster.
type Availability struct {
	// Memberships[0] holds the current members. During a membership change, further entries hold the
	// previous or the requested members. Each entry needs its own quorum.
	Memberships []Membership
	Leader      string            // "" if there is no leader
	Unavailable map[string]string // why a node does not count toward a quorum, by node ID
	NoSession   []string          // nodes that cannot vote in an election
	Unreachable map[string]string // a node that could not follow a follower, by the ID of that follower

	// SessionsUnknown is true in the view of a leader that cannot reach ZooKeeper. The rules then assume that no
	// node can vote.
	SessionsUnknown bool
}

// AvailabilityOf derives the availability from status responses. For members without a report, it
// relies on the leader's status.
func AvailabilityOf(nodes []NodeReport) Availability {
	a := Availability{Unavailable: map[string]string{}, Unreachable: map[string]string{}}
	members, leader := a.addReports(nodes)
	if leader == nil {
		members.Nodes = slices.AppendSeq(members.Nodes, maps.Keys(a.Unavailable))
	} else {
		a.Leader = leader.Node
		members = membershipFromLeader(leader)
		a.addMissingMembers(leader)
	}
	slices.Sort(members.Nodes)
	members.Nodes = slices.Compact(members.Nodes)
	a.Memberships = []Membership{members}
	return a
}

// addReports records the unavailable, unreachable and sessionless nodes according to their own reports.
// It returns the responding voters, and the leader with the highest epoch or nil.
func (a *Availability) addReports(nodes []NodeReport) (members Membership, leader *Status) {
	for _, n := range nodes {
		s := n.Status
		switch {
		case s == nil && n.Unreachable == NodeDown:
			a.Unavailable[n.Node] = ReasonDown
			continue
		case s == nil && n.Startup != nil:
			a.Unavailable[n.Node] = ReasonStarting
			continue
		case s == nil:
			a.Unavailable[n.Node] = ReasonNoResponse
			continue
		case s.Role == RoleRefused, s.Role == RoleLearner: // such a node does not count toward a quorum
			continue
		case s.Stopping:
			a.Unavailable[n.Node] = ReasonStopping
		case !s.ZooKeeper.Connected:
			a.NoSession = append(a.NoSession, n.Node)
		}
		for _, p := range s.BrokenPaths {
			staysUnreachable := p.To == n.Node && !p.Recent
			if staysUnreachable && s.Role == RoleFollower {
				a.Unreachable[p.To] = p.From
			}
		}
		members.Nodes = append(members.Nodes, n.Node)
		members.Size = max(members.Size, s.Quorum.Replicas)
		if s.Role == RoleLeader && (leader == nil || s.Epoch > leader.Epoch) {
			leader = s
		}
	}
	return members, leader
}

// membershipFromLeader returns the voting members that the leader knows. The list is unsorted and may
// contain duplicates.
func membershipFromLeader(leader *Status) Membership {
	members := Membership{
		Nodes: append([]string{leader.Node}, leader.Quorum.Missing...),
		Size:  leader.Quorum.Replicas,
	}
	for _, f := range leader.Followers {
		if f.Voter {
			members.Nodes = append(members.Nodes, f.Node)
		}
	}
	return members
}

// addMissingMembers marks the members that the leader reports as missing as unavailable. It keeps a reason
// that is already set.
func (a *Availability) addMissingMembers(leader *Status) {
	for _, f := range leader.Followers {
		if f.State == StateUnwritable {
			a.Unavailable[f.Node] = cmp.Or(a.Unavailable[f.Node], ReasonUnwritable)
		}
		if f.Connected && slices.Contains(leader.Quorum.Missing, f.Node) {
			a.Unavailable[f.Node] = cmp.Or(a.Unavailable[f.Node], ReasonOutOfSync)
		}
	}
	for _, id := range leader.Quorum.Missing {
		a.Unavailable[id] = cmp.Or(a.Unavailable[id], ReasonDisconnected)
	}
}

// quorumPurpose is the task for which the members need a quorum.
type quorumPurpose uint8

const (
	forService  quorumPurpose = iota // serving clients under the current leader
	forElection                      // members also need a ZooKeeper session, and must be reachable as the next leader
)

// lacksQuorum reports whether less than a majority is available without the node `except`. If so, it
// also describes the unavailable members.
func (a Availability) lacksQuorum(m Membership, except string, purpose quorumPurpose) (causes string, lacks bool) {
	if purpose == forElection && a.SessionsUnknown {
		return a.Leader + " " + ReasonNoSession + ", and assumes that no node can", true
	}
	var reasons []string
	available := 0
	for _, id := range m.Nodes {
		if id == except {
			continue
		}
		switch {
		case a.Unavailable[id] != "":
			reasons = append(reasons, id+" "+a.Unavailable[id])
		case purpose == forElection && slices.Contains(a.NoSession, id):
			reasons = append(reasons, id+" "+ReasonNoSession)
		case purpose == forElection && a.Unreachable[id] != "":
			reasons = append(reasons, a.Unreachable[id]+" cannot reach "+id)
		default:
			available++
		}
	}
	required := quorum.Size(m.Size)
	counts := fmt.Sprintf("%d of %d members would remain, %d required", available, m.Size, required)
	return cmp.Or(strings.Join(reasons, ", "), counts), available < required
}

// CheckStop returns a [QuorumRiskError] if the cluster cannot serve clients without the node.
// Non-members and the node of a single-node cluster may always stop. Other nodes need a leader,
// because only the leader can order concurrent requests.
func (a Availability) CheckStop(id string) error {
	for _, m := range a.Memberships {
		if m.Size <= 1 || !slices.Contains(m.Nodes, id) {
			continue
		}
		causes, cannotServe := a.lacksQuorum(m, id, forService)
		if cannotServe {
			return QuorumRiskError(fmt.Sprintf("refusing to stop %s: the cluster would lose quorum (%s)", id, causes))
		}
		causes, cannotElect := a.lacksQuorum(m, id, forElection)
		if cannotElect && id == a.Leader {
			return QuorumRiskError(fmt.Sprintf("refusing to stop the leader %s: no quorum could elect a new leader (%s)", id, causes))
		}
		if a.Leader == "" {
			return QuorumRiskError("refusing to stop " + id + ": the cluster has no leader, so the quorum cannot be checked")
		}
	}
	return nil
}

// CheckRollingRestart returns an error unless all members are available, and each of them may stop.
func (a Availability) CheckRollingRestart() error {
	if a.Leader == "" {
		return errors.New("a rolling restart needs a leader, and the cluster has none")
	}
	for _, id := range a.Memberships[0].Nodes {
		if why := a.Unavailable[id]; why != "" {
			return fmt.Errorf("a rolling restart needs all members in sync, but %s %s", id, why)
		}
	}
	for _, id := range a.Memberships[0].Nodes {
		if err := a.CheckStop(id); err != nil {
			return err
		}
	}
	return nil
}

// CheckTransfer returns a [QuorumRiskError] if no new leader could be elected after the leader has
// stepped down.
func (a Availability) CheckTransfer() error {
	for _, m := range a.Memberships {
		causes, cannotElect := a.lacksQuorum(m, "", forElection)
		if cannotElect && m.Size > 1 {
			return QuorumRiskError(fmt.Sprintf("refusing to transfer leadership: no quorum could elect a new leader (%s)", causes))
		}
	}
	return nil
}

// MembersAfter returns the membership that results from a change.
func (a Availability) MembersAfter(join, leave []string) Membership {
	nodes := slices.Concat(a.Memberships[0].Nodes, join)
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	nodes = slices.DeleteFunc(nodes, func(id string) bool { return slices.Contains(leave, id) })
	return Membership{nodes, len(nodes)}
}

// CheckChange returns a [QuorumRiskError] if a change removes a member and the resulting members have
// no quorum. Joining nodes count as available, because the change waits for them. If the quorum is
// already lost, the change is allowed, and waits for a quorum of both memberships.
func (a Availability) CheckChange(join, leave []string) error {
	current := a.Memberships[0]
	removesMember := slices.ContainsFunc(leave, func(id string) bool { return slices.Contains(current.Nodes, id) })
	_, alreadyLost := a.lacksQuorum(current, "", forService)
	after := a.MembersAfter(join, leave)
	if !removesMember || alreadyLost || after.Size <= 0 {
		return nil
	}

	a.Unavailable = maps.Clone(a.Unavailable) // the caller shares the map
	for _, id := range join {
		delete(a.Unavailable, id)
	}
	purpose := forService
	if slices.Contains(leave, a.Leader) {
		purpose = forElection
	}
	causes, losesQuorum := a.lacksQuorum(after, "", purpose)
	if losesQuorum {
		return QuorumRiskError(fmt.Sprintf("refusing to remove %s: the remaining members would have no quorum (%s)",
			strings.Join(leave, ", "), causes))
	}
	return nil
}

// ChangeWarning returns a warning if a change removes an available member and keeps an unavailable one.
// The operator may have named the wrong node. Otherwise it returns "".
func (a Availability) ChangeWarning(leave []string) string {
	var healthy, outages []string
	for _, id := range a.Memberships[0].Nodes {
		leaves := slices.Contains(leave, id)
		why := a.Unavailable[id]
		switch {
		case leaves && why == "":
			healthy = append(healthy, id)
		case !leaves && why != "":
			outages = append(outages, id+" "+why)
		}
	}
	if len(healthy) == 0 || len(outages) == 0 {
		return ""
	}
	return fmt.Sprintf("The change removes a healthy member (%s), and keeps one that is down or not in sync (%s).",
		strings.Join(healthy, ", "), strings.Join(outages, ", "))
}

// ReserveStop asks the leader whether a node may stop. If so, the leader counts that node as
// unavailable in its next checks. Two concurrent commands therefore cannot stop more nodes than the
// quorum tolerates.
func (c *Client) ReserveStop(ctx context.Context, node string) error {
	return c.callJSON(ctx, http.MethodPost, "/v1/stop-reservations", c.withForce(url.Values{"node": {node}}), nil)
}

// withForce adds force=true to the query if c.Force is set, and returns the query.
func (c *Client) withForce(q url.Values) url.Values {
	if c.Force {
		q.Set("force", "true")
	}
	return q
}
