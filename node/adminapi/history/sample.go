package history

import (
	"cmp"
	"slices"
	"time"

	"baton/node/adminapi"
)

// Sample describes the cluster at one time, or during an interval if it was merged from several samples. A merged
// sample has the worst state and the largest figures of its interval. Recordings store samples as JSON.
type Sample struct {
	From, To int64 // Unix times of the first and the last observation, in milliseconds
	AfterGap bool  `json:",omitempty"` // the console did not observe the time between the previous sample and From

	// The leader committed Sends messages to queues within SendsMS milliseconds. Both are 0 if the sample has
	// no new status of a leader that serves clients.
	Sends, SendsMS uint64 `json:",omitempty"`
	Outage         bool   `json:",omitempty"` // the console saw that no leader served clients

	Epoch     uint64 // newest epoch at the time To
	Winner    string // elected leader of Epoch; empty during the election
	ZooKeeper Activity
	Nodes     []NodeSample
	// Queues holds the queues that changed the most in the last minute.
	// It is empty if the depths were unknown.
	Queues []QueueSample `json:",omitempty"`
}

// NodeSample is the state of one node in a [Sample].
type NodeSample struct {
	ID       string
	Activity Activity
	Leader   string `json:",omitempty"` // the node that this node follows
	Behind   uint64 `json:",omitempty"` // lag in bytes; 0 if it is unknown or less than 0.1 s
}

// QueueSample is the range of the depth of one queue in a [Sample]. The range includes the depth in the previous
// snapshot, so it shows a change even if the previous sample omits the queue.
type QueueSample struct {
	Name    string
	Depth   uint64 `json:",omitempty"` // highest depth
	Low     uint64 `json:",omitempty"` // lowest depth
	Planned bool   `json:",omitempty"` // the demo causes the backlog on purpose
}

// Activity is the part that a node or ZooKeeper had in a [Sample]. A greater value is a worse state.
type Activity uint8

// Activities. ZooKeeper is Serving, Electing, Silent or Down.
const (
	Unobserved Activity = iota
	Serving             // leads and serves clients; at most one node of a sample does
	Following
	Electing
	CatchingUp
	Stalled   // leads a quorum, but confirms no send
	Inquorate // leads without a quorum
	Replaced  // claims to lead an outdated epoch
	Starting
	Excluded // runs, but cannot join the cluster
	Silent   // does not respond to the console
	Paused
	Down
)

// SendsBetween returns the number of committed messages and the milliseconds between two statuses. Both are 0
// unless the statuses are from the same leadership.
func SendsBetween(older, newer *adminapi.Status) (sends, ms uint64) {
	if older == nil || newer == nil || older.Epoch != newer.Epoch {
		return 0, 0
	}
	elapsed := newer.Now.Sub(older.Now).Round(time.Millisecond)
	if elapsed <= 0 || newer.Counters.Enqueued < older.Counters.Enqueued {
		return 0, 0
	}
	return newer.Counters.Enqueued - older.Counters.Enqueued, uint64(elapsed.Milliseconds())
}

// Observed reports whether s is not the zero Sample.
func (s *Sample) Observed() bool { return s.To != 0 }

// Node returns the sample of a node. Its activity is [Unobserved] if s does not include the node.
func (s *Sample) Node(id string) NodeSample {
	for _, n := range s.Nodes {
		if n.ID == id {
			return n
		}
	}
	return NodeSample{}
}

// Queue returns the sample of a queue, and reports whether s includes it.
func (s *Sample) Queue(name string) (QueueSample, bool) {
	for _, q := range s.Queues {
		if q.Name == name {
			return q, true
		}
	}
	return QueueSample{}, false
}

// mergeSamples returns one sample for the interval of two consecutive ones. It has the nodes of the later sample,
// and the queues that changed the most.
func mergeSamples(earlier, later Sample) Sample {
	merged := later
	merged.From = earlier.From
	merged.AfterGap = earlier.AfterGap
	merged.Sends += earlier.Sends
	merged.SendsMS += earlier.SendsMS
	merged.Outage = earlier.Outage || later.Outage
	merged.ZooKeeper = max(earlier.ZooKeeper, later.ZooKeeper)

	merged.Nodes = slices.Clone(later.Nodes)
	for i := range merged.Nodes {
		n := &merged.Nodes[i]
		before := earlier.Node(n.ID)
		if n.Activity != Unobserved && before.Activity > n.Activity {
			n.Activity = before.Activity
			n.Leader = before.Leader
		}
		n.Behind = max(n.Behind, before.Behind)
	}

	merged.Queues = mergeQueues(earlier.Queues, later.Queues)
	return merged
}

// mergeQueues returns the union of two lists. It keeps the QueuesMax queues with the widest ranges.
func mergeQueues(earlier, later []QueueSample) []QueueSample {
	merged := slices.Clone(later)
	for _, q := range earlier {
		i := slices.IndexFunc(merged, func(other QueueSample) bool { return other.Name == q.Name })
		if i < 0 {
			merged = append(merged, q)
		} else {
			merged[i] = merged[i].Merge(q)
		}
	}
	if len(merged) <= QueuesMax {
		return merged
	}
	slices.SortStableFunc(merged, func(a, b QueueSample) int { return cmp.Compare(b.Depth-b.Low, a.Depth-a.Low) })
	return slices.Clone(merged[:QueuesMax])
}

// Merge returns a sample that covers two samples of one queue. If q is the zero value, it returns other.
func (q QueueSample) Merge(other QueueSample) QueueSample {
	if q == (QueueSample{}) {
		return other
	}
	q.Low = min(q.Low, other.Low)
	q.Depth = max(q.Depth, other.Depth)
	q.Planned = q.Planned || other.Planned
	return q
}
