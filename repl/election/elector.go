package election

import (
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"time"

	"baton/repl/quorum"
	"baton/store/record"
)

// Config configures an [Elector] or a [Loop].
type Config struct {
	// ElectionTimeout is how long an elected node may take to publish its address. It is also how
	// long a node waits for the previous node in join order to write to ZooKeeper. Default 1 s.
	ElectionTimeout time.Duration
	// JoinGrace is how long a quorum waits for the remaining members before it
	// recreates the cluster znode or starts the first election. Default 200 ms.
	JoinGrace time.Duration
	// NewID returns a globally unique ID for a cluster or a ballot. The default returns random
	// text.
	NewID func() string
}

func (c Config) withDefaults() Config {
	if c.ElectionTimeout <= 0 {
		c.ElectionTimeout = time.Second
	}
	if c.JoinGrace <= 0 {
		c.JoinGrace = 200 * time.Millisecond
	}
	if c.NewID == nil {
		c.NewID = rand.Text
	}
	return c
}

// Elector decides the next step of one node. It keeps the timers and past observations that
// decisions depend on. It is not safe for concurrent use.
type Elector struct {
	cfg                 Config
	now                 time.Time
	since               map[string]condition
	wake                time.Duration
	suspect             record.Epoch
	suspectReason       string
	decided             decision
	sawMembershipChange bool // a completed or pending membership change was observed

	hasView        bool   // at least one view was observed
	reads          uint64 // identifies the current ZooKeeper connection
	initialBallot  string // ballot in the first view on the current connection
	observedBallot string // ballot whose start was observed on the current connection, or ""
}

// decision is the newest election result that this process has observed. It prevents a second
// decision for the same epoch after a ZooKeeper rollback.
type decision struct {
	epoch  record.Epoch
	leader string
}

type condition struct {
	key     string
	at      time.Time
	touched bool
}

func New(cfg Config) *Elector {
	return &Elector{cfg: cfg.withDefaults(), since: map[string]condition{}}
}

// Decide returns the node's next step. The caller must call it again when the view or the node's
// state changes, and after Decision.Wake.
func (e *Elector) Decide(now time.Time, v View, s Self) Decision {
	e.now, e.wake, e.suspect, e.suspectReason = now, 0, 0, ""
	step := e.nextStep(v, s)
	for name, c := range e.since { // reset the timers that this decision did not use
		if !c.touched {
			delete(e.since, name)
			continue
		}
		c.touched = false
		e.since[name] = c
	}
	return Decision{Step: step, Suspect: e.suspect, SuspectReason: e.suspectReason, Wake: e.wake}
}

func (e *Elector) nextStep(v View, s Self) Step {
	if !v.Connected {
		if v.Exists && s.Leading == 0 && s.LinkDead == v.Cluster.Epoch {
			e.suspect = s.LinkDead
		}
		return wait("ZooKeeper is unreachable")
	}
	e.observeBallot(v)
	e.sawMembershipChange = e.sawMembershipChange || v.Cluster.MembershipVersion > 0 || len(v.Cluster.Target) > 0
	if !v.Exists {
		return e.stepBootstrap(v, s)
	}
	if st, ok := e.checkMembership(v, s); !ok {
		return st
	}
	if c := v.Cluster; c.Phase == PhaseElected && c.Leader != "" && c.Epoch > e.decided.epoch {
		e.decided = decision{c.Epoch, c.Leader}
	}
	switch {
	case s.Leading != 0:
		return e.stepLeader(v, s)
	case v.Cluster.Phase == PhaseSealing:
		return e.stepSealing(v, s)
	default:
		return e.stepElected(v, s)
	}
}

// observeBallot records whether an election started during the current ZooKeeper connection. This
// process may decide only such elections. An earlier election may already have had a winner before
// a ZooKeeper rollback.
func (e *Elector) observeBallot(v View) {
	if v.Reads != e.reads || !e.hasView {
		e.hasView, e.reads, e.initialBallot, e.observedBallot = true, v.Reads, v.Cluster.Ballot, ""
	} else if v.Cluster.Ballot != e.initialBallot {
		e.observedBallot = v.Cluster.Ballot
	}
}

