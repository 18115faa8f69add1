package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/pkg/textfmt"
)

// lagGrace is how long a connected follower may be behind before it is listed. Bursts and restarts
// cause shorter lags.
const lagGrace = 5 * time.Second

// startingState describes a member that is starting. The age of its problem includes the time before the start.
const startingState = "starting; out of sync"

// checkReplicas reports each member that is not in sync with the leader. It collects the nodes whose
// only problem is a failed status request in f.unobserved.
func (f *finder) checkReplicas() {
	if f.leader != nil && f.leader.State == adminapi.StateNoQuorum && f.leaderReachesNoFollower() {
		return // addNoQuorum has reported the cause
	}
	reports := f.reportsByNode()
	var unsynced []string
	expectedDown := 0
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		report := reports[id]
		queried := report != nil
		switch {
		case queried && report.ExpectedDown:
			expectedDown++
		case queried && report.Unreachable == adminapi.NodeIncompatible: // checkVersions has reported it
			expectedDown++
		case queried && f.isOnlyUnobserved(*report):
			f.unobserved = append(f.unobserved, *report)
		case queried && f.isNonMember(*report): // not a replica
		default:
			why := f.checkReplica(id, report)
			if why != "" {
				unsynced = append(unsynced, id+" "+why)
			}
		}
	}
	if !f.serves() { // the outage is the reason
		return
	}

	f.explainRedundancy(unsynced, expectedDown)
}

// reportsByNode returns the reports by node ID. It includes the members that the leader reports as missing.
func (f *finder) reportsByNode() map[string]*adminapi.NodeReport {
	leader := f.leader
	reports := map[string]*adminapi.NodeReport{}
	if leader != nil {
		for _, id := range leader.Quorum.Missing {
			reports[id] = nil // stays nil if the caller has not queried the member
		}
	}
	for i, report := range f.Nodes {
		reports[report.Node] = &f.Nodes[i]
	}
	return reports
}

// explainRedundancy adds the states of the unsynced members to the reason. If the leader lacks replicas
// that no problem of a node accounts for, it also adds a problem for the cluster.
func (f *finder) explainRedundancy(unsynced []string, expectedDown int) {
	reason := strings.Join(unsynced, "; ")
	if f.leader == nil {
		f.addReason(reason)
		return
	}
	q := f.leader.Quorum
	unexpectedlyMissing := q.Replicas - q.InSync - expectedDown
	if unexpectedlyMissing > 0 {
		reason = fmt.Sprintf("%d of %d replicas are in sync", q.InSync, q.Replicas) + prefixed(": ", reason)
		if len(unsynced) == 0 && !f.anyHiddenDiskFault() {
			p := Problem{
				Kind:     RedundancyLost,
				Object:   OnCluster,
				Degrades: true,
				Remedy:   "Start the remaining nodes.",
				Command:  command("member list"),
			}
			state := fmt.Sprintf("only %d of %d replicas in sync", q.InSync, q.Replicas)
			f.add(p, f.age(RedundancyLost, wholeCluster), state, f.describeMargin())
		}
	}
	f.addReason(reason)
}

// hasHiddenDiskFault reports whether a node has a disk fault that its log positions do not show. The leader
// does not count such a follower as in sync.
func hasHiddenDiskFault(n adminapi.NodeReport) bool {
	return hasLostData(n) || diskFaultOf(n) == adminapi.DiskUnwritable
}

// anyHiddenDiskFault reports whether such a fault explains a missing replica. f.leader must not be nil.
func (f *finder) anyHiddenDiskFault() bool {
	knownToLeader := slices.ContainsFunc(f.leader.Followers, func(link adminapi.Follower) bool {
		return link.State == adminapi.StateDataLost || link.State == adminapi.StateUnwritable
	})
	return knownToLeader || slices.ContainsFunc(f.Nodes, hasHiddenDiskFault)
}

// lostDataOnQuorum reports whether the nodes that still have their data are too few for a quorum.
func (f *finder) lostDataOnQuorum(leader *adminapi.Status) bool {
	intact := leader.Quorum.Replicas
	for _, n := range f.Nodes {
		if hasLostData(n) {
			intact--
		}
	}
	return intact < leader.Quorum.Size
}

