package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/repl/quorum"
)

const (
	// The leader changes too often if it changes electionsMin times within electionWindow. Changes
	// that an operator requested do not count; see [ElectionLog].
	electionsMin   = 3
	electionWindow = 5 * time.Minute
)

// checkCluster applies all rules, in the order in which Health.Reason lists their results.
func (f *finder) checkCluster() {
	f.unavailable = f.findAvailability()
	if f.ExpiredCA != nil {
		f.addExpiredCA()
		return
	}
	if f.nodesAreUnknown() {
		f.addUnknownNodes()
		return
	}
	f.checkSecondCluster()
	f.checkVersions()
	if f.mayHaveIncompatibleQuorum() {
		return
	}

	f.checkAvailability()
	f.checkClientPartition()
	f.checkReplicas()
	f.checkAccess()
	f.checkMissingStatuses()
	f.checkPaths()
	if !f.ZooKeeperExpectedDown {
		f.checkZooKeeper()
		f.checkZooKeeperServers()
	}
	f.explainPartitions()
	f.adviseOnLostHosts()
	f.checkCrashes()
	f.checkLinkBreaks()
	f.checkElections()
	f.checkPasswordRotation()
	for _, n := range f.Nodes {
		if !n.ExpectedDown {
			f.checkNode(n)
		}
	}
	f.checkClocks()
	if f.leader != nil {
		f.checkWorkload(f.leader)
	}
	for s := range f.statuses {
		f.checkQuarantine(s) // last, because its remedy depends on the condition
	}
}

// addUnknownNodes reports that the nodes cannot be found because ZooKeeper is unreachable.
func (f *finder) addUnknownNodes() {
	p := Problem{
		Kind:     ZooKeeperLost,
		Severity: Critical,
		Object:   OnZooKeeper,
		Degrades: true,
		Command:  command("status"),
		reason:   "ZooKeeper is unreachable",
		Remedy: "Restore ZooKeeper, or correct its address. " +
			"To reach the nodes without it, use --endpoints HOST:PORT instead of --zk, or --config FILE on a node's host.",
	}
	detail := "; the node addresses are unknown, but the cluster may still serve clients" + prefixed("; ", f.ZooKeeperError)
	f.add(p, unknownAge, "unreachable", detail)
}

// checkAvailability reports why no client is served. For a leader that serves, it reports what delays the
// sends or prevents the next election.
func (f *finder) checkAvailability() {
	leader := f.leader
	switch {
	case f.witness != nil: // only a follower shows that there is a leader
		f.checkUnobservedLeader()
	case f.unavailable == Undetermined: // checkAccess or checkMissingStatuses reports the cause
	case leader != nil && cannotApply(leader): // checkNode reports the cause
	case leader == nil, leader.State == adminapi.StatePromoting:
		f.addNoLeader()
	case leader.State == adminapi.StateStalled:
		f.addStall(leader)
	case f.unavailable == Inquorate:
		f.addNoQuorum(leader)
	case f.Outage.Forcible && !hasLostZooKeeper(leader): // too few voters remain, even with the leader
		f.addOutage(Problem{Kind: QuorumLost}, unknownAge, "recovery required", f.Outage.Cause)
	default:
		f.checkSendWait(leader)
	}
}

// addNoQuorum reports a leader that has lost its quorum, or that has suspended its service.
func (f *finder) addNoQuorum(leader *adminapi.Status) {
	q := leader.Quorum
	cause := fmt.Sprintf("%d of %d replicas in sync, %d required", q.InSync, q.Replicas, q.Size)
	if q.OK { // the leader has suspended its service for another reason
		cause = cmp.Or(leader.Reason, leader.State)
	}
	effect := "; sends are blocked"
	if f.silentQuorum() != nil { // another leader may confirm sends
		effect = ""
	}
	p := Problem{
		Kind:   QuorumLost,
		Remedy: "Start or reconnect " + cmp.Or(strings.Join(f.withoutStartingNodes(q.Missing), " or "), "the followers") + ".",
		reason: fmt.Sprintf("leader %s has no quorum (%s)%s", leader.Node, cause, effect),
	}
	f.setNoQuorumRemedy(&p, leader)

	withoutQuorum := time.Duration(leader.Counters.NoQuorumMS) * time.Millisecond
	// A follower may have been without a leader while the quorum still existed, so its symptom does not count.
	age := max(withoutQuorum, symptomAge(leader, NoLeader, wholeCluster), f.observedAge(NoLeader, wholeCluster))
	f.addOutage(p, age, "no quorum", cause+effect)
}