// checkMembership reports whether this node may take part in the cluster. If not, the returned step
// rejects the node, registers it, or restores a membership that ZooKeeper has lost.
func (e *Elector) checkMembership(v View, s Self) (Step, bool) {
	c := v.Cluster
	if s.ClusterID != "" && s.ClusterID != c.ID {
		return refuse("the data directory of %s belongs to cluster %s, but ZooKeeper has cluster %s; check --zk-path and --data-dir",
			s.Node, s.ClusterID, c.ID), false
	}
	inc, known := c.Members[s.Node]
	_, leaves := c.Outgoing.Members[s.Node]
	switch {
	case s.Leading != 0 && max(s.MembershipVersion, c.MembershipVersion) > 0:
		return Step{}, true
	case s.HasNewerMembership(c):
		return e.restoreMembership(v, s), false
	case !known && (c.isTarget(s.Node) || leaves):
		return Step{}, true
	case c.MembershipVersion == 0 && s.Replicas < c.Replicas:
		// After a ZooKeeper wipe, a node with too low a --replicas would form a separate cluster.
		return refuse("%s is configured for %d replicas, but the cluster has %d; restart it with --replicas %d",
			s.Node, s.Replicas, c.Replicas, c.Replicas), false
	}
	if known && (inc == s.Incarnation || c.Epoch != 0) {
		return Step{}, true
	}
	if known { // before the first epoch, a new disk can safely replace the registered disk
		for _, m := range v.Members {
			if m.Node == s.Node && m.Incarnation == inc {
				return refuse("node ID %s is in use by another process; give each node a unique --id", s.Node), false
			}
		}
	} else if len(c.Members) >= c.Replicas {
		return refuse("%s is not a cluster member (members: %s); add it with baton member add %[1]s, or baton member replace MEMBER --with %[1]s",
			s.Node, joinIDs(c.Members)), false
	} else if s.Replicas > c.Replicas {
		return refuse("%s was started with --replicas %d, but the cluster size is %d; restart it with --replicas %[3]d, "+
			"or start the missing members and run: baton member add %[1]s", s.Node, s.Replicas, c.Replicas), false
	}
	w := c.clone()
	w.Members[s.Node] = s.Incarnation
	if c.Restored && countDisks(c.Members) >= quorum.Size(c.Replicas) {
		// ZooKeeper may have lost an earlier registration, so this could be a wiped disk. Register
		// the node as a learner, which the leader promotes after it catches up.
		w.Members[s.Node] = ""
	}
	return Step{Kind: Register, Cluster: w, Reason: s.Node + " registered as a member"}, false
}

// stepLeader returns a leader's next step. Only a higher epoch makes the leader step down.
func (e *Elector) stepLeader(v View, s Self) Step {
	c := v.Cluster
	mine := s.isLeaderOf(c) && c.Replicas == s.leaderMembership().Replicas && c.MembershipVersion == s.MembershipVersion
	switch {
	case mine && c.isJoint():
		return e.leaveJoint(c, s)
	case mine && len(c.Target) > 0 && s.Ready:
		return enterJoint(c, s)
	case mine:
		return wait("leading")
	case c.Epoch > s.Leading:
		return Step{Kind: StepDown, Reason: fmt.Sprintf("ZooKeeper has the newer epoch %d", c.Epoch)}
	}
	w := c.WithMembership(s.leaderMembership())
	w.Epoch, w.Phase, w.Leader, w.Prefer = s.Leading, PhaseElected, s.Node, ""
	return Step{Kind: Elect, Cluster: w,
		Reason: fmt.Sprintf("ZooKeeper was rolled back to epoch %d, but %s is still the leader of epoch %d", c.Epoch, s.Node, s.Leading)}
}

