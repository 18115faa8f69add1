package election

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"baton/repl/quorum"
	"baton/store/record"
)

// Phase of the cluster node.
type Phase string

// Phases. A cluster that was just formed is in PhaseElected with no leader.
const (
	PhaseSealing Phase = "sealing" // members seal Epoch and publish their log ends
	PhaseElected Phase = "elected" // Leader may lead Epoch
)

// Cluster is what the one persistent, version-checked node holds.
type Cluster struct {
	ID       string
	Replicas int
	Members  map[string]string // node id -> registered incarnation
	Epoch    record.Epoch
	Phase    Phase
	Leader   string // node id; empty while sealing, or if there never was one
	Prefer   string // node id that wins a tie, for a planned transfer
	// Ballot is made up by whoever begins Epoch, so that two beginnings of it
	// differ. The write that begins an epoch and the one that decides it are sent
	// once, on the connection whose view they are from, or not at all: repeated
	// after ZooKeeper went back, they would begin or decide it again.
	Ballot string

	// With Replicas and Members, these are the cluster's Roster.
	Old     Configuration
	Changed uint64
	Wanted  []string

	// Restored: the cluster node was written anew from a history, because
	// ZooKeeper had forgotten it. It may not tell of everybody who registered.
	Restored bool

	// Forced is the most recent forced recovery.
	Forced Forced
}

// Configuration is a set of voters and how many replicas there were to be.
type Configuration = quorum.Configuration

// Roster is who a cluster consists of.
type Roster = quorum.Roster

// Roster of the cluster.
func (c Cluster) Roster() Roster {
	return Roster{Replicas: c.Replicas, Members: maps.Clone(c.Members), Old: c.Old, Changed: c.Changed, Wanted: c.Wanted}
}

// With returns the cluster with another roster.
func (c Cluster) With(r Roster) Cluster {
	c.Replicas, c.Members, c.Old, c.Changed, c.Wanted = r.Replicas, r.Members, r.Old, r.Changed, r.Wanted
	return c.clone()
}

func (c Cluster) configuration() Configuration {
	return Configuration{Replicas: c.Replicas, Members: c.Members}
}

// disk is the incarnation of a node that counts, "" if none does.
func (c Cluster) disk(node string) string { return cmp.Or(c.Members[node], c.Old.Members[node]) }

// clone copies the cluster so that a changed one can be written.
func (c Cluster) clone() Cluster {
	c.Members = maps.Clone(c.Members)
	if c.Members == nil {
		c.Members = map[string]string{}
	}
	return c
}

// Member is one live member node: what its process published last.
type Member struct {
	Node        string
	Incarnation string
	Replicas    int          // it was started for; 0 = it does not say
	Sequence    uint64       // of the member node: its place in the order of arrival
	LastEpoch   record.Epoch // of the last record of its log
	Position    int64        // durable end of its log since it sealed Sealed; -1 = it is no candidate
	Sealed      record.Epoch // highest epoch it sealed
	Ballot      string       // the beginning of it that Position is for, "" = none
	Suspect     record.Epoch // the epoch whose leader it cannot reach, 0 = none
	Weight      int          // breaks ties only
	Address     string       // replication address while it leads, else ""
	// Loss is set if a storage fault has hit the member's log. It holds a lower and
	// an upper bound for where that log ended. A member with a Loss, a Ballot and
	// no Position is a witness.
	Loss record.Loss
}

// View is ZooKeeper as a node sees it.
type View struct {
	Connected bool // false: the rest is the last that was seen
	// Reads counts how often all of this was read anew, after a connection. While
	// it stays, ZooKeeper cannot have gone back: that breaks every connection.
	Reads   uint64
	Exists  bool // the cluster node is there
	Version int32
	Cluster Cluster
	Members []Member
	// Progress is the evidence against rollbacks that was read on this connection.
	Progress Progress
}

// member returns the newest member node of a node: two of them stand there
// for a while when a process lost its session, and count once.
func (v View) member(node string) (Member, bool) {
	var found Member
	ok := false
	for _, m := range v.Members {
		if m.Node == node && (!ok || m.Sequence > found.Sequence) {
			found, ok = m, true
		}
	}
	return found, ok
}

// voters returns the live members that count in a quorum: registered node ids
// with their registered incarnation, once each, in the order of arrival.
func (v View) voters() []Member {
	return slices.DeleteFunc(v.nodes(), func(m Member) bool { return m.Incarnation == "" || m.Incarnation != v.Cluster.disk(m.Node) })
}

// Present counts the voters that are there, except one node.
func (v View) Present(except string) int {
	return len(slices.DeleteFunc(v.voters(), func(m Member) bool { return m.Node == except }))
}

// nodes returns the newest member node of every live node id, in the order of
// arrival.
func (v View) nodes() []Member {
	var out []Member
	for _, m := range v.Members {
		if n, _ := v.member(m.Node); n.Sequence == m.Sequence {
			out = append(out, m)
		}
	}
	slices.SortFunc(out, func(a, b Member) int { return compare(a.Sequence, b.Sequence) })
	return out
}

// Wrote takes the outcome of a write that succeeded. The view is what was
// written until the watch brings the same, which saves a round trip; not if the
// watch was faster, for it may have brought something newer, which it would not
// bring again; nor after another connection, which may have found a ZooKeeper
// that was wiped after the write. version and reads are those of the view that
// the step was decided on.
func (v *View) Wrote(st Step, version int32, reads uint64) {
	switch {
	case v.Reads != reads:
	case st.Kind == Form && !v.Exists:
		v.Version, v.Exists, v.Cluster = 0, true, st.Cluster
	case st.Kind != Form && v.Exists && v.Version == version:
		v.Version, v.Cluster = version+1, st.Cluster
	}
}