// setNoQuorumRemedy replaces the remedy in p if ZooKeeper, a disk, the network or lost data explains the lost quorum.
func (f *finder) setNoQuorumRemedy(p *Problem, leader *adminapi.Status) {
	const networkFaults = " for a firewall, packet loss or a wrong MTU."
	unreached, absent := f.splitMissingFollowers()
	var needZooKeeper []string
	for s := range f.members {
		if slices.Contains(absent, s.Node) && cannotLookUpLeader(s) {
			needZooKeeper = append(needZooKeeper, s.Node)
		}
	}
	switch {
	case len(needZooKeeper) > 0:
		p.Remedy = "Restore the connection from " + joinList(needZooKeeper) + " to ZooKeeper, which has the leader's address."
	case f.leaderReachesNoFollower() && leader.DiskFault != "":
		p.Remedy = "Correct the fault of the disk of " + leader.Node + "."
		p.Command = logsCommand(leader.Node)
	case f.leaderReachesNoFollower():
		p.Remedy = "Check the network of " + leader.Node + networkFaults + " Its followers are running, but do not receive its log."
		p.Command = logsCommand(leader.Node)
	case len(unreached) > 0 && len(absent) > 0:
		p.Remedy = "Start or reconnect " + strings.Join(absent, " or ") +
			", or check the network between " + leader.Node + " and " + joinList(unreached) + networkFaults
	}
	if f.lostDataOnQuorum(leader) {
		p.Remedy = "Too many nodes lack their data. Check that their data volumes are mounted. " +
			"If the data is lost, create a backup, and then recover from the quorum loss."
		p.Command = command("help disaster-recovery")
	}
}

// addNoLeader reports that no node leads yet, as a lost quorum if too few nodes can vote.
func (f *finder) addNoLeader() {
	p := Problem{Kind: NoLeader, Remedy: "Check that the nodes can reach each other and ZooKeeper."}

	voters := f.classifyVoters()
	if voters.responding != nil {
		p.Command = logsCommand(voters.responding.Node)
	}

	// Select the most specific cause.
	replicas := f.replicas()
	required := quorum.Size(replicas)
	p.reason = f.explainNoLeader()
	cause := p.reason
	switch {
	case voters.absent() > f.toleratedFailures() && len(voters.starting) > 0: // f.Outage has the remedy
		p.Command = command("status --watch")
		cause = fmt.Sprintf("%d of %d nodes can vote, %d required", voters.reachable-voters.disconnected, replicas, required)
	case voters.absent() > f.toleratedFailures():
		p.Command = ""
		p.Remedy = "Start or reconnect " + cmp.Or(strings.Join(voters.down, " or "), "the nodes") + "."
		cause = fmt.Sprintf("%d of %d nodes reachable, %d required", voters.reachable, replicas, required)
	case f.Outage.Cause != "":
		cause = f.Outage.Cause
	case f.unavailable == Inquorate:
		cause = fmt.Sprintf("%d of %d nodes can vote, %d required", voters.reachable-voters.disconnected, replicas, required)
	case f.unavailable == Leaderless && voters.allDisconnected():
		p.Remedy = "Restore ZooKeeper."
		cause = "an election requires ZooKeeper"
	}

	state := "no leader"
	if f.unavailable == Inquorate {
		p.Kind = QuorumLost
		state = "no quorum"
	}
	age, atLeast := f.outageAge()
	p.AtLeast = atLeast
	f.addOutage(p, age, state, cause)
}

