package dispatch

import (
	"context"

	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/term"
	"baton/node/pkg/sleep"
)

// autoBatchMax is the maximum number of ack sets in one proposal. A set holds the messages of one
// socket write.
const autoBatchMax = 1 << 10

// runAutoAcks proposes automatic acknowledgements, one batch at a time. Acks that arrive meanwhile
// form the next batch.
func (h *Hub) runAutoAcks() {
	h.autoAcks.Run(h.Term.Context(), autoBatchMax, h.proposeAcks)
}

// proposeAcks proposes automatic acks, and returns false if the leadership has ended. The clients
// already have the messages, so uncommitted acks are retried. A duplicate ack is harmless.
func (h *Hub) proposeAcks(list []*AckSet) bool {
	sets := mergeAdjacentSets(list)
	p := &proposal.Proposal{}
	AddAckRecords(p, sets) // the acks bypass p.Acks, because a refusal must not requeue the messages
	if p.HasRecords() {
		p.EnsureBatch(0).SetDeferrable()
	}
	outcome := h.Term.Commit(context.Background(), p)
	needsRetry := outcome.End != proposal.Committed && !outcome.Permanent
	if !needsRetry {
		return true
	}
	if outcome.End == proposal.Deposed {
		return false
	}

	// After a pause, retry the acks of the messages that still wait for their removal.
	if !sleep.For(h.Term.Context(), term.RetryInterval) {
		return false
	}
	for _, set := range sets {
		set.dispatcher.Update(func(q *queue.Queue) { set.Messages = q.Acking(set.Messages) })
		if len(set.Messages) > 0 {
			h.autoAcks.Add(set)
		}
	}
	return true
}

// mergeAdjacentSets merges adjacent sets for the same priority level of a queue. It modifies the list, which
// must not be empty.
func mergeAdjacentSets(list []*AckSet) []*AckSet {
	sets := list[:1]
	for _, set := range list[1:] {
		last := sets[len(sets)-1]
		isSameLevel := last.dispatcher == set.dispatcher && last.Priority == set.Priority
		if isSameLevel {
			last.Messages = append(last.Messages, set.Messages...)
		} else {
			sets = append(sets, set)
		}
	}
	return sets
}