// recreateAsLeader recreates the cluster znode after ZooKeeper was wiped. The leader first waits
// for a quorum of the members, whose seals may reveal a newer epoch. It does not wait for their
// registered disks, which may be lost. If the leader is stale, its write is equivalent to a
// ZooKeeper rollback, because the write changes neither the epoch nor the voters.
func recreateAsLeader(v View, s Self) Step {
	if top := highestSealed(v, s); top > s.Leading {
		return Step{Kind: StepDown, Reason: fmt.Sprintf("epoch %d was sealed", top)}
	}
	c := Cluster{ID: s.ClusterID, Epoch: s.Leading, Phase: PhaseElected, Leader: s.Node, Restored: true}.WithMembership(s.leaderMembership())
	if v.Cluster = c; !c.quorumOfIDs(v.nodes()) {
		return wait("waiting to restore the cluster state in ZooKeeper: %s; start the other members, with empty data directories if their disks are lost",
			v.tooFewNodes().Cause)
	}
	return Step{Kind: CreateCluster, Reason: "ZooKeeper lost its data; the leader restored the cluster state", Cluster: c}
}

// sizeComesFromLog reports whether a recreated cluster znode takes its size from the log instead of
// --replicas. That applies after a membership change, and to a joining learner.
func (s Self) sizeComesFromLog() bool {
	h := s.LoggedMembership
	return h.Version > 0 || len(h.Members) > 0 && h.Members[s.Node] != s.Incarnation && (s.Replicas != h.Replicas || s.Replicas == 1)
}

// stepBootstrap returns the next step when the cluster znode does not exist, because the cluster is
// new or ZooKeeper was wiped.
func (e *Elector) stepBootstrap(v View, s Self) Step {
	if s.Leading != 0 {
		return recreateAsLeader(v, s)
	}
	if s.LinkUp {
		return wait("waiting for the leader to restore the cluster state in ZooKeeper")
	}
	nodes := v.nodes()
	alike := slices.DeleteFunc(slices.Clone(nodes), func(m Member) bool { return m.Replicas != s.Replicas })
	size := s.Replicas
	if s.sizeComesFromLog() {
		alike, size = nodes, s.LoggedMembership.Replicas
	}
	if len(alike) < s.Replicas && !slices.ContainsFunc(nodes, func(m Member) bool { return m.LastEpoch > 0 }) && s.LastEpoch == 0 {
		if st, ok := e.awaitBootstrap(len(alike), s.Replicas, highestSealed(v, s) > 0); !ok {
			return st
		}
	}
	if st, ok := e.awaitMembers("form", alike, size); !ok {
		return st
	}
	for _, m := range nodes {
		if m.Address != "" && !e.heldFor("leader elsewhere", m.Node, 2*e.cfg.ElectionTimeout) {
			return wait("waiting for leader %s to restore the cluster state in ZooKeeper", m.Node)
		}
	}
	// Only a node with the newest log knows the current voters.
	order := make([]Member, 0, len(nodes))
	var top record.Epoch
	for _, m := range nodes {
		top = max(top, m.LastEpoch)
	}
	for _, m := range nodes {
		if m.LastEpoch == top {
			order = append(order, m)
		}
	}
	sealed := highestSealed(v, s)
	switch {
	case top == 0 && (len(v.Progress) > 0 || slices.ContainsFunc(nodes, func(m Member) bool { return m.Loss != record.Loss{} })):
		// The cluster had data. Bootstrapping it again would silently empty all queues.
		return offerRecovery(waitForOperator("the cluster had data, but no running node has an intact log; to recover, run"))
	case top > 0 && len(s.LoggedMembership.Members) == 0 && s.LastEpoch < top:
		return wait("waiting for a member whose log has the member list of epoch %d", top)
	case (top > 0 || e.sawMembershipChange) && len(s.LoggedMembership.Members) == 0:
		return offerRecovery(wait("no running node has the member list; start a node that has data, or recover without it by running"))
	}
	if !e.isMyTurn("form", fmt.Sprint(top), order, s) {
		return wait("waiting for %s to bootstrap the cluster", order[0].Node)
	}
	c := Cluster{ID: s.ClusterID, Replicas: s.Replicas, Members: maps.Clone(s.LoggedMembership.Members), Epoch: sealed, Phase: PhaseElected,
		Restored: sealed > 0 || top > 0}
	oversized := 0 < s.LoggedMembership.Replicas && s.LoggedMembership.Replicas < s.Replicas
	if s.sizeComesFromLog() || oversized {
		return Step{Kind: CreateCluster, Cluster: c.WithMembership(s.LoggedMembership), Reason: s.Node + " bootstrapped the cluster"}
	}
	if s.Replicas < s.LoggedMembership.Replicas {
		c.Epoch += standaloneEpochGap
	}
	// If the logged membership is missing or exceeds the cluster size, the first nodes to register
	// become the members. With --replicas 1, this node is the only member.
	if len(c.Members) == 0 || countDisks(c.Members) > c.Replicas || c.Replicas == 1 {
		c.Members = map[string]string{s.Node: s.Incarnation}
	}
	return Step{Kind: CreateCluster, Cluster: c, Reason: s.Node + " bootstrapped the cluster"}
}

