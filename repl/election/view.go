package election

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"baton/repl/quorum"
	"baton/store/record"
)

// Phase is the state of the current epoch's election.
type Phase string

// The election phases. A newly created cluster is in PhaseElected and has no leader.
const (
	PhaseSealing Phase = "sealing" // members seal Epoch and publish their log ends
	PhaseElected Phase = "elected" // the election is decided
)

// Cluster is the content of the cluster znode, which is persistent and is written with a version
// check.
type Cluster struct {
	ID       string
	Replicas int
	Members  map[string]string // registered incarnation by node ID; "" for a learner
	Epoch    record.Epoch
	Phase    Phase
	Leader   string // node ID; "" during an election and before the first one
	Prefer   string // target of a leadership transfer, which wins a tie
	// Ballot is a unique ID that distinguishes two attempts to start the same epoch. Writes that
	// start or decide an epoch are never retried on another ZooKeeper connection. After a ZooKeeper
	// rollback, a retry could start or decide the epoch twice.
	Ballot string

	// These fields, together with Replicas and Members, form the [Membership].
	Outgoing          Configuration
	MembershipVersion uint64
	Target            []string

	// Removed lists up to [MaxReplicas] nodes that an operator has removed, oldest first. It only
	// distinguishes a repeated removal from a mistyped ID. The log does not contain it.
	Removed []string

	// Restored is true if the cluster znode was recreated from a log after ZooKeeper lost it.
	// Members may then lack earlier registrations.
	Restored bool

	// Forced is the most recent forced recovery.
	Forced Forced
}

// Configuration is a set of voters and the cluster size.
type Configuration = quorum.Configuration

// Membership describes the members of a cluster, including any change in progress.
type Membership = quorum.Membership

// Membership returns the cluster's membership, with a copy of the Members map.
func (c Cluster) Membership() Membership {
	return Membership{
		Replicas: c.Replicas,
		Members:  maps.Clone(c.Members),
		Outgoing: c.Outgoing,
		Version:  c.MembershipVersion,
		Target:   c.Target,
	}
}

// WithMembership returns a copy of the cluster with the given membership. The Members map is copied.
// It adds the nodes that are no longer members to Removed.
func (c Cluster) WithMembership(membership Membership) Cluster {
	former := map[string]string{}
	maps.Copy(former, c.Members)
	maps.Copy(former, c.Outgoing.Members)
	for id := range membership.Members {
		delete(former, id)
	}
	for id := range membership.Outgoing.Members {
		delete(former, id)
	}
	c.Removed = c.removedWith(slices.Sorted(maps.Keys(former)))
	c.Replicas = membership.Replicas
	c.Members = membership.Members
	c.Outgoing = membership.Outgoing
	c.MembershipVersion = membership.Version
	c.Target = membership.Target
	return c.clone()
}

func (c Cluster) configuration() Configuration {
	return Configuration{Replicas: c.Replicas, Members: c.Members}
}

// votingIncarnation returns the node's incarnation in the current configuration, or else in the
// outgoing one. It returns "" for a learner and for a non-member.
func (c Cluster) votingIncarnation(node string) string {
	return cmp.Or(c.Members[node], c.Outgoing.Members[node])
}

// clone returns a copy of the cluster whose Members map may be modified.
func (c Cluster) clone() Cluster {
	c.Members = maps.Clone(c.Members)
	if c.Members == nil {
		c.Members = map[string]string{}
	}
	return c
}

// Member is the content of a member znode: the state that a running process last published.
type Member struct {
	Node        string
	Incarnation string
	Replicas    int          // the node's --replicas
	Sequence    uint64       // sequence number of the znode, which gives the join order
	LastEpoch   record.Epoch // epoch of the last log record
	Position    int64        // durable log end after sealing; -1 if the node is not a candidate
	Sealed      record.Epoch // highest sealed epoch
	Ballot      string       // ballot for which Position is valid, or ""
	Suspect     record.Epoch // epoch whose leader the node suspects, or 0
	Weight      int          // election tie-break; the higher weight wins
	Address     string       // replication address while the node leads, otherwise ""
	// Loss is set after a storage fault or the deletion of the log. It holds a lower and an upper bound
	// for the former end of the log. A witness publishes a Loss and a Ballot, but no Position.
	Loss record.Loss
	// Unreachable lists the IDs of the running nodes to whose replication port this node cannot connect.
	Unreachable []string

	Unhealthy   bool         // the node reports a reason why it should not lead
	CannotServe string       // stall.Report.Reason while the node leads, otherwise ""
	Stable      record.Epoch // newest epoch in which the node has been a stable leader, or 0; see stall.Report
	Stall       Stall        // the node's last stall as the leader
}

// canSeal reports whether the member's seal counts in the current election, or may still arrive.
func (m Member) canSeal(c Cluster) bool {
	notSealedYet := m.Sealed < c.Epoch
	isCandidate := m.Position >= 0
	return notSealedYet || isCandidate || m.isWitness()
}

