package history

import (
	"cmp"
	"slices"
	"time"

	"baton/node/adminapi"
)

// Sample describes the cluster at one time, or during an interval if it was merged from several samples. A merged
// sample has the worst state and the largest figures of its interval. Recordings and records store samples as JSON.
type Sample struct {
	From, To int64 // Unix times of the first and the last observation, in milliseconds
	AfterGap bool  `json:",omitempty"` // the time between the previous sample and From was not observed

	// The leader committed Sends messages to queues within SendsMS milliseconds. Both are 0 if the sample has
	// no new status of a leader that serves clients.
	Sends, SendsMS uint64 `json:",omitempty"`
	Outage         bool   `json:",omitempty"` // no leader served clients; never set in a record

	Epoch     uint64 // newest epoch at the time To
	Winner    string // elected leader of Epoch; empty during the election
	ZooKeeper Activity
	Nodes     []NodeSample
	// Queues holds the queues that changed the most, and the deepest ones.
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
// observation, so it shows a change even if the previous sample omits the queue.
type QueueSample struct {
	Name    string
	Depth   uint64 `json:",omitempty"` // highest depth
	Low     uint64 `json:",omitempty"` // lowest depth
	Planned bool   `json:",omitempty"` // the demo causes the backlog on purpose
}

// Activity is the part that a node or ZooKeeper had in a [Sample]. A greater value is a worse state.
type Activity uint8

// Activities. Stored files contain these numbers. ZooKeeper is Serving, Electing, Silent or Down.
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
	Silent   // does not respond to the observer
	Paused
	Down
)

// ActivityOf classifies the role and the state of a status. The state of a follower can also be its leader's view of it.
func ActivityOf(role, state string) Activity {
	switch role {
	case adminapi.RoleLeader:
		return cmp.Or(leaderActivities[state], Serving)
	case adminapi.RoleFollower:
		return cmp.Or(followerActivities[state], Electing)
	}
	return cmp.Or(roleActivities[role], Silent)
}

var (
	leaderActivities = map[string]Activity{
		adminapi.StatePromoting: Electing,
		adminapi.StateNoQuorum:  Inquorate,
		adminapi.StateStalled:   Stalled,
		adminapi.StateHalted:    Stalled,
	}
	followerActivities = map[string]Activity{
		adminapi.StateInSync:     Following,
		adminapi.StateCatchingUp: CatchingUp,
		adminapi.StateLagging:    CatchingUp,
		adminapi.StateDataLost:   Excluded,
		adminapi.StateUnwritable: Excluded,
	}
	roleActivities = map[string]Activity{
		adminapi.RoleLearner:  CatchingUp,
		adminapi.RoleElecting: Electing,
		adminapi.RoleStarting: Starting,
		adminapi.RoleRefused:  Excluded,
		adminapi.RoleFailed:   Excluded,
		adminapi.RoleStopping: Down,
	}
)

// SetLag sets Behind from the lag of a node whose Activity is set. A lag can be NaN.
func (n *NodeSample) SetLag(bytes, seconds float64) {
	const visibleLagAfter = 0.1 // seconds of lag below which a follower that is in sync counts as not behind
	keepsUp := n.Activity == Following && seconds < visibleLagAfter
	if bytes > 0 && !keepsUp {
		n.Behind = uint64(bytes)
	}
}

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

// mergeQueues returns the union of two lists. It keeps at most QueuesMax queues.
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
	return selectQueues(merged, QueuesMax)
}

// selectQueues returns at most limit queues. Up to half of them have the widest ranges, and the others are the deepest.
// A large backlog that no longer changes therefore remains.
func selectQueues(all []QueueSample, limit int) []QueueSample {
	selected := make([]QueueSample, 0, min(len(all), limit))
	fill := func(size int, value func(QueueSample) uint64) {
		compare := func(a, b QueueSample) int {
			if value(a) != value(b) {
				return cmp.Compare(value(b), value(a))
			}
			return cmp.Compare(a.Name, b.Name)
		}
		fixed := len(selected)
		for _, q := range all {
			losesToLast := len(selected) == size && compare(q, selected[size-1]) >= 0
			if losesToLast || slices.Contains(selected[:fixed], q) {
				continue
			}
			at, _ := slices.BinarySearchFunc(selected[fixed:], q, compare)
			selected = slices.Insert(selected[:min(len(selected), size-1)], fixed+at, q)
		}
	}
	fill(limit/2, func(q QueueSample) uint64 { return q.Depth - q.Low })
	selected = slices.DeleteFunc(selected, func(q QueueSample) bool { return q.Depth == q.Low })
	fill(limit, func(q QueueSample) uint64 { return q.Depth })
	return selected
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