// checkReplica reports a member that is not in sync, and returns its state as a phrase such as "is
// down". It returns "" for a member that is in sync. The report n is nil if the caller did not query
// the member.
func (f *finder) checkReplica(id string, n *adminapi.NodeReport) (why string) {
	link := f.leaderViewOf(id)
	if n != nil && hasHiddenDiskFault(*n) { // checkDisk reports it
		return ""
	}
	if n == nil && link.State == adminapi.StateUnwritable {
		f.addUnwritable(adminapi.NodeReport{Node: id})
		return ""
	}
	if n == nil && link.State == adminapi.StateDataLost {
		f.addDataLost(adminapi.NodeReport{Node: id})
		return ""
	}
	why = f.describeReplica(n, link)
	if why == "" {
		return ""
	}

	return f.addUnsyncedReplica(id, n, link, why)
}

// addUnsyncedReplica adds the problem that best describes a member that is not in sync. The link is the
// leader's view of the member. n is nil if the caller has not queried the member. why describes the
// member's state. The result is why, or a more specific phrase if the member is known to be connected.
func (f *finder) addUnsyncedReplica(id string, n *adminapi.NodeReport, link adminapi.Follower, why string) string {
	p := Problem{
		Kind:     RedundancyLost,
		Object:   OnNode,
		Name:     id,
		Degrades: true,
		Command:  logsCommand(id),
		AtLeast:  !link.Connected && link.LagBytes == nil, // a leader can date only the failure of a member that has connected to it
	}
	age := f.age(RedundancyLost, id)
	knownConnected := n != nil && f.isConnected(*n)
	isAbsent := (n != nil && n.Status == nil) || (n == nil && !link.Connected)
	switch {
	case publishedProblem(n) != "":
		p.Remedy = "Correct the problem on the host of " + id + ", and check that the node is running."
		p.Command = command("member list")
		f.add(p, unknownAge, "not responding", "; its last report in ZooKeeper: "+n.UnhealthyReason)
	case knownConnected && link.Connected && link.State != adminapi.StateInSync:
		f.addLag(p, age, link)
		return "is " + link.DisplayState()
	case knownConnected: // ZooKeeper does not list the node
		p.Kind = ZooKeeperLost
		p.Remedy = "Check the connection from " + id + " to ZooKeeper."
		f.add(p, unknownAge, "disconnected from ZooKeeper", "; it cannot vote")
		return "has no ZooKeeper session"
	case isAbsent:
		f.addAbsentReplica(p, age, n)
	case n != nil && n.Status.State == adminapi.StateStalled:
		p.Remedy = "Wait until " + id + " rejoins. If it does not, check its CPU and its disk, and restart it."
		f.add(p, age, "stuck after it resigned as leader", f.describeMargin())
	case link.Connected:
		f.addLag(p, age, link)
	default: // the member is neither absent nor connected, so it has a status
		f.addUnlinkedReplica(p, age, n.Status, why)
	}
	return why
}

// leaderViewOf returns the leader's status of a follower, or the zero value if there is none.
func (f *finder) leaderViewOf(id string) adminapi.Follower {
	if f.leader == nil {
		return adminapi.Follower{}
	}
	for _, follower := range f.leader.Followers {
		if follower.Node == id {
			return follower
		}
	}
	return adminapi.Follower{}
}

// addAbsentReplica completes and adds the problem of a member that has no status. The report n may
// be nil.
func (f *finder) addAbsentReplica(p Problem, age time.Duration, n *adminapi.NodeReport) {
	id := p.Name
	state := "disconnected from the leader"
	if n != nil && !n.Unreachable.IsRejection() {
		state = stateOf(*n)
	}
	seen := f.LastSeen[id]
	if seen.IsZero() && f.leader == nil && f.wasLastLeader(id) { // another node may have failed during the outage
		withoutLeader, _ := f.outageAge()
		age = max(age, withoutLeader)
	}
	// A new leader does not know how long the node was down before the election, but the caller may.
	p.AtLeast = p.AtLeast && seen.IsZero()
	if !seen.IsZero() && f.Now.Sub(seen) >= time.Second {
		age = max(age, f.Now.Sub(seen))
	}
	if stoppedFor := f.observedAge(RedundancyLost, id); stoppedFor != unknownAge {
		age = stoppedFor
		p.AtLeast = false
	}

	if n != nil && isStarting(*n) {
		f.addStartingReplica(p, age, n)
		return
	}

	p.Remedy = "Start or reconnect " + id + "."
	mayHaveExited := n == nil || n.Unreachable == adminapi.NodeNoSession || n.Unreachable == adminapi.NodePortClosed
	if mayHaveExited {
		p.Remedy += " If it has exited, its log on its host has the reason."
	}
	if f.isMajorityDown() {
		p.Remedy += " " + f.adviseOnLostMajority()
	} else {
		p.Remedy += " If its host is lost, replace the member."
	}
	p.Command = command("member list")
	detail := f.describeMargin()
	if n != nil && n.Unreachable == adminapi.NodeDown && n.Error != "" {
		p.Remedy = "Correct the error, and start " + id + " again."
		detail = ": " + n.Error + detail
	}
	f.add(p, age, state, detail)
}