// View is one node's snapshot of the state in ZooKeeper.
type View struct {
	Connected bool // if false, the other fields hold the last known state
	// Reads is incremented at each reconnect. A ZooKeeper rollback breaks every connection, so an
	// unchanged value proves that there was no rollback.
	Reads   uint64
	Exists  bool // the cluster znode exists
	Version int32
	Cluster Cluster
	Members []Member
	// RefusedRestore is the ID of a running node that has a restored backup of its own, and that the cluster
	// has refused, or "". That node is not in Members.
	RefusedRestore string
	// Progress holds the flushed positions read on this connection, to detect disk rollbacks.
	Progress Progress
}

// findMember returns the node's newest member znode. A node briefly has two after it loses its
// session.
func (v View) findMember(node string) (newest Member, found bool) {
	for _, m := range v.Members {
		if m.Node != node {
			continue
		}
		if !found || m.Sequence > newest.Sequence {
			newest = m
			found = true
		}
	}
	return newest, found
}

// voters returns the running nodes whose incarnation is registered, in join order.
func (v View) voters() []Member {
	return slices.DeleteFunc(v.nodes(), func(m Member) bool {
		return m.Incarnation == "" || m.Incarnation != v.Cluster.votingIncarnation(m.Node)
	})
}

// learners returns the running nodes that the membership lists without an incarnation, in join
// order.
func (v View) learners() []Member {
	all := v.Cluster.Membership().AllNodes()
	return slices.DeleteFunc(v.nodes(), func(m Member) bool {
		_, listed := all[m.Node]
		hasVotingDisk := v.Cluster.votingIncarnation(m.Node) != ""
		return !listed || hasVotingDisk
	})
}

// CountVoters returns the number of running voters other than except.
func (v View) CountVoters(except string) int {
	return len(slices.DeleteFunc(v.voters(), func(m Member) bool { return m.Node == except }))
}

// nodes returns the newest member znode of each running node, in join order.
func (v View) nodes() []Member {
	var out []Member
	for _, m := range v.Members {
		newest, _ := v.findMember(m.Node)
		if newest.Sequence == m.Sequence {
			out = append(out, m)
		}
	}
	slices.SortFunc(out, func(a, b Member) int { return cmp.Compare(a.Sequence, b.Sequence) })
	return out
}

// ApplyWrite applies a successful write to the view without waiting for the watch. The caller
// passes the view's Version and Reads from before the write. ApplyWrite does nothing if either has
// changed, because the view is then newer than the write.
func (v *View) ApplyWrite(step Step, version int32, reads uint64) {
	if v.Reads != reads {
		return
	}
	switch {
	case step.Kind == CreateCluster && !v.Exists:
		v.Version = 0
		v.Exists = true
		v.Cluster = step.Cluster
	case step.Kind != CreateCluster && v.Exists && v.Version == version:
		v.Version = version + 1
		v.Cluster = step.Cluster
	}
}

// Self is a node's own state, both durable and in memory.
type Self struct {
	Node             string
	Incarnation      string
	ClusterID        string          // from the META file; "" if the node never joined a cluster
	Replicas         int             // the node's --replicas; ignored after a membership change
	LastEpoch        record.Epoch    // epoch of the last log record
	End              record.Position // end position of the log
	Loss             record.Loss     // possible data loss, from the META file
	LastCommit       record.LogEnd   // final commit position, if the node stopped leading because of corruption
	Sealed           record.Epoch    // highest durably sealed epoch
	SealedHere       record.Epoch    // epoch for which this process is a candidate, or 0
	SealedFor        string          // ballot of the epoch in SealedHere
	SealedEnd        record.Position // durable log end when SealedHere was sealed
	Leading          record.Epoch    // epoch that the node leads, or 0
	Following        record.Epoch    // epoch that the node follows, or 0
	FollowingAt      string          // replication address of the followed leader
	LinkUp           bool            // the link to the leader is established
	LinkDead         record.Epoch    // epoch whose leader is unreachable, or 0
	Ineligible       string          // why the node is temporarily ineligible as leader, or ""
	Damaged          string          // why the log must be replaced before the node can be elected, or ""
	DamagedAt        record.Position // position just after the start of the corruption; 0 if unknown
	Donor            bool            // the node may lead despite Damaged, without clients; see donor.go
	LoggedMembership Membership      // membership in the newest epoch-start record; zero if there is none
	LeaderFault      string          // why this follower wants to replace a leader that still runs, or ""
	Stable           record.Epoch    // see Member.Stable
	Stall            Stall           // see Member.Stall

	// The remaining fields are set only while the node leads. They hold the leader's copy of the
	// membership, which survives a ZooKeeper wipe, and its replication state.
	Size              int // cluster size; 0 means Replicas
	Voters            map[string]string
	Outgoing          Configuration
	MembershipVersion uint64
	Target            []string
	Ready             bool // the first record of the epoch is committed
	Followers         Followers
}

