package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
	"baton/repl/election"
)

// Kind identifies the rule that found a problem. The values appear in JSON output and in metrics.
type Kind string

// Problem kinds. The manual lists their thresholds and remedies.
const (
	NoLeader           Kind = "no-leader"
	QuorumLost         Kind = "quorum-lost"
	SecondCluster      Kind = "second-cluster"
	SendsStalled       Kind = "sends-stalled"
	StatusUnavailable  Kind = "status-unavailable"
	Halted             Kind = "halted"
	ZooKeeperLost      Kind = "zookeeper-unreachable"
	ZooKeeperServer    Kind = "zookeeper-server-down"
	DataLost           Kind = "data-lost"
	DiskFull           Kind = "disk-full"
	DiskSlow           Kind = "disk-slow"
	ApplyLagging       Kind = "apply-lagging"
	CorruptLog         Kind = "corrupt-log"
	CorruptIndex       Kind = "corrupt-index"
	RedundancyLost     Kind = "redundancy-lost"
	FollowerLagging    Kind = "follower-lagging"
	PeerUnreachable    Kind = "peer-unreachable"
	DiskFilling        Kind = "disk-filling"
	ClientsRefused     Kind = "clients-refused"
	ClientsBlocked     Kind = "clients-blocked"
	LimitNear          Kind = "limit-near"
	ConnectionChurn    Kind = "connection-churn"
	BacklogGrowing     Kind = "backlog-growing"
	QueueFull          Kind = "queue-full"
	ConsumerStalled    Kind = "consumer-stalled"
	DeadLettering      Kind = "dead-lettering"
	MessagesExpiring   Kind = "messages-expiring"
	QueuePaused        Kind = "queue-paused"
	NoConsumers        Kind = "no-consumers"
	TopicBlocked       Kind = "topic-blocked"
	SchedulesWaiting   Kind = "schedules-waiting"
	DeadLettersWaiting Kind = "dead-letters-waiting"
	TopicDropping      Kind = "topic-dropping"
	OldTransaction     Kind = "old-transaction"
	QueueAlarm         Kind = "queue-alarm"
	SendsDiscarded     Kind = "sends-discarded"
	DedupWindowShort   Kind = "dedup-window-short"
	RepeatedElections  Kind = "repeated-elections"
	RepeatedCrashes    Kind = "repeated-crashes"
	UnstableLink       Kind = "unstable-link"
	QuarantinedLog     Kind = "quarantined-log"
	CertificateExpiry  Kind = "certificate-expiry"
	ClockSkew          Kind = "clock-skew"
	Configuration      Kind = "configuration"
)

// Kinds lists all kinds. Problems of equal severity are sorted in this order, which puts causes
// before their effects.
var Kinds = []Kind{
	SecondCluster,
	NoLeader,
	QuorumLost,
	Halted,
	ZooKeeperLost,
	DataLost,
	DiskFull,
	DiskSlow,
	CorruptIndex,
	ApplyLagging,
	SendsStalled,
	CorruptLog,
	RedundancyLost,
	FollowerLagging,
	RepeatedCrashes,
	UnstableLink,
	ZooKeeperServer,
	PeerUnreachable,
	DiskFilling,
	QueueFull,
	SendsDiscarded,
	DeadLettersWaiting,
	SchedulesWaiting,
	ClientsRefused,
	LimitNear,
	ConsumerStalled,
	MessagesExpiring,
	DeadLettering,
	QueuePaused,
	ClientsBlocked,
	NoConsumers,
	BacklogGrowing,
	TopicBlocked,
	TopicDropping,
	OldTransaction,
	ConnectionChurn,
	QueueAlarm,
	DedupWindowShort,
	RepeatedElections,
	QuarantinedLog,
	CertificateExpiry,
	ClockSkew,
	Configuration,
	StatusUnavailable,
}

// Severity is the urgency of a problem.
type Severity string

// Severities.
const (
	Critical Severity = "critical" // clients are not served, the cluster cannot fail over, or a second one serves
	Warning  Severity = "warning"
)

// Label returns "CRIT" or "WARN".
func (s Severity) Label() string { return strings.ToUpper(string(s[:min(len(s), 4)])) }

// Object is the type of the affected object, such as a node or a queue.
type Object string

// Object types.
const (
	OnCluster     Object = "cluster"
	OnZooKeeper   Object = "zookeeper"
	OnNode        Object = "node"
	OnQueue       Object = "queue" // includes the queues of durable subscriptions
	OnTopic       Object = "topic"
	OnTransaction Object = "transaction"
	OnClient      Object = "client"
)