// voterStates describes which nodes can take part in an election.
type voterStates struct {
	down         []string             // sorted IDs of the nodes that are down
	starting     []string             // sorted IDs of the nodes that are opening their stores
	reachable    int                  // number of the other running nodes, without the known non-members
	disconnected int                  // number of reachable nodes that have started but have no ZooKeeper connection
	responding   *adminapi.NodeReport // last member that has a status, or nil
}

// absent returns the number of nodes that are down or starting.
func (v voterStates) absent() int { return len(v.down) + len(v.starting) }

// allDisconnected reports whether some nodes run, and none of them has a ZooKeeper connection.
func (v voterStates) allDisconnected() bool { return v.reachable > 0 && v.disconnected == v.reachable }

// classifyVoters classifies the nodes by whether they can vote.
func (f *finder) classifyVoters() voterStates {
	var voters voterStates
	for i, n := range f.Nodes {
		s := n.Status
		switch {
		case s == nil && n.Unreachable.IsRejection(): // a rejection shows that the node is running
			voters.reachable++
		case isStarting(n):
			voters.starting = append(voters.starting, n.Node)
		case s == nil || n.ExpectedDown:
			voters.down = append(voters.down, n.Node)
		case !f.isNonMember(n):
			voters.reachable++
			voters.responding = &f.Nodes[i]
			if !s.ZooKeeper.Connected && s.Role != adminapi.RoleStarting {
				voters.disconnected++
			}
		}
	}
	slices.Sort(voters.down)
	slices.Sort(voters.starting)
	return voters
}

// explainNoLeader explains why there is no leader, and lists the unreachable nodes. If f.Outage has
// the explanation, it returns only the list.
func (f *finder) explainNoLeader() string {
	if f.leader != nil {
		if f.leader.Quorum.OK && f.leader.ApplyLagMS > 0 {
			return f.leader.Node + " was elected and is applying the log"
		}
		return f.leader.Node + " was elected and is waiting for a quorum of followers"
	}
	var clauses []string
	if f.Outage.Cause == "" {
		clauses = append(clauses, f.reportedNoLeaderReason())
	}
	for _, n := range f.Nodes {
		if n.Status == nil && !n.ExpectedDown {
			clauses = append(clauses, n.Node+" "+describeUnreachable(n))
		}
	}
	return strings.Join(clauses, "; ")
}

// reportedNoLeaderReason returns the last reason that a member gives for having no leader, or a general
// one. It skips the members whose fault is listed as a separate problem.
func (f *finder) reportedNoLeaderReason() string {
	why := "no reachable node is the leader"
	for s := range f.members {
		if s.Reason != "" && !hasOwnProblem(s) {
			why = s.Reason
		}
	}
	return why
}

// hasOwnProblem reports whether a node has a fault that can keep it from following a leader that serves.
func hasOwnProblem(s *adminapi.Status) bool {
	return s.Halt != nil || s.DiskFault != "" || hasLostZooKeeper(s) || s.ZooKeeper.JoinError != ""
}

// addOutage adds a critical problem of the cluster. If f.Outage has a remedy, it replaces p.Remedy.
func (f *finder) addOutage(p Problem, age time.Duration, state, cause string) {
	p.Severity = Critical
	p.Object = OnCluster
	p.Degrades = true
	p.Command = cmp.Or(p.Command, command("member list"))
	if remedy := f.Outage.Remedy; remedy != "" {
		p.Remedy = strings.ToUpper(remedy[:1]) + remedy[1:] + "."
	}
	silent := f.silentQuorum()
	if silent != nil {
		uncertainty := joinList(silent) + " do not respond, and can serve clients only behind a network partition"
		f.addReason(uncertainty)
		state += " reachable"
		cause += "; " + uncertainty
		p.Remedy += " After a network partition, " + joinList(silent) + " may still serve clients, so check them before a restart."
	}
	if f.Outage.Forcible {
		p.Command = command("cluster recover --dry-run")
	}
	f.add(p, age, state, ": "+cause)
	f.addReason(f.Outage.String())
}