// addUnlinkedReplica completes and adds the problem of a member that has the status s, but no
// connection to the leader. why is the result of describeReplica.
func (f *finder) addUnlinkedReplica(p Problem, age time.Duration, s *adminapi.Status, why string) {
	id := p.Name
	linkIsDown := s.Link != nil && !s.Link.Connected
	seeksLeader := s.Role == adminapi.RoleElecting && s.ZooKeeper.Connected
	detail := f.describeMargin()
	switch {
	case s.Role == adminapi.RoleStarting:
		p.Remedy = "Wait until " + id + " is in sync. If it does not join, find the reason in its logs."
		f.add(p, age, startingState, detail)
	case cannotLookUpLeader(s):
		p.Remedy = "Reconnect " + id + " to ZooKeeper, where it looks up the leader's address."
		f.add(p, age, "not replicating", detail)
	case linkIsDown || seeksLeader:
		p.Remedy = "Check that " + id + " can reach the leader at " + f.leader.Addresses[listener.Repl] + "."
		if s.Link == nil && !f.leader.ZooKeeper.Connected {
			p.Remedy = "Reconnect " + f.leader.Node + " to ZooKeeper, where " + id + " looks up the leader's address."
		}
		if s.ZooKeeper.Connected { // otherwise the reason is the lost session, which is a separate problem
			detail += prefixed("; ", s.Reason)
		}
		f.add(p, age, "disconnected from leader "+f.leader.Node, detail)
	default:
		p.Remedy = "Find the reason in the logs of " + id + "."
		f.add(p, age, "not replicating", detail+"; it "+why)
	}
}

// describeReplica explains why a member is not in sync, or returns "". The link is the leader's view
// of the member. Without a leader, it reports only unreachable members. n is nil if the caller has not
// queried the member.
func (f *finder) describeReplica(n *adminapi.NodeReport, link adminapi.Follower) string {
	switch {
	case n == nil && link.Connected:
		return "is " + link.DisplayState()
	case n == nil:
		return "is disconnected from the leader"
	}
	s := n.Status
	leader := f.leader
	switch {
	case s == nil:
		return describeUnreachable(*n)
	case leader == nil, s == leader:
		return ""
	case s.Halt != nil:
		return s.Halt.String()
	case s.Role == adminapi.RoleLeader:
		return fmt.Sprintf("is a stale leader of epoch %d", s.Epoch)
	case s.Role != adminapi.RoleFollower && s.DiskFault != "": // checkDisk gives the reason
		return "is " + s.Role
	case s.Role != adminapi.RoleFollower:
		return fmt.Sprintf("is %s: %s", s.Role, cmp.Or(s.Reason, s.State))
	case s.Leader != leader.Node || s.Epoch != leader.Epoch:
		return fmt.Sprintf("follows %s in epoch %d instead of %s in epoch %d",
			cmp.Or(s.Leader, "no leader"), s.Epoch, leader.Node, leader.Epoch)
	case s.State == adminapi.StateCatchingUp && link.CatchUp != nil: // only the leader knows whether the lag shrinks
		return "is " + link.DisplayState()
	case s.State != adminapi.StateInSync:
		return "is " + cmp.Or(s.State, "connecting to the leader")
	case link.Node != "" && link.State != adminapi.StateInSync:
		return fmt.Sprintf("is %s according to leader %s", link.DisplayState(), leader.Node)
	}
	return ""
}