// leaderMembership returns the leader's own copy of the membership. The Members map is cloned.
func (s Self) leaderMembership() Membership {
	return Membership{
		Replicas: cmp.Or(s.Size, s.Replicas),
		Members:  maps.Clone(s.Voters),
		Outgoing: s.Outgoing,
		Version:  s.MembershipVersion,
		Target:   s.Target,
	}
}

func (s *Self) setLeaderMembership(membership Membership) {
	s.Size = membership.Replicas
	s.Voters = membership.Members
	s.Outgoing = membership.Outgoing
	s.MembershipVersion = membership.Version
	s.Target = membership.Target
}

// HasNewerMembership reports whether the node's log has a newer membership than the cluster znode.
// If so, the node must not vote under the outdated membership.
func (s Self) HasNewerMembership(c Cluster) bool {
	return s.LoggedMembership.Version > c.MembershipVersion
}

// isVoter reports whether this node's incarnation is registered in c.
func (s Self) isVoter(c Cluster) bool { return c.votingIncarnation(s.Node) == s.Incarnation }

// ineligibleReason returns why this node must not lead, or "" if it may.
func (s Self) ineligibleReason() string {
	if s.Damaged != "" && !s.Donor {
		return s.Damaged
	}
	if s.isWitness() {
		return "its log has lost data"
	}
	return s.Ineligible
}

// Candidacy returns the log position and ballot to publish for the current election. The position
// is -1 if the node is not a candidate. A witness has a ballot but no position.
func (s Self) Candidacy() (position int64, ballot string) {
	takesPart := s.SealedHere != 0
	if !takesPart {
		return -1, ""
	}
	if s.isWitness() {
		return -1, s.SealedFor
	}
	return int64(s.SealedEnd), s.SealedFor
}

func (s Self) isLeading() bool { return s.Leading != 0 }

func (s Self) isFollowing() bool { return s.Following != 0 }

// isLeaderOf reports whether this node leads and the cluster znode names it as the leader.
func (s Self) isLeaderOf(c Cluster) bool {
	if !s.isLeading() || c.Epoch != s.Leading {
		return false
	}
	return c.Phase == PhaseElected && c.Leader == s.Node
}

// owns reports whether a member znode has this node's ID and incarnation.
func (s Self) owns(m Member) bool {
	return m.Node == s.Node && m.Incarnation == s.Incarnation
}

// Step is the next action of a node. The zero Step means waiting.
type Step struct {
	Kind          Kind
	Epoch         record.Epoch // epoch of a Seal, SealLate, BecomeLeader or Follow step
	Leader        string       // node ID of the leader, for a Follow step
	Address       string       // replication address of the leader, for a Follow step
	Ballot        string       // ballot of the election, for a Seal step
	Member        string       // node ID of the learner, for a PromoteLearner step
	Rule          Rule         // criterion that decided the election, for an Elect step
	Cluster       Cluster      // new content of the cluster znode, for steps that write it
	Reason        string       // one sentence for logs and events
	NeedsOperator bool         // the Wait step needs operator action
	Forcible      bool         // a forced recovery would end the Wait step of a cluster that has no cluster znode
}

// Kind is the type of a [Step].
type Kind int

const (
	Wait             Kind = iota // do nothing; Reason says what the node is waiting for
	Refuse                       // stay out of the cluster; Reason explains why
	CreateCluster                // create the cluster znode
	Register                     // add this node to the cluster znode
	StartElection                // write the next epoch in the sealing phase
	Seal                         // stop leading and following, seal Epoch on disk, publish the log end
	SealLate                     // seal Epoch on disk without becoming a candidate
	Elect                        // write the winner of the election
	BecomeLeader                 // start leading Epoch
	Follow                       // follow Leader at Address in Epoch
	Unfollow                     // disconnect from a former leader
	StepDown                     // stop leading the current epoch
	PromoteLearner               // register a caught-up disk; issued by the Loop, never by the Elector
	ChangeMembership             // write the next membership or the target members
)

func (k Kind) String() string {
	names := [...]string{
		Wait:             "wait",
		Refuse:           "refuse",
		CreateCluster:    "create-cluster",
		Register:         "register",
		StartElection:    "start-election",
		Seal:             "seal",
		SealLate:         "seal-late",
		Elect:            "elect",
		BecomeLeader:     "become-leader",
		Follow:           "follow",
		Unfollow:         "unfollow",
		StepDown:         "step-down",
		PromoteLearner:   "promote-learner",
		ChangeMembership: "change-membership",
	}
	return names[k]
}

// AtMostOnce reports whether the step's write must not be retried on another ZooKeeper connection.
// See Cluster.Ballot.
func (k Kind) AtMostOnce() bool { return k == StartElection || k == Elect || k == ChangeMembership }

// Decision is the result of [Elector.Decide].
type Decision struct {
	Step
	Suspect       record.Epoch  // epoch to publish as suspected, or 0
	SuspectReason string        // why the leader of that epoch is suspected
	Wake          time.Duration // delay after which Decide must be called again; 0 if no timer is pending
}