// bootstrapGrace is how long a quorum of empty nodes waits for the other nodes,
// one of which may hold a restored backup.
const bootstrapGrace = 5 * time.Second

// awaitBootstrap reports whether empty nodes may bootstrap a cluster while other nodes are down.
// After any epoch was sealed they must not, because a node that is down may hold the only copy of
// the data.
func (e *Elector) awaitBootstrap(running, replicas int, sealed bool) (Step, bool) {
	st := wait("%d of %d nodes are running and none has data; start the other nodes", running, replicas)
	switch {
	case running < quorum.Size(replicas):
		return st, false
	case sealed:
		return offerRecovery(waitForOperator("%s, or recover without them by running", st.Reason)), false
	}
	return st, e.heldFor("bootstrap", "", bootstrapGrace)
}

// standaloneEpochGap is added to the epoch when nodes continue without the other members. The gap
// keeps the two groups from using the same epoch number for different logs.
const standaloneEpochGap = 1000

// stepSealing returns the next step while an election is in progress.
func (e *Elector) stepSealing(v View, s Self) Step {
	c := v.Cluster
	voters := v.voters()
	if top := highestSealed(v, s); top > c.Epoch {
		return e.startElection(v, s, voters, fmt.Sprintf("ZooKeeper was rolled back: epoch %d is already sealed", top))
	}
	if e.decided.epoch >= c.Epoch {
		return e.startElection(v, s, voters, fmt.Sprintf("ZooKeeper was rolled back: epoch %d already has the leader %s", e.decided.epoch, e.decided.leader))
	}
	if s.Sealed < c.Epoch {
		return Step{Kind: Seal, Epoch: c.Epoch, Ballot: c.Ballot}
	}
	if s.SealedHere == c.Epoch && s.SealedFor != c.Ballot {
		return e.startElection(v, s, voters, fmt.Sprintf("ZooKeeper was rolled back: the election for epoch %d was already started once", c.Epoch))
	}
	sealed := sealedFor(voters, c)
	need := quorum.Size(c.Replicas)
	win, rule, ok := v.pickWinner(sealed)
	running := slices.Concat(voters, v.learners())
	if !ok && c.hasQuorum(sealed) && len(sealedFor(running, c)) == len(running) {
		return waitForOperator("%s", Diagnose(v)) // another election would not change the outcome
	}
	if ok {
		if awaitsTransferTarget(voters, sealed, c.Prefer) && !e.heldFor("prefer", timerKey(v), e.cfg.ElectionTimeout) {
			return wait("waiting for %s, the target of the leadership transfer", c.Prefer)
		}
		if m, ok := findNewerLog(voters, sealed, c.Epoch); ok && !e.heldFor("newer", timerKey(v), e.cfg.ElectionTimeout) {
			return wait("waiting for %s, whose log has records of epoch %d", m.Node, m.LastEpoch)
		}
		if e.observedBallot == "" || e.observedBallot != c.Ballot {
			if !e.heldFor("unwatched", timerKey(v), e.cfg.ElectionTimeout) {
				return wait("waiting for another member to choose the leader of epoch %d, because this node missed the start of the election", c.Epoch)
			}
			return e.startElection(v, s, voters, fmt.Sprintf("all available members missed the start of the election for epoch %d", c.Epoch))
		}
		if !e.isMyTurn("elect", timerKey(v), sealed, s) {
			return wait("waiting for %s to elect the leader", sealed[0].Node)
		}
		w := c.clone()
		w.Phase, w.Leader, w.Prefer = PhaseElected, win.Node, ""
		if c.isJoint() {
			w.MembershipVersion = c.nextMembershipVersion() // outrank any membership logged by an earlier leader
		}
		return Step{Kind: Elect, Cluster: w, Rule: rule, Reason: fmt.Sprintf("%s leads epoch %d: %s", win.Node, c.Epoch, rule.Explain())}
	}
	if quorumOf(c.configuration(), sealed) && !c.hasQuorum(sealed) && !e.heldFor("sealing", timerKey(v), 2*e.cfg.ElectionTimeout) {
		return wait("waiting for a quorum of the %d previous members (%s)", c.Outgoing.Replicas, joinIDs(c.Outgoing.Members))
	}
	able := 0 // voters that have sealed or can still seal
	for _, m := range voters {
		if m.Sealed < c.Epoch || m.Position >= 0 || m.isWitness() {
			able++
		}
	}
	// Wait before starting another election, even if this one cannot succeed. An immediate retry
	// would find the same nodes ineligible.
	stuck := able < need && e.heldFor("unable", timerKey(v), e.cfg.ElectionTimeout/4) || e.heldFor("sealing", timerKey(v), 2*e.cfg.ElectionTimeout)
	if stuck && len(voters) >= need {
		return e.startElection(v, s, voters, fmt.Sprintf("the election for epoch %d timed out without a quorum", c.Epoch))
	}
	if c.hasQuorum(sealed) {
		return wait("waiting for more members to seal epoch %d: %s", c.Epoch, v.describeDataLoss(sealed))
	}
	return wait("waiting for a quorum to seal epoch %d (%d sealed, %d required)%s", c.Epoch, len(sealed), need, recoveryAdvice(v))
}

