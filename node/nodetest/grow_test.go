package nodetest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
	"baton/node/nodetest"
)

// TestGrows: the nodes of a cluster are started for more replicas, with as many
// new ones, in any order, and it has the messages of before.
func TestGrows(t *testing.T) {
	for _, c := range []struct {
		name     string
		from, to int
		newFirst bool
	}{
		{"from one to three, the new disks first", 1, 3, true},
		{"from one to three, the old one first", 1, 3, false},
		{"from three to five, the new disks first", 3, 5, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := nodetest.New(t, nodetest.Config{Nodes: c.to})
			old, fresh := cl.IDs()[:c.from], cl.IDs()[c.from:]
			for _, id := range old {
				cfg := cl.NodeConfig(id)
				cfg.Replicas = c.from
				cl.StartAs(id, cfg)
			}
			orders := cl.Traffic("orders")
			orders.Send(30)
			cl.StopAll()

			order := slices.Concat(old, fresh)
			if c.newFirst {
				order = slices.Concat(fresh, old)
			}
			for i, id := range order {
				cl.StartNodes(id)
				if i == len(fresh)-1 && c.newFirst {
					cl.Until("the new ones wait for the data", func() string {
						if s := cl.Status(fresh[0]); !strings.Contains(s.Reason, fmt.Sprintf("nodes are started with --replicas %d", c.to)) {
							return s.Role + " " + s.Reason
						}
						return ""
					})
					call := cl.AwaitEvent(fresh[0], adminapi.KindRefused, nil)
					require.Contains(t, call.Text, "n1", "the log names who is missing")
				}
			}
			cl.Healthy()
			orders.Send(20)
			cl.Converged()
			for _, id := range cl.IDs() {
				require.EqualValues(t, 50, cl.Queue(id, "orders").Depth, id)
			}
			orders.ExactlyOnce()
		})
	}
}

// TestWrongNumberOfReplicas: a single node that is started for another number
// changes nothing for the others, nor for itself once it is started as before.
func TestWrongNumberOfReplicas(t *testing.T) {
	c := nodetest.Start(t, nodetest.Config{})
	orders := c.Traffic("orders")
	orders.Send(10)
	one := c.Followers(c.Leader())[0]
	for replicas, says := range map[int]string{
		5: "the cluster has 3: it grows when 3 nodes are started with --replicas 5 and the same --zk-path, 2 of n1, n2, n3 among them",
		1: "the cluster for 3: start it with --replicas 3",
	} {
		c.Stop(one)
		cfg := c.NodeConfig(one)
		cfg.Replicas = replicas
		c.StartAs(one, cfg)
		c.Until("it says what is wrong", func() string {
			if s := c.Status(one); !strings.Contains(s.Reason, says) {
				return s.Role + " " + s.Reason
			}
			return ""
		})
		orders.Send(10)
	}
	c.Stop(one)
	c.StartNodes(one)
	c.Healthy()
	orders.ExactlyOnce()
}