// Problem is a condition that needs an operator's attention. Label, Cause, Remedy and Command
// contain no control characters. Name, Client and Origin are unescaped identifiers.
type Problem struct {
	Kind     Kind     `json:"kind"`
	Severity Severity `json:"severity"`
	Object   Object   `json:"object"`
	// Name is the node ID, queue name, topic name or transaction ID. For a client, it is the client
	// ID, user or host. It is empty for the cluster, for ZooKeeper, and for a summary entry.
	Name  string `json:"name,omitempty"`
	Label string `json:"label"` // the object's name for display; never empty
	// Count is 1, except in a summary entry, which counts the problems that a node has omitted.
	Count int `json:"count"`

	Since   time.Time `json:"since,omitzero"`             // start by the caller's clock; zero if unknown
	Seconds *int64    `json:"duration_seconds,omitempty"` // time since the start; nil if unknown
	// AtLeast is true if the problem may have started before Since.
	AtLeast bool `json:"duration_at_least,omitempty"`

	// Cause is a phrase that follows the label, such as "down for 18s; one more failure loses
	// quorum". It includes the duration if that is known.
	Cause   string `json:"cause"`
	Remedy  string `json:"remedy"`  // what the operator should do, as a sentence
	Command string `json:"command"` // shell command for that step, without connection flags

	Client  string `json:"client,omitempty"`  // responsible client, as accepted by baton client disconnect
	Remote  string `json:"remote,omitempty"`  // address of that client's connection
	Origin  string `json:"origin,omitempty"`  // queue from which most dead letters come
	Setting string `json:"setting,omitempty"` // setting that causes refusals, or whose limit is near
	Block   uint64 `json:"block,omitempty"`   // ID of the block on a client

	// Degrades is true if the cluster does not count as healthy while it has this problem.
	Degrades bool `json:"degrades"`

	id     string // identifies the problem if Name can change, because several clients share it
	reason string // clause for Health.Reason; empty if the rule calls explain itself
	age    string // the words of Cause that state the duration; may be empty
	recent bool   // the problem counts for the condition, but is too recent to be listed

	// explains lists the kinds that this problem causes on its nodes; see removeConsequences.
	explains []Kind
	// nodes lists the affected nodes other than Name. The problem is a consequence if all have a cause.
	nodes []string
}

// DisplayLabel returns the label for text output. For a queue, it is the name that commands read as that queue.
func (p *Problem) DisplayLabel() string {
	if p.Object == OnQueue && p.Name != "" {
		return destination.DisplayQueue(p.Name)
	}
	return p.Label
}

// CauseWithoutDuration returns Cause without the time since the start of the problem.
func (p *Problem) CauseWithoutDuration() string { return strings.Replace(p.Cause, p.age, "", 1) }

// ProblemID identifies one problem of one object across evaluations. It is comparable.
type ProblemID struct {
	kind   Kind
	object Object
	name   string
}

// ID returns the identity of the problem.
func (p *Problem) ID() ProblemID { return ProblemID{p.Kind, p.Object, cmp.Or(p.id, p.Name)} }

// Same reports whether two evaluations describe the same problem of the same object.
func (p Problem) Same(other Problem) bool { return p.ID() == other.ID() }

// Total returns the sum of the Count fields.
func Total(list []Problem) (n int) {
	for _, p := range list {
		n += p.Count
	}
	return n
}

// Cluster is the input of [Find]. Only Now and Nodes are required.
type Cluster struct {
	Now     time.Time
	Members []string // IDs of the members; empty if unknown
	// Nodes holds a report for each node that the caller tried to reach. Other members are judged
	// by the leader's status.
	Nodes []adminapi.NodeReport
	// LastSeen holds the time of each node's last response, if the caller polls the nodes. A new leader
	// does not know how long a node was down before the election.
	LastSeen map[string]time.Time
	// Onsets holds the start times that the caller has observed itself, on its own clock. The nodes notice a fault
	// later, and forget it when they restart. The kinds are NoLeader and ZooKeeperLost without a name, and
	// RedundancyLost with the ID of a node that does not run.
	Onsets []adminapi.Symptom
	// PartitionedFromClients lists the nodes that the clients cannot reach. Only the demo knows this,
	// because its clients connect through its proxies.
	PartitionedFromClients []string
	// Epoch is the epoch in ZooKeeper; 0 if unknown. The leader of an older epoch is stale.
	Epoch uint64
	// Outage is the result of [election.Diagnose]. It explains a missing leader or quorum.
	Outage election.Outage
	// ZooKeeperUnreachable is true if the caller tried to reach ZooKeeper and failed.
	ZooKeeperUnreachable bool
	// ExpiredCA is set if the caller has queried no node, because its own copy of a CA certificate has expired.
	ExpiredCA *adminapi.Security
	// ZooKeeperError is the caller's current error if ZooKeeperUnreachable is true. It may be empty.
	ZooKeeperError string
	// ZooKeeperExpectedDown is true if ZooKeeper may be down on purpose, which is then no problem.
	ZooKeeperExpectedDown bool
}

