package repl_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/repl"
	"baton/store/record"
)

// On a full disk, the leader refuses messages, still accepts acks, and keeps leading.
func TestLeaderSurvivesFullDisk(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, c := startThreeNodes(t)
		a.mustCommit("x")
		a.log.SetFull(true)
		err := result(t, a.propose("y"))
		require.ErrorIs(t, err, repl.ErrFull)
		require.NotErrorIs(t, err, repl.ErrLog)
		require.NotErrorIs(t, err, repl.ErrInDoubt, "nothing was appended")
		out := make(chan error, 1)
		batch := record.NewBatch(64)
		batch.Add(record.TypeAck, record.Ack{Queue: "q", Sequences: []record.Sequence{1}}.AppendTo)
		a.leader.Propose(batch, func(err error) { out <- err })
		require.NoError(t, result(t, out))
		a.log.SetFull(false)
		a.mustCommit("z")
		sameLogs(t, a, b, c)
		require.Zero(t, a.journal.count("log failed"))
	})
}

// A follower with a full disk keeps its link, does not block commits, and catches up later.
func TestFollowerCatchesUpAfterFullDisk(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, c := startThreeNodes(t)
		a.mustCommit("x")
		b.log.SetFull(true)
		end := b.log.Positions().Append
		for range 10 {
			a.mustCommit("y")
		}
		require.Equal(t, end, b.log.Positions().Append)
		require.True(t, b.follower.Status().Connected)
		b.log.SetFull(false)
		eventually(t, func() bool { return b.log.Positions().Append == a.log.Positions().Append }, "it catches up")
		sameLogs(t, a, b, c)
		require.Zero(t, b.journal.count("log failed"))
		require.Zero(t, b.journal.count("link lost"))

		// Stop ends the wait for disk space.
		b.log.SetFull(true)
		a.mustCommit("z")
		b.follower.Stop()
	})
}

// A follower that applies too slowly stops appending. It keeps its link and does not block commits.
func TestBackloggedFollowerLimitsOnlyItself(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, c := startThreeNodes(t)
		var backlogged atomic.Bool
		b.follow(a, 1, func(cfg *repl.FollowerConfig) { cfg.Backlogged = backlogged.Load })
		a.mustCommit("x")
		eventually(t, func() bool { return b.log.Positions().Append == a.log.Positions().Append }, "it is in sync")
		backlogged.Store(true)
		end := b.log.Positions().Append
		for range 10 {
			a.mustCommit("y")
		}
		require.Equal(t, end, b.log.Positions().Append)
		require.True(t, b.follower.Status().Connected)
		backlogged.Store(false)
		eventually(t, func() bool { return b.log.Positions().Append == a.log.Positions().Append }, "it catches up")
		sameLogs(t, a, b, c)
	})
}
