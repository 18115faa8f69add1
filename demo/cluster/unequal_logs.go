package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"baton/demo/load"
	"baton/demo/tcpproxy"
	"baton/node/pkg/sleep"
	"baton/repl/quorum"
)

// unequalLogsPoll is the polling interval of [Cluster.KillLeaderWithUnequalLogs]. It is short, because
// the wait adds to the lag of the followers.
const unequalLogsPoll = 2 * time.Millisecond

// KillLeaderWithUnequalLogs kills the leader so that the follower ahead has the longest log in the next
// election. The followers behind lose the records that are in transit to them, and the delays of all
// replication links end. It requires a load, and may block until ctx is cancelled.
//
// A delay alone does not ensure unequal logs, because a link can deliver its data after the kill.
func (c *Cluster) KillLeaderWithUnequalLogs(ctx context.Context, leader, ahead string, behind []string) error {
	l := c.Load()
	if l == nil {
		return ErrNoLoad
	}
	if c.cfg.Direct {
		return ErrDirect
	}
	// The first quorum that votes decides the election. If the followers behind could form one, the
	// surplus followers reach ZooKeeper only after the election.
	belowQuorum := quorum.Size(len(c.members())) - 1
	surplus := behind[min(len(behind), belowQuorum):]
	for _, m := range c.members() {
		if slices.Contains(surplus, m.name) {
			defer m.healLinks() // after the election
			for _, p := range m.zk {
				p.Partition(tcpproxy.PartitionSilent)
			}
		}
	}

	if err := c.createUnequalLogs(ctx, l, leader, ahead, behind); err != nil {
		c.resetLinks()
		return err
	}
	_, epoch := c.tracker.Leader()
	err := c.Do(ctx, "kill", leader)
	c.resetLinks()
	if err != nil || len(surplus) == 0 {
		return err
	}
	return c.waitEpochAfter(ctx, epoch)
}

// createUnequalLogs stops the replication to the followers behind, sends a message, and waits until the
// log of the follower ahead is longer than theirs can be.
func (c *Cluster) createUnequalLogs(ctx context.Context, l *load.Load, leader, ahead string, behind []string) error {
	var cutPosition uint64 // no follower behind can receive a record after this position
	err := l.SendAfter(ctx, func() (err error) {
		for _, name := range behind {
			c.links()[link{name, leader}].Partition(tcpproxy.PartitionToDialler)
		}
		const logStart = 0
		cutPosition, err = c.waitLogEnd(ctx, leader, logStart)
		return err
	})
	if err != nil {
		return err
	}
	_, err = c.waitLogEnd(ctx, ahead, cutPosition)
	return err
}

// resetLinks discards the data in transit on all replication links, and ends their delays and partitions.
func (c *Cluster) resetLinks() {
	for _, p := range c.links() {
		p.Delay(0)
		p.ResetConnections()
		p.Heal()
	}
}

// waitLogEnd waits until the log of a node ends after the given position, and returns its end.
func (c *Cluster) waitLogEnd(ctx context.Context, name string, after uint64) (uint64, error) {
	m, err := c.findMember(name)
	if err != nil {
		return 0, err
	}
	for {
		s := c.pollStatus(ctx, m)
		if s.Err == nil && s.Status.Positions.Append > after {
			return s.Status.Positions.Append, nil
		}
		if !sleep.For(ctx, unequalLogsPoll) {
			return 0, fmt.Errorf("wait for a write on %s: %w", name, errors.Join(s.Err, ctx.Err()))
		}
	}
}

// waitEpochAfter waits until a leader serves clients in an epoch after the given one.
func (c *Cluster) waitEpochAfter(ctx context.Context, epoch uint64) error {
	for sleep.For(ctx, unequalLogsPoll) {
		_, current := c.tracker.Leader()
		if current > epoch {
			return nil
		}
	}
	return fmt.Errorf("wait for the election: %w", ctx.Err())
}