// silentQuorum returns the members that neither respond nor replicate with a node that responds, if they form a
// quorum. Otherwise it returns nil. The caller cannot tell whether their hosts are lost or partitioned from it.
//
// A closed port shows that a node is down, unless no node that responds reaches ZooKeeper. A firewall may then reject
// all connections.
func (f *finder) silentQuorum() (ids []string) {
	reachesZooKeeper := false
	for s := range f.statuses {
		reachesZooKeeper = reachesZooKeeper || !hasLostZooKeeper(s)
	}
	for _, n := range f.Nodes {
		failure := n.Unreachable
		if failure == adminapi.NodeNoSession {
			failure = n.RequestFailure
		}
		mayBeRejected := failure == adminapi.NodePortClosed && !reachesZooKeeper
		isSilent := failure == adminapi.NodeSlow || failure == adminapi.NodeUnreachable || mayBeRejected
		if isSilent && mayBeRunning(n) && !f.isConnected(n) {
			ids = append(ids, n.Node)
		}
	}
	if f.serves() || len(ids) < quorum.Size(f.replicas()) {
		return nil
	}
	return ids
}

// hasLostZooKeeper reports whether a node should have a ZooKeeper connection, but has none.
func hasLostZooKeeper(s *adminapi.Status) bool {
	return !s.ZooKeeper.Connected && s.Role != adminapi.RoleStopping && s.Role != adminapi.RoleStarting
}

// cannotLookUpLeader reports whether a node follows no leader, and has no ZooKeeper connection to find one.
func cannotLookUpLeader(s *adminapi.Status) bool {
	seeksLeader := s.Role == adminapi.RoleStarting || s.Role == adminapi.RoleElecting
	return seeksLeader && s.Link == nil && !s.ZooKeeper.Connected
}

// checkZooKeeper reports an outage if no node is connected to ZooKeeper. Otherwise it reports each node
// that has lost its connection, and also this host if it cannot reach ZooKeeper.
func (f *finder) checkZooKeeper() {
	var lost []*adminapi.Status
	anyConnected := false
	for s := range f.statuses {
		anyConnected = anyConnected || s.ZooKeeper.Connected
		if hasLostZooKeeper(s) {
			lost = append(lost, s)
		}
	}
	connectionsUnknown := !anyConnected && len(lost) == 0
	if connectionsUnknown && f.unavailable == Undetermined {
		return // checkAccess reports the cause
	}

	p := Problem{Kind: ZooKeeperLost, Object: OnZooKeeper, Degrades: true, Command: command("status --watch")}
	othersMayBeConnected := !f.local && f.countVotersWithoutSession() <= f.toleratedFailures()
	suggestsOutage := f.ZooKeeperUnreachable || (len(lost) > 0 && !othersMayBeConnected)
	if suggestsOutage && !anyConnected {
		f.addZooKeeperOutage(p, lost)
		return
	}
	if f.ZooKeeperUnreachable {
		p.Remedy = "Check the ZooKeeper address and this host's connection to it."
		p.reason = "ZooKeeper is unreachable from this host; failover is unavailable if the nodes lose it too"
		detail := "; the nodes are still connected to it" + prefixed("; ", f.ZooKeeperError)
		f.add(p, unknownAge, "unreachable from this host", detail)
	}
	preventsFailover := len(lost) > 0 && f.serves() && f.countVotersWithoutSession() > f.toleratedFailures()
	if preventsFailover {
		f.addReason("failover is unavailable")
	}
	for _, s := range lost {
		f.addLostSession(s, preventsFailover)
	}
}

