package group

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"

	"baton/zkclient"
)

// CreateCluster creates the cluster znode and any missing parents. It returns
// [zkclient.ErrNodeExists] if another member created the znode first with different content.
// [zkclient.ErrDisconnected] means that ctx ended and the outcome is unknown.
func (g *Group) CreateCluster(ctx context.Context, c ClusterData) error {
	data, err := encodeCluster(c)
	if err != nil {
		return err
	}
	path := g.cfg.childPath(clusterName)
	return g.retryConditionalWrite(ctx, data, zkclient.ErrNodeExists, func() error {
		_, err := g.cfg.Client.Create(ctx, path, data, zkclient.Persistent)
		if errors.Is(err, zkclient.ErrNoNode) {
			if err := g.cfg.Client.CreateAll(ctx, g.cfg.Path); err != nil {
				return err
			}
			_, err = g.cfg.Client.Create(ctx, path, data, zkclient.Persistent)
		}
		return err
	})
}

// WriteCluster replaces the cluster znode if it has the given version, which comes from a
// [Snapshot]. It returns [zkclient.ErrVersion] if another member wrote first, and
// [zkclient.ErrNoNode] if the znode does not exist. [zkclient.ErrDisconnected] means that ctx ended
// and the outcome is unknown. After a lost reply, success can also mean that another member wrote
// identical content.
func (g *Group) WriteCluster(ctx context.Context, c ClusterData, version int32) error {
	data, err := g.encodeUpdate(c, version)
	if err != nil {
		return err
	}
	return g.retryConditionalWrite(ctx, data, zkclient.ErrVersion, func() error {
		_, err := g.cfg.Client.Set(ctx, g.cfg.childPath(clusterName), data, version)
		return err
	})
}

// WriteClusterOnce is like WriteCluster, but does not retry. It writes only on the connection on
// which the snapshot was read; pass [Snapshot].Reads to identify it. After a reconnect, ZooKeeper
// could have been restored from an older copy with the same znode version. After
// [zkclient.ErrDisconnected] the outcome is unknown.
func (g *Group) WriteClusterOnce(ctx context.Context, c ClusterData, version int32, reads uint64) error {
	data, err := g.encodeUpdate(c, version)
	if err != nil {
		return err
	}

	g.mu.Lock()
	conn := g.mu.link
	g.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if err := conn.checkCurrent(reads); err != nil {
		return fmt.Errorf("write %s: %w", g.cfg.childPath(clusterName), err)
	}

	go func() { // cancel the request if this connection is lost
		select {
		case <-conn.detached:
			cancel(zkclient.ErrDisconnected)
		case <-ctx.Done():
		}
	}()
	_, err = conn.session.Set(ctx, g.cfg.childPath(clusterName), data, version)
	return err
}

// checkCurrent verifies that a snapshot was read on the connection l, and that l is still connected.
// reads is the snapshot's Reads field, which increases with each connection. Errors wrap zkclient.ErrDisconnected.
func (l link) checkCurrent(reads uint64) error {
	if l.reads != reads {
		return fmt.Errorf("%w: the client reconnected after the cluster state was read", zkclient.ErrDisconnected)
	}
	select {
	case <-l.detached:
		return fmt.Errorf("%w: the connection was lost after the cluster state was read", zkclient.ErrDisconnected)
	default:
	}
	return nil
}

// Confirm returns nil if this client reaches a ZooKeeper server that is part of a quorum. A
// partitioned server still answers reads, so Confirm sends a write with a version that cannot
// match. The write needs a quorum but changes nothing.
func (g *Group) Confirm(ctx context.Context) error {
	const impossibleVersion = math.MaxInt32
	_, err := g.cfg.Client.Set(ctx, g.cfg.childPath(clusterName), nil, impossibleVersion)
	if errors.Is(err, zkclient.ErrVersion) || errors.Is(err, zkclient.ErrNoNode) {
		return nil
	}
	return err
}

// encodeUpdate encodes a conditional update of the cluster znode.
func (g *Group) encodeUpdate(c ClusterData, version int32) ([]byte, error) {
	if version < 0 { // a negative version would make the write unconditional
		return nil, fmt.Errorf("write %s: %w: version %d", g.cfg.childPath(clusterName), zkclient.ErrVersion, version)
	}
	return encodeCluster(c)
}

// retryConditionalWrite repeats a conditional write until its outcome is known. At most one attempt
// can succeed. If a conflict follows a lost reply, the znode's content shows whether the earlier
// attempt succeeded.
// data is the content that write stores in the cluster znode, and conflict is its error for a failed
// condition.
func (g *Group) retryConditionalWrite(ctx context.Context, data []byte, conflict error, write func() error) error {
	replyLost := false
	for {
		err := write()
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil || g.ctx.Err() != nil:
			return err
		case errors.Is(err, zkclient.ErrDisconnected) || errors.Is(err, zkclient.ErrSessionExpired):
			replyLost = true
		case replyLost && errors.Is(err, conflict):
			stored, _, readErr := g.cfg.Client.Get(ctx, g.cfg.childPath(clusterName))
			if readErr == nil && bytes.Equal(stored, data) {
				return nil
			}
			conflictConfirmed := readErr == nil || errors.Is(readErr, zkclient.ErrNoNode)
			if conflictConfirmed || ctx.Err() != nil {
				return err
			}
			// The read has failed, so the outcome is still unknown.
		default:
			return err
		}
	}
}
