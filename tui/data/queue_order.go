package data

import (
	"slices"

	"baton/node/adminapi/problem"
)

// statusOrder lists the statuses of queues with a problem, least urgent first.
var statusOrder = []string{
	problem.StatusNoConsumers,
	problem.StatusAlarm,
	problem.StatusGrowing,
	problem.StatusExpiring,
	problem.StatusNotConsumed,
	problem.StatusPaused,
	problem.StatusDeadLettering,
	problem.StatusStalled,
	problem.StatusFull,
}

// HasProblem reports whether the status of the queue needs attention.
func (q *QueueRow) HasProblem() bool {
	status := problem.QueueStatus(q.Queue)
	if status == problem.StatusNoConsumers {
		// This status is normal for a dead-letter queue, so it counts only if the leader reports a symptom.
		return q.Symptom != ""
	}
	return status != problem.StatusOK
}

// HasNormalBacklog reports whether the queue holds only the few messages that are passing through it.
func (q *QueueRow) HasNormalBacklog() bool {
	return q.InTransit() && float64(q.Depth) <= NormalBacklog(q.OutRate)
}

// Urgency returns the key that sorts queues by problem, and then by depth. The queue with the highest key comes
// first. A normal backlog counts as 0, so that busy queues do not swap their places. An empty queue follows every
// queue with a backlog, even if it has a problem.
func (q *QueueRow) Urgency() float64 {
	const problemWeight = 1 << 48 // exceeds every depth
	rank := 0.0
	if q.HasProblem() {
		rank = float64(1 + slices.Index(statusOrder, problem.QueueStatus(q.Queue)))
	}
	if q.Depth == 0 || q.HasNormalBacklog() {
		return rank / float64(1+len(statusOrder))
	}
	return rank*problemWeight + float64(q.Depth)
}

// UrgentQueues returns the first [HistoryQueues] queues in the order of [QueueRow.Urgency], and then of their
// names. The result is not nil, and points into s.Queues.
func (s *Snapshot) UrgentQueues() []*QueueRow {
	first := make([]*QueueRow, 0, HistoryQueues+1)
	for i := range s.Queues {
		q := &s.Queues[i]
		urgency := q.Urgency()
		place := len(first)
		for place > 0 && urgency > first[place-1].Urgency() {
			place--
		}
		first = slices.Insert(first, place, q)
		first = first[:min(HistoryQueues, len(first))]
	}
	return first
}
