package data

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMissingMessagesAreLostWhenTheQueuesStayEmpty(t *testing.T) {
	s := &Snapshot{
		At:     time.Unix(0, 0),
		Leader: "n1",
		Nodes:  []Node{{ID: "n1", Fresh: Fresh, State: StateLeader}},
		Queues: make([]QueueRow, 1),
		Ledger: Ledger{Received: 100, Outstanding: 30},
	}
	var c lossCounter
	lostAfter := func(seconds int) (lost uint64) {
		for range seconds {
			s.At = s.At.Add(time.Second)
			lost = c.update(s)
		}
		return lost
	}

	s.Queues[0].Depth = 30
	require.Zero(t, lostAfter(10), "the consumers are paused")
	s.Queues[0].Depth = 0
	s.Nodes[0].Log.Commit = 1
	require.Zero(t, lostAfter(10), "the leader's index is behind")
	s.Nodes[0].Log.Applied = 1
	s.QueuesStale = true
	require.Zero(t, lostAfter(10), "the depths are old")
	s.QueuesStale = false
	require.Zero(t, lostAfter(1))
	require.EqualValues(t, 30, lostAfter(3))

	s.Queues[0].Depth = 5
	s.Ledger.Outstanding = 35
	require.EqualValues(t, 30, lostAfter(10), "the loss remains when the producers continue")
	s.Ledger.Outstanding = 0
	require.Zero(t, lostAfter(1))
}

func TestLossIsUnknownAfterAFailoverWithAWeakSyncMode(t *testing.T) {
	for mode, isWeak := range map[string]bool{"local_disk": true, "quorum_mem": true, "quorum_disk": false} {
		s := &Snapshot{Leader: "n1", Nodes: []Node{{ID: "n1", Fresh: Fresh, State: StateLeader}}}
		s.Nodes[0].Status.Sync = mode
		var c lossCounter
		isUnknown := func(epoch, outstanding uint64) bool {
			s.Epoch = epoch
			s.Ledger.Outstanding = outstanding
			s.Ledger.Unverified = c.updateUnverified(s)
			return s.LossUnknown()
		}
		require.False(t, isUnknown(1, 0), mode)
		require.False(t, isUnknown(1, 90), "%s: a backlog is no loss", mode)
		require.Equal(t, isWeak, isUnknown(2, 90), mode)
		require.Equal(t, isWeak, isUnknown(2, 13), mode)
		require.False(t, isUnknown(2, 0), "%s: all messages have arrived", mode)
		s.Ledger.Lost = 13
		require.False(t, isUnknown(3, 13), "%s: the loss is counted", mode)
	}
}
