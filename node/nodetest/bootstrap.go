package nodetest

import (
	"cmp"
	"crypto/rand"
	"fmt"

	"baton/node"
	"baton/repl/election"
	"baton/zkclient"
	"baton/zkclient/group"
)

// Bootstrap starts some nodes of a new cluster and forms the cluster without the
// others, as baton form does.
func (c *Cluster) Bootstrap(ids ...string) {
	c.t.Helper()
	c.StartNodes(ids...)
	cfg := c.NodeConfig(ids[0])
	zk, err := zkclient.Connect(zkclient.Config{Servers: cfg.ZK})
	if err != nil {
		c.t.Fatal(err)
	}
	defer zk.Close()
	g := group.New(group.Config{Client: zk, Path: cmp.Or(cfg.ZKPath, node.DefaultZKPath)})
	defer g.Close()
	c.Until("the nodes have joined", func() string {
		if n := len(g.Snapshot().Members); n < len(ids) {
			return fmt.Sprintf("%d have", n)
		}
		return ""
	})
	next, _, err := election.Force(node.ViewOf(g.Snapshot()), nil, rand.Text(), rand.Text())
	if err == nil {
		err = g.CreateCluster(c.t.Context(), node.ClusterData(next))
	}
	if err != nil {
		c.t.Fatalf("form the cluster: %v", err)
	}
}