// addZooKeeperOutage completes and adds the problem that no node is connected to ZooKeeper. lost
// holds the nodes that report a lost connection, and may be empty.
func (f *finder) addZooKeeperOutage(p Problem, lost []*adminapi.Status) {
	var servers string
	if len(lost) > 0 {
		last := lost[len(lost)-1]
		servers = " at " + strings.Join(last.ZooKeeper.Servers, ",")
		p.Command = logsCommand(last.Node)
	}
	p.Severity = Critical
	p.Remedy = "Start or reconnect ZooKeeper" + servers + "."
	p.reason = "ZooKeeper is unreachable"
	var effect string
	if f.silentQuorum() == nil { // a silent quorum may reach ZooKeeper
		p.reason += "; failover is unavailable"
		effect = "; failover unavailable"
	}

	// Prefer the error and the remedy of the first node that ZooKeeper has rejected.
	why := f.ZooKeeperError
	for _, s := range lost {
		why = cmp.Or(s.ZooKeeper.Error, why)
		if remedy := zooKeeperRejectionRemedy(s); remedy != "" {
			p.Remedy = remedy
			break
		}
	}
	leaderMayExist := f.leader != nil || slices.ContainsFunc(f.Nodes, mayBeRunning)
	if leaderMayExist {
		p.Remedy += " Do not restart any node until then."
	}
	f.add(p, f.zooKeeperOutageAge(lost), "unreachable", effect+prefixed("; ", why))
}

// zooKeeperOutageAge returns the time since the last of the nodes lost its connection, or unknownAge.
// It prefers the nodes that have had a session, because only they know when the outage began.
func (f *finder) zooKeeperOutageAge(lost []*adminapi.Status) time.Duration {
	if observed := f.observedAge(ZooKeeperLost, wholeCluster); observed != unknownAge {
		return observed
	}
	var ages []time.Duration
	longest := unknownAge
	for _, s := range lost {
		lostFor := f.age(ZooKeeperLost, s.Node)
		longest = max(longest, lostFor)
		if lostFor != unknownAge && hasHadSession(s.ZooKeeper) {
			ages = append(ages, lostFor)
		}
	}
	if len(ages) == 0 { // all nodes started during the outage
		return longest
	}
	return slices.Min(ages)
}

// hasHadSession reports whether a node has connected to ZooKeeper since it started.
func hasHadSession(z adminapi.ZooKeeper) bool {
	hasSession := z.SessionID != "" && z.SessionID != "0"
	return hasSession || z.Expiries > 0
}

// countVotersWithoutSession returns the number of members that have lost ZooKeeper, or are known to be down.
func (f *finder) countVotersWithoutSession() int {
	count := f.classifyVoters().disconnected
	for _, n := range f.Nodes {
		if n.Status == nil && !n.Unreachable.IsRequestFailure() {
			count++
		}
	}
	return count
}

// cannotVote is the effect of a lost session in Problem.Cause.
const cannotVote = "; it cannot vote"

// addLostSession reports a node that has lost ZooKeeper while other nodes may be connected. The problem is
// critical if preventsFailover is true.
func (f *finder) addLostSession(s *adminapi.Status, preventsFailover bool) {
	effect := cannotVote
	reason := s.Node + " cannot vote: no ZooKeeper session"
	if s == f.leader && f.serves() {
		effect = "; it serves clients but cannot transfer leadership"
		reason = "leader " + s.Node + " has no ZooKeeper session" + effect
	}
	remedy := "Check the connection from " + s.Node + " to " + strings.Join(s.ZooKeeper.Servers, ",") + "."
	remedy = cmp.Or(zooKeeperRejectionRemedy(s), remedy)
	p := Problem{Kind: ZooKeeperLost, Degrades: true, Remedy: remedy, reason: reason}
	if preventsFailover {
		p.Severity = Critical
		p.Remedy += " Do not restart any node until the connection works."
		effect += "; failover unavailable"
	}
	f.addNode(p, s.Node, "disconnected from ZooKeeper", effect+prefixed("; ", s.ZooKeeper.Error))
}

