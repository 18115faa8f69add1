package repl_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/repl"
	"baton/repl/quorum"
	"baton/store/record"
)

// exhaustedLog refuses every batch while full is set, as if the disk reserve were
// used up as well.
type exhaustedLog struct {
	*memLog
	full atomic.Bool
}

func (l *exhaustedLog) Append(e record.Epoch, commit record.Position, b *record.Batch) (record.Position, error) {
	if l.full.Load() {
		return 0, repl.ErrFull
	}
	return l.memLog.Append(e, commit, b)
}

func TestSetMembershipIsNotCommittedUntilItsRecordIsAppended(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := &exhaustedLog{}
		a, b, c := startThreeNodes(t, func(c *repl.LeaderConfig) { log.memLog, c.Log = c.Log.(*memLog), log })
		agreed := func() bool { return a.leader.Status().MembershipCommitted }
		eventually(t, agreed, "the initial membership is agreed")
		old := map[string]string{"n1": a.id.Incarnation, "n2": b.id.Incarnation, "n3": c.id.Incarnation}
		joint := quorum.Membership{
			Replicas: 1,
			Members:  map[string]string{"n1": a.id.Incarnation},
			Version:  1,
			Outgoing: quorum.Configuration{Replicas: 3, Members: old},
		}

		log.full.Store(true)
		require.ErrorIs(t, a.leader.SetMembership(nil, joint), repl.ErrFull)
		require.False(t, agreed(), "no log contains the new membership")

		log.full.Store(false)
		require.NoError(t, a.leader.SetMembership(nil, joint))
		eventually(t, agreed, "the new membership is agreed")
	})
}
