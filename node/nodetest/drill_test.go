package nodetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/nodetest"
)

// heldProcess blocks in Kill, so that a test can inspect the cluster at the moment of the kill.
type heldProcess struct {
	killed  chan struct{} // closed by Kill
	release <-chan struct{}
}

func (heldProcess) Check(context.Context, node.Predecessor) error { return nil }

func (p heldProcess) Kill(time.Duration) {
	close(p.killed)
	<-p.release
}

// A follower that has not received the cause records a drill as a failure of the leader.
func TestFollowersKnowTheCauseBeforeADrillKillsTheLeader(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		// The delay exceeds the heartbeat interval, so answers to earlier heartbeats are always in transit.
		const heartbeatInterval = 50 * time.Millisecond
		const delay = 80 * time.Millisecond
		process := heldProcess{killed: make(chan struct{}), release: t.Context().Done()}
		c := nodetest.Start(t, nodetest.Config{Links: true, Edit: func(cfg *node.Config) {
			cfg.ElectionTimeout = 10 * heartbeatInterval
			cfg.Process = process
		}})
		leader := c.Healthy()
		for _, id := range c.Followers(leader) {
			c.Link(id, leader).Delay(delay)
		}
		c.Traffic("jobs").Send(3)

		_, err := adminOf(c, leader).Kill(c.RequestContext(), 0)
		require.NoError(t, err)
		<-process.killed
		for _, id := range c.Followers(leader) {
			require.Equal(t, adminapi.EndKill, c.Status(id).History.Service.Cause, id)
		}
	})
}
