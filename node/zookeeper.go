package node

import (
	"context"
	"fmt"
	"time"

	"baton/zkclient"
)

// resolveTimeout bounds the DNS lookup of the ZooKeeper servers at startup.
const resolveTimeout = 5 * time.Second

// resolveZooKeeper returns an error if no ZooKeeper host name resolves. That is more likely a
// typing error than an outage, so the node does not retry.
func resolveZooKeeper(cfg Config) error {
	ctx, cancel := context.WithTimeout(context.Background(), resolveTimeout)
	defer cancel()
	some, err := zkclient.Resolve(ctx, cfg.ZK)
	if err != nil {
		return fmt.Errorf("--zk: %w", err)
	}
	if some != "" {
		cfg.Logger.Warn("cannot resolve some ZooKeeper host names", "error", some)
	}
	return nil
}
