package data

import (
	"cmp"
	"math/bits"
	"slices"

	"baton/node/health"
)

// statusOrder lists the statuses of queues with a problem, least urgent first.
var statusOrder = []string{
	health.StatusNoConsumers,
	health.StatusAlarm,
	health.StatusGrowing,
	health.StatusExpiring,
	health.StatusNotConsumed,
	health.StatusPaused,
	health.StatusDeadLettering,
	health.StatusStalled,
	health.StatusFull,
}

// HasProblem reports whether the status of the queue needs attention.
func (q *QueueRow) HasProblem() bool {
	status := health.QueueStatus(q.Queue)
	if status == health.StatusNoConsumers {
		// This status is normal for a dead-letter queue, so it counts only if the leader reports a symptom.
		return q.Symptom != ""
	}
	return status != health.StatusOK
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
		rank = float64(1 + slices.Index(statusOrder, health.QueueStatus(q.Queue)))
	}
	if q.Depth == 0 || q.HasNormalBacklog() {
		return rank / float64(1+len(statusOrder))
	}
	return rank*problemWeight + float64(q.Depth)
}

// RankQueues returns at most limit queues, beginning with those whose depth has changed the most. The function
// depths returns the lowest and the highest depth of a queue in the period of interest.
//
// Changes are compared by their power of two, so that similar queues do not displace each other. The variation of a
// normal backlog is no change. Ties are ordered by [QueueRow.Urgency], and then as in the input.
func RankQueues(queues []QueueRow, limit int, depths func(*QueueRow) (low, high uint64)) []*QueueRow {
	type rank struct {
		queue   *QueueRow
		change  int
		urgency float64
	}
	var ranks []rank // the first queues so far, in order
	for i := range queues {
		q := &queues[i]
		r := rank{queue: q, urgency: q.Urgency()}
		low, high := depths(q)
		isNormal := q.Consumers > 0 && float64(high) <= NormalBacklog(q.OutRate)
		if !isNormal {
			r.change = bits.Len64(high - low)
		}
		at := len(ranks)
		for at > 0 && cmp.Or(cmp.Compare(r.change, ranks[at-1].change), cmp.Compare(r.urgency, ranks[at-1].urgency)) > 0 {
			at--
		}
		if at < limit {
			ranks = slices.Insert(ranks[:min(len(ranks), limit-1)], at, r)
		}
	}
	first := make([]*QueueRow, len(ranks))
	for i := range first {
		first[i] = ranks[i].queue
	}
	return first
}

// recentDepths returns the lowest and the highest depth of the last [TrendLength] seconds.
func (q *QueueRow) recentDepths() (low, high uint64) {
	low, high = q.Depth, q.Depth
	for _, depth := range q.Trend {
		low = min(low, uint64(depth))
		high = max(high, uint64(depth))
	}
	return low, high
}