// describeUnreachable describes a node without a status, as a phrase such as "is down".
func describeUnreachable(n adminapi.NodeReport) string {
	return "is " + stateOf(n) + prefixed(": ", cmp.Or(activityOf(&n), publishedProblem(&n), n.Error))
}

// stateOf returns the state of a node without a status, such as "down".
func stateOf(n adminapi.NodeReport) string {
	if n.Unreachable.IsRequestFailure() {
		return string(adminapi.NodeUnreachable)
	}
	return string(n.Unreachable)
}

// publishedProblem returns the problem that a node without a status has published in ZooKeeper. It
// omits a disk fault, which checkDisk reports.
func publishedProblem(n *adminapi.NodeReport) string {
	if n == nil || n.Status != nil || n.DiskFault != "" {
		return ""
	}
	return n.UnhealthyReason
}

// addLag completes and adds the problem of a connected follower that is not in sync or does not vote yet. A lag that
// is younger than lagGrace degrades the cluster, but is not listed. A lag that the leader's disk causes is not added.
func (f *finder) addLag(p Problem, age time.Duration, link adminapi.Follower) {
	leaderDiskStopsLog := f.leader != nil && f.leader.DiskFault != "" && !f.leader.Quorum.OK
	if leaderDiskStopsLog {
		return
	}
	p.recent = age < lagGrace
	p.Kind = FollowerLagging
	if !link.Voter && link.State == adminapi.StateInSync {
		p.Remedy = "Correct the other problems. The leader needs a quorum and ZooKeeper to make " + p.Name + " a voter."
		p.Command = command("member list")
		f.add(p, age, "waiting to become a voter", "; it is a learner, and is in sync"+f.describeMargin())
		return
	}
	p.Remedy = "Check the disk of " + p.Name + " and its network link to the leader."
	detail := ": its position is unknown"
	if link.LagBytes != nil {
		detail = ": " + formatBytes(*link.LagBytes) + " behind"
	}
	catchUp := link.CatchUp
	switch {
	case catchUp != nil && catchUp.Stalled:
		cause, remedy := diagnoseCatchUp(link)
		detail += " and cannot catch up: " + cause
		p.Remedy = remedy
	case catchUp != nil && catchUp.ETASecs > 0: // without an estimate, the lag may be growing
		left := time.Duration(catchUp.ETASecs+1) * time.Second // round up to the next second
		detail = ": catching up, about " + textfmt.CoarseDuration(left) + " left"
		p.Remedy = "Wait until " + p.Name + " is in sync. Do not restart another node until then."
		p.Command = command("status --watch")
	}
	f.add(p, age, "lagging", detail+f.describeMargin())
}

// diagnoseCatchUp returns the probable cause and the remedy for a follower that cannot catch up. It
// compares the data that waits for the follower's fsync with the data that has not been written.
func diagnoseCatchUp(link adminapi.Follower) (cause, remedy string) {
	catchUp := link.CatchUp
	id := link.Node
	if catchUp.Rate < 1 { // bytes per second
		return "it accepts no data", "Check the network from the leader to " + id + ". " +
			"Also check whether its disk is full or stalled, and whether its process is running."
	}
	rates := fmt.Sprintf("it copies %s/s while the log grows by %s/s",
		formatBytes(uint64(catchUp.Rate)), formatBytes(uint64(catchUp.Growth)))
	unflushed := link.Received - link.Flushed
	unwritten := link.Next - min(link.Next, link.Received)
	diskIsBottleneck := link.Flushed > 0 && unflushed > unwritten
	if diskIsBottleneck {
		return rates + " (slow disk)", "Give " + id + " a faster disk, or reduce the producers' load."
	}
	remedy = "Check the bandwidth from the leader to " + id + " and the disk of " + id + ", or reduce the producers' load."
	return rates + " (slow link or disk)", remedy
}

// describeMargin states how many more failures the quorum tolerates, as a clause with a leading
// separator. It returns "" if there is no quorum, or if all replicas are in sync.
func (f *finder) describeMargin() string {
	leader := f.leader
	switch {
	case leader == nil || !leader.Quorum.OK || leader.Quorum.InSync >= leader.Quorum.Replicas:
		return ""
	case leader.Quorum.InSync <= leader.Quorum.Size:
		return "; one more failure loses quorum"
	}
	return "; the quorum tolerates " + textfmt.Count(leader.Quorum.InSync-leader.Quorum.Size, "more failure")
}
