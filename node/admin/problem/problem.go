// Package problem derives the list of a cluster's problems from the status of its nodes. The
// console, baton status and the metrics all use [Find].
//
// Some problems are visible only over time. Each node therefore passes periodic samples to a
// tracker, and publishes the result as [adminapi.Status.History]. A caller needs only one status
// per node to get causes and durations.
//
// The package is pure: it uses no clock, goroutine, file or socket.
package problem

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/escape"
	"baton/node/textfmt"
)

// Kind identifies the rule that found a problem. The values appear in JSON output and in metrics.
type Kind string

// Problem kinds. The manual lists their thresholds and remedies.
const (
	NoLeader          Kind = "no-leader"
	QuorumLost        Kind = "quorum-lost"
	Halted            Kind = "halted"
	ZooKeeperLost     Kind = "zookeeper-unreachable"
	DiskFull          Kind = "disk-full"
	DiskSlow          Kind = "disk-slow"
	CorruptLog        Kind = "corrupt-log"
	RedundancyLost    Kind = "redundancy-lost"
	FollowerLagging   Kind = "follower-lagging"
	DiskFilling       Kind = "disk-filling"
	QueueFull         Kind = "queue-full"
	ConsumerStalled   Kind = "consumer-stalled"
	DeadLettering     Kind = "dead-lettering"
	QueuePaused       Kind = "queue-paused"
	NoConsumers       Kind = "no-consumers"
	TopicBlocked      Kind = "topic-blocked"
	TopicDropping     Kind = "topic-dropping"
	OldTransaction    Kind = "old-transaction"
	QueueAlarm        Kind = "queue-alarm"
	RepeatedElections Kind = "repeated-elections"
	QuarantinedLog    Kind = "quarantined-log"
	CertificateExpiry Kind = "certificate-expiry"
	ClockSkew         Kind = "clock-skew"
	Configuration     Kind = "configuration"
)

// Kinds lists all kinds. Problems of equal severity are sorted in this order, which puts causes
// before their effects.
var Kinds = []Kind{NoLeader, QuorumLost, Halted, ZooKeeperLost, DiskFull, DiskSlow, CorruptLog, RedundancyLost, FollowerLagging,
	DiskFilling, QueueFull, ConsumerStalled, DeadLettering, QueuePaused, NoConsumers, TopicBlocked, TopicDropping, OldTransaction,
	QueueAlarm, RepeatedElections, QuarantinedLog, CertificateExpiry, ClockSkew, Configuration}

// Severity is the urgency of a problem.
type Severity string

// Severities.
const (
	Critical Severity = "critical" // clients are not served, or the cluster cannot fail over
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
)

// Problem is a condition that needs an operator's attention. Label, Cause, Action and Command
// contain no control characters. Name, Client and Origin are unescaped identifiers.
type Problem struct {
	Kind     Kind     `json:"kind"`
	Severity Severity `json:"severity"`
	Object   Object   `json:"object"`
	// Name is the node ID, queue name, topic name or transaction ID. It is empty for the cluster,
	// for ZooKeeper, and for a summary entry.
	Name  string `json:"name,omitempty"`
	Label string `json:"label"` // the object's name for display; never empty
	// Count is 1, except in a summary entry, which counts the problems that a node has omitted.
	Count int `json:"count"`

	Since   time.Time `json:"since,omitzero"`   // start by the caller's clock; zero if unknown
	Seconds int64     `json:"duration_seconds"` // time since the start; 0 if unknown

	// Cause is a phrase that follows the label, such as "down for 18s; one more failure loses
	// quorum". It includes the duration if that is known.
	Cause   string `json:"cause"`
	Action  string `json:"action"`  // the next step, as a sentence
	Command string `json:"command"` // shell command for that step, without connection flags

	Client string `json:"client,omitempty"` // responsible client, as accepted by baton client disconnect
	Origin string `json:"origin,omitempty"` // queue from which most dead letters come

	// Degrades is true if the cluster does not count as healthy while it has this problem.
	Degrades bool `json:"degrades"`

	reason string // sentence for DegradedReasons; empty if adminapi.Health.Reason covers the problem
}

// Same reports whether two evaluations describe the same problem of the same object.
func (p Problem) Same(other Problem) bool {
	return p.Kind == other.Kind && p.Object == other.Object && p.Name == other.Name
}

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
	// Outage is the reason from election.Diagnose. It explains a missing leader or quorum.
	Outage string
	// ZooKeeperUnreachable is true if the caller tried to reach ZooKeeper and failed.
	ZooKeeperUnreachable bool
}

// Find returns the problems of a cluster, most important first. It returns nil for a healthy
// cluster. Its cost and the length of its result do not depend on the number of queues.
func Find(c Cluster) []Problem {
	f := newFinder(c)
	f.checkCluster()
	return f.sorted()
}

// DegradedReasons returns a short sentence for each problem that degrades the cluster and is not
// part of [adminapi.Health.Reason].
func DegradedReasons(list []Problem) (reasons []string) {
	for _, p := range list {
		if p.Degrades && p.reason != "" {
			reasons = append(reasons, escape.Text(p.reason))
		}
	}
	return reasons
}

// A finder holds the input and the result of one evaluation.
type finder struct {
	Cluster
	health adminapi.Health
	list   []Problem

	lagGrace      time.Duration // a follower that has lagged for a shorter time is not reported
	followsLeader bool          // a leader exists, although the input lacks its status
}

func newFinder(c Cluster) *finder {
	c.Nodes = slices.DeleteFunc(slices.Clone(c.Nodes), func(n adminapi.NodeReport) bool { return n.Status == nil && n.IsNonMember(c.Members) })
	return &finder{Cluster: c, health: adminapi.AssessHealth(c.Members, c.Nodes), lagGrace: lagGrace}
}

func (f *finder) sorted() []Problem {
	slices.SortStableFunc(f.list, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Severity, b.Severity), slices.Index(Kinds, a.Kind)-slices.Index(Kinds, b.Kind))
	})
	return f.list
}

// add completes and appends a problem. Its cause is the state, the duration and the detail, in that
// order. Without a state, the duration follows the detail. The age is negative if it is unknown.
func (f *finder) add(p Problem, age time.Duration, state, detail string) {
	if age >= 0 {
		p.Since, p.Seconds = f.Now.Add(-age), int64(age/time.Second)
		if state != "" {
			state += " for " + textfmt.CoarseDuration(age)
		} else {
			detail += " (reported for " + textfmt.CoarseDuration(age) + ")"
		}
	}
	p.Severity, p.Count = cmp.Or(p.Severity, Warning), max(p.Count, 1)
	p.Label = cmp.Or(p.Label, escape.Name(p.Name), string(p.Object))
	p.Cause, p.Action = escape.Text(state+detail), escape.Text(p.Action)
	f.list = append(f.list, p)
}

const unknownAge time.Duration = -1

// age returns the longest time for which any node has had a symptom, or unknownAge.
func (f *finder) age(kind Kind, name string) time.Duration {
	age := unknownAge
	for s := range f.statuses {
		for _, x := range historyOf(s).Symptoms {
			if Kind(x.Kind) == kind && x.Name == name {
				age = max(age, s.Now.Sub(x.Since), 0)
			}
		}
	}
	return age
}

// statuses iterates over the nodes that have responded.
func (f *finder) statuses(yield func(*adminapi.Status) bool) {
	for _, n := range f.Nodes {
		if n.Status != nil && !n.ExpectedDown && !yield(n.Status) {
			return
		}
	}
}

func historyOf(s *adminapi.Status) adminapi.History {
	if s.History == nil {
		return adminapi.History{}
	}
	return *s.History
}