// Condition is the overall state of a cluster.
type Condition string

// Cluster conditions. Clients are served only in Healthy and Degraded.
const (
	Healthy      Condition = "healthy"   // no problem degrades the cluster
	Degraded     Condition = "degraded"  // a problem degrades the cluster
	Promoting    Condition = "promoting" // a new leader is waiting for its quorum
	Inquorate    Condition = "no quorum" // too few nodes are reachable, in sync or able to vote
	Stalled      Condition = "stalled"   // the leader has a quorum, but confirms no send or accepts no client
	Leaderless   Condition = "no leader" // no node leads, or the leader is halted or rebuilds its index
	Undetermined Condition = "unknown"   // the caller cannot observe enough nodes
)

// Serves reports whether a leader serves clients.
func (c Condition) Serves() bool { return c == Healthy || c == Degraded }

// Health is the result of [Find].
type Health struct {
	Condition Condition
	// Reason summarizes why the cluster is not healthy, on one line without control characters. It
	// is empty if the cluster is healthy.
	Reason string
	Leader *adminapi.Status // leader of the newest epoch, even if it does not serve; nil without its status
	// LeaderID names the leader. If Leader is nil, it is the leader that the followers are connected to.
	// It is empty if no leader is known.
	LeaderID string
	// Connected lists the nodes without a status that have a working replication link according to
	// the other end of that link. It can include the leader.
	Connected []string
	// SilentQuorum is true if no responding node serves clients, and a quorum of the members does not respond.
	// Those members may serve clients behind a network partition, whatever the condition is.
	SilentQuorum bool
	// ZooKeeper counts the ZooKeeper servers, as the nodes see them.
	ZooKeeper Ensemble
	// Problems is sorted by importance. It omits a connected follower that has been out of sync for
	// less than 5 s, and a recent [adminapi.BrokenPath], although both degrade the cluster.
	Problems []Problem
}

// Find returns the health of a cluster. Its cost and the size of its result do not depend on the
// number of queues.
func Find(c Cluster) Health {
	f := newFinder(c)
	f.checkCluster()
	return f.result()
}

// A finder holds the input and the result of one evaluation.
type finder struct {
	Cluster
	local  bool // the input is a node's own status, and the result describes only that node's view
	leader *adminapi.Status
	// witness is a follower that is connected to a leader whose status the input lacks, or nil.
	witness    *adminapi.Status
	unobserved []adminapi.NodeReport // nodes whose only known problem is the caller's failed request
	second     secondCluster

	unavailable Condition // result of findAvailability; empty if the leader serves
	reasons     []string  // clauses of Health.Reason
	list        []Problem
}

// newFinder drops the silent non-members and a second cluster, and determines the newest epoch and its leader.
func newFinder(c Cluster) *finder {
	f := &finder{Cluster: c}
	f.Nodes = slices.DeleteFunc(slices.Clone(c.Nodes), func(n adminapi.NodeReport) bool {
		return n.Status == nil && f.isNonMember(n)
	})
	f.separateSecondCluster()
	for s := range f.members {
		f.Epoch = max(f.Epoch, s.Epoch)
	}
	f.Outage = f.outageWithStartingNodes()
	f.leader = f.findLeader()
	f.witness = f.findWitness()
	return f
}

// findLeader returns the leader of the newest epoch that ZooKeeper or a member knows, or nil.
func (f *finder) findLeader() *adminapi.Status {
	for s := range f.members {
		if s.Role == adminapi.RoleLeader && s.Epoch == f.Epoch {
			return s
		}
	}
	return nil
}

// isNonMember reports whether a node is neither one of the members nor a leader, follower or
// learner. It returns false if the members are unknown.
func (f *finder) isNonMember(n adminapi.NodeReport) bool {
	if n.Status != nil {
		switch n.Status.Role {
		case adminapi.RoleLeader, adminapi.RoleFollower, adminapi.RoleLearner:
			return false
		}
	}
	return len(f.Members) > 0 && !slices.Contains(f.Members, n.Node)
}

// serves reports whether the leader serves clients.
// f.leader is nil if only the followers show that the leader serves.
func (f *finder) serves() bool { return f.unavailable == "" }

