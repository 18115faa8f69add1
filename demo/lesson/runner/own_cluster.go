package runner

import (
	"cmp"
	"context"
	"errors"

	"baton/demo/cluster"
	"baton/demo/lesson"
)

const defaultNodes = 3

// needsOwnCluster reports whether a lesson cannot run on the demo's cluster.
func (c *Course) needsOwnCluster(l lesson.Lesson) bool {
	demo := c.cfg.Cluster
	nodes := cmp.Or(demo.Nodes, defaultNodes)
	sizeIsSupported := nodes == defaultNodes || (nodes > defaultNodes && l.MoreNodes)
	otherSync := l.Sync != "" || cmp.Or(demo.Sync, lesson.DefaultSync) != lesson.DefaultSync
	otherPolicies := l.Policies != "" && l.Policies != demo.Policies
	externalZooKeeper := l.OwnZooKeeper && len(demo.ZooKeeper) > 0
	return c.cfg.OwnClusters || l.OwnCluster || !sizeIsSupported || otherSync || otherPolicies || externalZooKeeper
}

// ownClusterConfig derives the configuration of a lesson's own cluster from that of the demo. The cluster has
// three nodes, or five if both the demo and the lesson allow that. It shares no file and no ZooKeeper server
// with the demo. Its ports start at firstPort, or in a higher range if they are in use.
func ownClusterConfig(l lesson.Lesson, demo cluster.Config, firstPort int) cluster.Config {
	const moreNodes = 5
	cfg := demo
	cfg.Nodes = defaultNodes
	if l.MoreNodes && demo.Nodes >= moreNodes {
		cfg.Nodes = moreNodes
	}
	cfg.Sync = lesson.DefaultSync
	cfg.BasePort = firstPort
	cfg.NextPorts = true
	cfg.DataDir = ""
	cfg.ZooKeeper = nil
	cfg.Ensemble = 0
	cfg.ZKRoot = ""
	cfg.ZKPath = "/baton/lesson"
	cfg.BrowserExample = nil
	return cfg
}

// ownCluster is a cluster that a [Course] has launched for one run of a lesson.
type ownCluster struct {
	*cluster.Cluster
	unwatch func() // result of CourseConfig.Watch; nil until the lesson has begun
}

// startOnOwnCluster launches a cluster, and begins the lesson on it. After an error, no process of that
// cluster is left. The caller must hold c.switching, and c.own must be nil.
func (c *Course) startOnOwnCluster(ctx context.Context, l lesson.Lesson) error {
	clusterConfig := ownClusterConfig(l, c.cfg.Cluster, c.cfg.Running.NextFreePort())
	loadConfig := c.cfg.Load
	Prepare(l, &clusterConfig, &loadConfig)
	launched, err := cluster.Launch(ctx, clusterConfig)
	if err != nil {
		return err
	}
	if !l.OwnCluster {
		if _, err := launched.StartLoad(loadConfig); err != nil {
			return errors.Join(err, launched.Discard())
		}
	}

	c.own = &ownCluster{Cluster: launched}
	c.beginOn(launched, l)
	c.own.unwatch, err = c.cfg.Watch(launched)
	return err
}

// discardOwnCluster stops the lesson's own cluster and removes its files, if there is such a cluster. The
// caller must hold c.switching.
func (c *Course) discardOwnCluster() error {
	own := c.own
	if own == nil {
		return nil
	}
	c.own = nil
	if own.unwatch != nil {
		own.unwatch()
	}
	return own.Discard()
}
