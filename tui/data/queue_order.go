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
// first. A normal backlog counts as 0, so that busy queues do not swap their places.
func (q *QueueRow) Urgency() float64 {
	const problemWeight = 1 << 48 // exceeds every depth
	key := 0.0
	if q.HasProblem() {
		rank := 1 + slices.Index(statusOrder, problem.QueueStatus(q.Queue))
		key = float64(rank) * problemWeight
	}
	if !q.HasNormalBacklog() {
		key += float64(q.Depth)
	}
	return key
}