// stepElected returns the next step when the epoch has a leader, or the cluster was just created.
func (e *Elector) stepElected(v View, s Self) Step {
	c := v.Cluster
	voters := v.voters()
	if top := highestSealed(v, s); top > c.Epoch && !s.LinkUp {
		if s.Sealed > c.Epoch && !s.isVoter(c) {
			// This learner has sealed a higher epoch and cannot follow, so it starts an election.
			voters = append(voters, Member{Node: s.Node, Incarnation: s.Incarnation})
		}
		return e.startElection(v, s, voters, fmt.Sprintf("ZooKeeper was rolled back: epoch %d is already sealed", top))
	}
	if s.Sealed < c.Epoch && !s.LinkUp {
		// A node that missed the election still seals the epoch. If ZooKeeper is wiped later, only
		// this seal distinguishes an empty member from a node that never joined.
		return Step{Kind: SealLate, Epoch: c.Epoch}
	}
	if c.Leader == "" {
		if st, ok := e.awaitMembers("first", voters, c.Replicas); !ok {
			st.Reason += recoveryAdvice(v)
			return st
		}
		return e.startElection(v, s, voters, "a quorum of members is running")
	}
	if e.contradictsDecision(c) {
		return e.startElection(v, s, voters, fmt.Sprintf("ZooKeeper was rolled back: epoch %d already has the leader %s", e.decided.epoch, e.decided.leader))
	}
	if c.Leader == s.Node && s.SealedHere == c.Epoch && s.SealedFor == c.Ballot && s.ineligibleReason() == "" && s.isVoter(c) {
		return Step{Kind: BecomeLeader, Epoch: c.Epoch, Reason: "elected"}
	}
	why := e.suspicionReason(v, s)
	if why != "" {
		e.suspect, e.suspectReason = c.Epoch, why
		suspects := suspectingVoters(voters, s, c.Epoch)
		if need := quorum.Size(c.Replicas); len(suspects) >= need {
			return e.startElection(v, s, suspects, fmt.Sprintf("%d of %d members cannot reach %s (%s)", len(suspects), c.Replicas, c.Leader, why))
		}
	}
	return e.stepFollower(v, s, why)
}