// condition returns the condition that results from the problems found so far.
func (f *finder) condition() Condition {
	switch {
	case !f.serves():
		return f.unavailable
	case slices.ContainsFunc(f.list, func(p Problem) bool { return p.Degrades }):
		return Degraded
	}
	return Healthy
}

// result removes the problems that other problems explain, and returns the health.
func (f *finder) result() Health {
	f.removeConsequences()
	h := Health{Condition: f.condition(), Reason: escape.Text(strings.Join(f.reasons, "; ")), Leader: f.leader}
	h.LeaderID = f.leaderID()
	h.SilentQuorum = f.silentQuorum() != nil
	for _, n := range f.Nodes {
		if f.isConnected(n) {
			h.Connected = append(h.Connected, n.Node)
		}
	}
	h.ZooKeeper = f.countZooKeeperServers()
	h.Problems = slices.DeleteFunc(f.sortProblems(), func(p Problem) bool { return p.recent })
	return h
}

// addReason adds a clause to Health.Reason, unless the clause is empty.
func (f *finder) addReason(reason string) {
	if reason != "" {
		f.reasons = append(f.reasons, reason)
	}
}

// sortProblems sorts f.list in place by severity and then in the order of Kinds, and returns it.
func (f *finder) sortProblems() []Problem {
	slices.SortStableFunc(f.list, func(a, b Problem) int {
		bySeverity := cmp.Compare(a.Severity, b.Severity) // "critical" sorts before "warning"
		byKind := slices.Index(Kinds, a.Kind) - slices.Index(Kinds, b.Kind)
		return cmp.Or(bySeverity, byKind)
	})
	return f.list
}

// add completes and appends a problem. Its cause is the state, the duration and the detail, in that
// order. Without a state, the duration follows the detail. The age is negative if it is unknown.
func (f *finder) add(p Problem, age time.Duration, state, detail string) {
	if age >= 0 {
		p.Since = f.Now.Add(-age)
		p.Seconds = new(int64(age / time.Second))
		duration := textfmt.CoarseDuration(age)
		if p.AtLeast {
			duration = "at least " + duration
		}
		if state != "" {
			p.age = " for " + duration
			state += p.age
		} else {
			p.age = " (reported for " + duration + ")"
			detail += p.age
		}
	}
	p.Severity = cmp.Or(p.Severity, Warning)
	p.Count = max(p.Count, 1)
	p.Label = cmp.Or(p.Label, escape.Name(p.Name), string(p.Object))
	p.Cause = escape.Text(state + detail)
	p.Remedy = escape.Text(p.Remedy)
	f.list = append(f.list, p)
	if p.Degrades {
		f.addReason(p.reason)
	}
}

// unknownAge is the age of a problem whose start is unknown. It is less than every known age.
const unknownAge time.Duration = -1

// ageAt returns the time from since to now, which is at least 0. It returns unknownAge if a time is missing.
func ageAt(now, since time.Time) time.Duration {
	if now.IsZero() || since.IsZero() {
		return unknownAge
	}
	return max(now.Sub(since), 0)
}

// wholeCluster is the name in a symptom that concerns no single node; see finder.age.
const wholeCluster = ""

// observedAge returns the age of a symptom according to Cluster.Onsets, or unknownAge.
func (f *finder) observedAge(kind Kind, name string) time.Duration {
	for _, onset := range f.Onsets {
		if Kind(onset.Kind) == kind && onset.Name == name {
			return ageAt(f.Now, onset.Since)
		}
	}
	return unknownAge
}

// age returns the longest time for which the caller or any node has seen a symptom, or unknownAge.
func (f *finder) age(kind Kind, name string) time.Duration {
	age := f.observedAge(kind, name)
	for s := range f.statuses {
		age = max(age, symptomAge(s, kind, name))
	}
	return age
}

// symptomAge returns the longest time for which one node has seen a symptom, or unknownAge.
func symptomAge(s *adminapi.Status, kind Kind, name string) time.Duration {
	age := unknownAge
	for _, symptom := range s.History.Symptoms {
		if Kind(symptom.Kind) == kind && symptom.Name == name {
			age = max(age, ageAt(s.Now, symptom.Since))
		}
	}
	return age
}

// statuses iterates over the nodes that have responded.
func (f *finder) statuses(yield func(*adminapi.Status) bool) {
	for _, n := range f.Nodes {
		if n.Status == nil || n.ExpectedDown {
			continue
		}
		if !yield(n.Status) {
			return
		}
	}
}

// members is like statuses, but omits non-members.
func (f *finder) members(yield func(*adminapi.Status) bool) {
	for _, n := range f.Nodes {
		if n.Status == nil || n.ExpectedDown || f.isNonMember(n) {
			continue
		}
		if !yield(n.Status) {
			return
		}
	}
}