// ZooKeeperAuthRemedy is the remedy for an ensemble that enforces another form of authentication.
const ZooKeeperAuthRemedy = "Set --zk-password-file or --zk-tls if the ensemble expects them. Otherwise remove " +
	"sessionRequireClientSASLAuth and enforce.auth.enabled from zoo.cfg, or use another ensemble."

// zooKeeperRejectionRemedy returns the remedy for a node that reaches ZooKeeper but cannot authenticate,
// or "" for any other node.
func zooKeeperRejectionRemedy(s *adminapi.Status) string {
	switch {
	case s.ZooKeeper.AuthRequired:
		return ZooKeeperAuthRemedy
	case s.ZooKeeper.TLSFailed:
		return "Correct or renew ZooKeeper's certificates, or those in the --zk-tls directory of " + s.Node + "."
	}
	return ""
}

// addNode adds a problem of a node. The default command shows the node's logs. A non-member never
// degrades the cluster.
func (f *finder) addNode(p Problem, node, state, detail string) {
	p.Object = OnNode
	p.Name = node
	p.Command = cmp.Or(p.Command, logsCommand(node))
	isNonMember := slices.ContainsFunc(f.Nodes, func(n adminapi.NodeReport) bool { return n.Node == node && f.isNonMember(n) })
	if isNonMember {
		p.Degrades = false
	}
	f.add(p, f.age(p.Kind, node), state, detail)
}

// checkElections reports repeated leader changes. It merges the elections that the nodes have observed,
// because a restarted node has lost its history. It omits the elections that checkCrashes explains.
func (f *finder) checkElections() {
	ages, reporter := f.recentElections()
	if len(ages) < electionsMin {
		return
	}

	recent := slices.Sorted(maps.Values(ages))
	newest, oldest := recent[0], recent[len(recent)-1]
	p := Problem{
		Kind:    RepeatedElections,
		Object:  OnCluster,
		Command: logsCommand(reporter),
		Remedy:  "Look for crashes, a stalled disk, an overloaded host or packet loss.",
	}
	detail := fmt.Sprintf(": %d leader changes, the last %s ago", len(recent), textfmt.CoarseDuration(newest))
	f.add(p, oldest, "repeated elections", detail)
}

// recentElections returns the ages of the elections within electionWindow by epoch, except those that
// follow a repeated crash. It also returns a node that has observed an election.
func (f *finder) recentElections() (ages map[uint64]time.Duration, reporter string) {
	ages = map[uint64]time.Duration{}
	for s := range f.statuses {
		for _, e := range s.History.Elections {
			ages[e.Epoch] = max(ages[e.Epoch], s.Now.Sub(e.At))
			reporter = s.Node
		}
	}
	maps.DeleteFunc(ages, func(epoch uint64, age time.Duration) bool {
		return age > electionWindow || f.followsRepeatedCrash(epoch)
	})
	return ages, reporter
}

// checkPasswordRotation reports the nodes that have more than one ZooKeeper password.
func (f *finder) checkPasswordRotation() {
	var nodes []string
	for s := range f.statuses {
		auth := s.ZooKeeper.Auth
		hasOldPassword := auth != nil && len(auth.Users) > 1
		if hasOldPassword {
			nodes = append(nodes, s.Node)
		}
	}
	slices.Sort(nodes)
	if len(nodes) > 0 {
		p := Problem{
			Kind:    Configuration,
			Object:  OnZooKeeper,
			Command: command("cluster rotate-zk-password", "DIR") + " --finish",
			Remedy:  "Finish the rotation. DIR is the directory that baton cluster init created.",
		}
		f.add(p, unknownAge, "password rotation in progress", ": the old password is still loaded on "+strings.Join(nodes, ", "))
	}
}

// prefixed returns the text with a prefix, or "" if the text is empty.
func prefixed(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}