// contradictsDecision reports whether the cluster znode conflicts with an election result that this
// process has observed: the znode has an older epoch, or a different leader for the same epoch. The
// node must then neither lead nor follow.
func (e *Elector) contradictsDecision(c Cluster) bool {
	return c.Epoch < e.decided.epoch || c.Epoch == e.decided.epoch && c.Leader != e.decided.leader
}

// stepFollower returns a follower's next step. It connects once the leader's address is published.
func (e *Elector) stepFollower(v View, s Self, why string) Step {
	c := v.Cluster
	m, ok := v.findMember(c.Leader)
	if ok && m.Address != "" && c.Leader != s.Node && s.Sealed <= c.Epoch &&
		(s.Following != c.Epoch || s.FollowingAt != m.Address) {
		return Step{Kind: Follow, Epoch: c.Epoch, Leader: c.Leader, Address: m.Address}
	}
	switch {
	case s.Following != 0 && s.Following < c.Epoch:
		return Step{Kind: Unfollow, Reason: fmt.Sprintf("epoch %d has ended", s.Following)}
	case why != "":
		return wait("leader %s is unavailable (%s); waiting for a quorum of members to confirm the failure%s", c.Leader, why, recoveryAdvice(v))
	case s.Following == c.Epoch:
		return wait("following %s", c.Leader)
	}
	return wait("waiting for leader %s to publish its address", c.Leader)
}

// suspicionReason returns why this node considers the leader failed, or "" if it does not.
func (e *Elector) suspicionReason(v View, s Self) string {
	c := v.Cluster
	if c.Leader == s.Node {
		if why := s.ineligibleReason(); why != "" {
			return why
		}
		return s.Node + " stepped down or was restarted, and must be elected again"
	}
	if s.Following == c.Epoch && s.LinkUp {
		return ""
	}
	m, ok := v.findMember(c.Leader)
	switch {
	case s.LinkDead == c.Epoch:
		return "the replication connection failed"
	case !ok:
		return c.Leader + " has no ZooKeeper session"
	case m.Suspect == c.Epoch:
		return c.Leader + " has resigned"
	case m.Address == "" && e.heldFor("address", timerKey(v), e.cfg.ElectionTimeout):
		return c.Leader + " did not start leading in time"
	}
	return ""
}

// startElection returns the step that starts the next epoch. The node waits one election timeout
// for each node that precedes it in the `order` list.
func (e *Elector) startElection(v View, s Self, order []Member, why string) Step {
	top := max(highestSealed(v, s), v.Cluster.Epoch, e.decided.epoch)
	if !e.isMyTurn("start", timerKey(v), order, s) {
		return wait("waiting for %s to start the election for epoch %d: %s", firstNodeID(order), top+1, why)
	}
	return Step{Kind: StartElection, Cluster: NextElection(v.Cluster, top, "", e.cfg.NewID()), Reason: why}
}

// NextElection returns the cluster znode that starts an election for an epoch above both c.Epoch
// and `top`. The preferred node, if not "", wins a tie. The ballot must be unique.
func NextElection(c Cluster, top record.Epoch, prefer, ballot string) Cluster {
	w := c.clone()
	w.Ballot = ballot
	w.Epoch, w.Phase, w.Leader, w.Prefer = max(top, c.Epoch)+1, PhaseSealing, "", prefer
	return w
}
