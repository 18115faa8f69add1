package repl_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/repl"
)

func TestStalledCatchUpIsReportedAndResumes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var skew atomic.Int64
		a := newNode(t, "n1")
		b := newNode(t, "n2")
		c := newNode(t, "n3")
		a.lead(1, []*node{b, c}, func(cfg *repl.LeaderConfig) {
			cfg.Now = func() time.Time { return time.Now().Add(time.Duration(skew.Load())) }
		})
		b.follow(a, 1)
		body := strings.Repeat("x", 1<<20)
		for range 20 { // more than one round of the pacer
			a.mustCommit(body)
		}
		c.log.HoldWrites(true)
		c.follow(a, 1)
		var got *repl.CatchUp
		eventually(t, func() bool {
			skew.Add(int64(100 * time.Millisecond))
			got = a.leader.Status().Followers[1].CatchUp
			return got != nil && got.Stalled
		}, "the catch-up is reported as stalled")
		require.False(t, got.Throttling)
		require.Zero(t, got.ETA)
		a.mustCommit(body)

		c.log.HoldWrites(false)
		eventually(t, func() bool {
			a.mustCommit("m")
			return a.leader.Status().Quorum.InSync == 3
		}, "the follower is in sync under load")
		require.Nil(t, a.leader.Status().Followers[1].CatchUp)
		sameLogs(t, a, b, c)
	})
}

func TestLagIsMeasuredFromTheLastKnownPosition(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, c := startThreeNodes(t)
		a.mustCommit(strings.Repeat("x", 1<<20))
		sameLogs(t, a, b, c)
		had := c.log.Positions().Append
		b.follower.Stop()
		c.follower.Stop()
		b.lead(2, []*node{a, c})
		require.False(t, b.leader.Status().Followers[1].LagKnown, "n3 has not connected to this leader")

		c.log.HoldWrites(true)
		defer c.log.HoldWrites(false)
		c.follow(b, 2)
		eventually(t, func() bool {
			f := b.leader.Status().Followers[1]
			require.LessOrEqual(t, f.LagBytes, uint64(b.log.Positions().Append-had))
			return f.LagKnown && f.LagBytes > 0
		}, "the leader reports the lag of n3")
	})
}