// Self is what a node knows about itself, durable or in this process.
type Self struct {
	Node        string
	Incarnation string
	ClusterID   string          // in its META, "" if it never joined one
	Replicas    int             // configured; of no meaning once the members were changed
	LastEpoch   record.Epoch    // of the last record of its log
	End         record.Position // of its log
	Loss        record.Loss     // in its META
	LastCommit  record.LogEnd   // final commit position, if it stopped leading because of Damaged
	Sealed      record.Epoch    // durable seal
	SealedHere  record.Epoch    // sealed by this process, and neither led nor followed since
	SealedFor   string          // the ballot of SealedHere
	SealedEnd   record.Position // where the log ended then, on disk
	Leading     record.Epoch    // 0 = not leading
	Following   record.Epoch    // epoch of the leader it is told to follow, 0 = none
	FollowingAt string          // address of that leader
	LinkUp      bool            // the link to that leader works
	LinkDead    record.Epoch    // epoch of the leader whose link is dead, 0 = none
	Unfit       string          // why this node stands back for a while (taken port), "" if it does not
	Damaged     string          // why its log has to be replaced before it may stand for an election, "" if it need not
	DamagedAt   record.Position // just after the start of the corruption, 0 if that is unknown
	Donor       bool            // it may lead despite Damaged, without serving clients; see donor.go
	History     Roster          // in its newest epoch-start record, zero if there is none

	// While leading: the roster of the epoch as this leader changed it, should ZooKeeper
	// forget it, and how far the others are.
	Size      int // 0 = Replicas
	Voters    map[string]string
	Old       Configuration
	Changed   uint64
	Wanted    []string
	Ready     bool // the first record of the epoch is committed
	Followers Followers
}

// roster is the one that this node leads by.
func (s Self) roster() Roster {
	return Roster{Replicas: cmp.Or(s.Size, s.Replicas), Members: maps.Clone(s.Voters), Old: s.Old, Changed: s.Changed, Wanted: s.Wanted}
}

func (s *Self) countBy(r Roster) {
	s.Size, s.Voters, s.Old, s.Changed, s.Wanted = r.Replicas, r.Members, r.Old, r.Changed, r.Wanted
}

// Outdates says that the log of this node has a later roster than the cluster node: its
// seal must not count in an election of those members.
func (s Self) Outdates(c Cluster) bool {
	return s.History.Changed > c.Changed || s.knowsLegacyGrowth(c)
}

// registered says that the cluster counts this node's disk as a voter.
func (s Self) registered(c Cluster) bool { return c.disk(s.Node) == s.Incarnation }

// unable is why this node must not lead, "" if it may.
func (s Self) unable() string {
	if s.Damaged != "" && !s.Donor {
		return s.Damaged
	}
	if s.witness() {
		return "its log has lost data"
	}
	return s.Unfit
}

// Candidacy is what is published of the log's end: the position that counts in
// the election begun by ballot, or -1. A witness has a ballot and no position.
func (s Self) Candidacy() (position int64, ballot string) {
	if s.SealedHere == 0 {
		return -1, ""
	}
	if s.witness() {
		return -1, s.SealedFor
	}
	return int64(s.SealedEnd), s.SealedFor
}

// leads says that ZooKeeper shows what this node believes: that it leads.
func (s Self) leads(c Cluster) bool {
	return s.Leading != 0 && c.Epoch == s.Leading && c.Phase == PhaseElected && c.Leader == s.Node
}

// Step is what a node must do next. The zero Step is: nothing.
type Step struct {
	Kind    Kind
	Epoch   record.Epoch // of Seal, SealLate, Promote, Follow
	Leader  string       // of Follow
	Address string       // of Follow
	Ballot  string       // of Seal
	Member  string       // of Enlist
	Cluster Cluster      // to be written, of Form, Register, StartElection, Elect, Enlist, Change
	Reason  string       // one sentence for logs and events
	Call    bool         // of Wait: for what an operator has to do
}

// Kind of a step.
type Kind int

// Kinds of steps.
const (
	Wait          Kind = iota // nothing to do; Reason says for what
	Refuse                    // this node may not take part; Reason says why
	Form                      // create the cluster node
	Register                  // write this node into the cluster node
	StartElection             // write the next epoch, phase sealing
	Seal                      // stop leading and following, seal Epoch on disk, publish the log end
	SealLate                  // seal Epoch on disk, too late to be a candidate in it
	Elect                     // write the winner, phase elected
	Promote                   // lead Epoch
	Follow                    // follow Leader at Address in Epoch
	Unfollow                  // drop the link to a leader that leads no more
	StepDown                  // stop leading
	Enlist                    // write a caught-up disk into the cluster node; the leader's own idea, never decided
	Change                    // write the next roster, or who is wanted
)

func (k Kind) String() string {
	return [...]string{"wait", "refuse", "form", "register", "start-election", "seal", "seal-late", "elect", "promote",
		"follow", "unfollow", "step-down", "enlist", "change"}[k]
}

// Once says that the write of a step must be sent once, on the connection that
// its view is from, or not at all: see Cluster.Ballot.
func (k Kind) Once() bool { return k == StartElection || k == Elect || k == Change }

// Decision is the outcome of one look at the view.
type Decision struct {
	Step
	Suspect record.Epoch  // to be published: the epoch whose leader this node cannot reach
	Wake    time.Duration // look again after this long even if nothing changed, 0 = no need
}

func compare(a, b uint64) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}
