package data

import (
	"slices"
	"time"
)

// lossDelay is how long the queues must stay empty before a missing message counts as lost. It exceeds the
// interval at which the queues are polled.
const lossDelay = 2 * time.Second

// lossCounter counts the confirmed messages that no consumer has received, although all queues are empty. The load
// generator finds a loss only after many later messages, so it finds none while its producers are stopped.
type lossCounter struct {
	since                 time.Time // since when the queues are empty and the counters are unchanged; zero otherwise
	received, outstanding uint64
	lost                  uint64

	weakSync   bool   // the cluster has used a sync mode that can lose confirmed messages
	epoch      uint64 // epoch of the previous snapshot
	unverified bool
}

// update observes a derived snapshot, and returns the number of lost messages. A message that arrives later
// reduces the number.
func (c *lossCounter) update(s *Snapshot) uint64 {
	l := s.Ledger
	unchanged := l.Received == c.received && l.Outstanding == c.outstanding
	c.received = l.Received
	c.outstanding = l.Outstanding
	switch {
	case !unchanged || !s.hasEmptyQueues():
		c.since = time.Time{}
	case c.since.IsZero():
		c.since = s.At
	case s.At.Sub(c.since) >= lossDelay:
		c.lost = l.Outstanding
	}
	c.lost = min(c.lost, l.Outstanding)
	return c.lost
}

// updateUnverified observes a derived snapshot, and returns the value of [Ledger.Unverified]. In a cluster that has
// used a weak sync mode, it is true from the failure of a leader until every confirmed message has arrived.
func (c *lossCounter) updateUnverified(s *Snapshot) bool {
	c.weakSync = c.weakSync || !s.SyncMode().Durable()
	hasStaleLeader := slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.StaleLeader })
	switch {
	case s.Ledger.Outstanding == 0:
		c.unverified = false
	case s.Epoch != c.epoch || s.PromotedLeader() == nil || hasStaleLeader:
		c.unverified = c.weakSync
	}
	c.epoch = s.Epoch
	return c.unverified
}

// hasEmptyQueues reports whether the leader has applied every confirmed write, and reports no message in any queue.
func (s *Snapshot) hasEmptyQueues() bool {
	leader := s.PromotedLeader()
	if leader == nil || s.QueuesStale || leader.Log.Applied < leader.Log.Commit {
		return false
	}
	return !slices.ContainsFunc(s.Queues, func(q QueueRow) bool { return q.Depth > 0 })
}

// Lost returns the number of lost messages. The current step of a lesson can count them before the console does.
func (s *Snapshot) Lost() uint64 {
	l := s.Lesson
	if l == nil || l.Step < 0 || l.Step >= len(l.Steps) {
		return s.Ledger.Lost
	}
	return max(s.Ledger.Lost, l.Steps[l.Step].Results.Lost())
}

// LossUnknown reports whether screens must not state [Snapshot.Lost]. A loss is found only after the
// failover, so it is also unknown in the replay of one.
func (s *Snapshot) LossUnknown() bool {
	return s.ReplaysFailover() || (s.Ledger.Unverified && s.Lost() == 0)
}

// ReplaysFailover reports whether s is part of the replay of a failover.
func (s *Snapshot) ReplaysFailover() bool { return s.Playback != nil && s.Playback.Failover }
