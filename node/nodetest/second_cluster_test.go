package nodetest_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/health"
	"baton/node/listener"
	"baton/node/nodetest"
)

// awaitProblem waits until a node's own status has a problem of the given kind, and returns that problem.
func awaitProblem(c *nodetest.Cluster, id string, kind health.Kind) (found health.Problem) {
	c.Until(id+" reports "+string(kind), func() string {
		problems := health.FindLocal(new(c.Status(id)))
		i := slices.IndexFunc(problems, func(p health.Problem) bool { return p.Kind == kind })
		if i < 0 {
			return fmt.Sprint(problems)
		}
		found = problems[i]
		return ""
	})
	return found
}

// The cluster is recovered on n1. The nodes n2 and n3 return with another ZooKeeper, and later as members.
func TestRemovedNodesServeAsASecondCluster(t *testing.T) {
	skipUnlessLong(t)
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprint("TLS ", secure), func(t *testing.T) {
			t.Parallel()
			memnet.Test(t, func(t *testing.T) { testSecondCluster(t, secure) })
		})
	}
}

func testSecondCluster(t *testing.T, secure bool) {
	authority, dirs := issueNodeCertificates(t)
	access := adminapi.HTTPConfig{TLS: certstest.Keys(t, authority, certs.User, "root").NodeClientConfig("")}
	if !secure {
		access.TLS = nil
	}
	port := batontest.ReservePorts(t, 3)
	admin := map[string]string{"n1": batontest.Loopback(port), "n2": batontest.Loopback(port + 1), "n3": batontest.Loopback(port + 2)}
	c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
		cfg.Listen[listener.Admin] = admin[cfg.ID]
		if secure {
			cfg.TLS = dirs[cfg.ID]
		}
	}})
	lost := []string{"n2", "n3"}
	c.Healthy()
	synctest.Sleep(2 * time.Second) // n1 records the addresses
	c.StopAll()
	c.StartNodes("n1")
	recoverWithout(t, c, &adminapi.Client{Address: admin["n1"], HTTP: c.HTTP(access)}, lost)
	c.Leader()
	c.Stop("n1")

	otherZooKeeper := nodetest.New(t, nodetest.Config{}).NodeConfig("n1").ZK
	for _, id := range lost {
		cfg := c.NodeConfig(id)
		cfg.ZK = otherZooKeeper
		c.StartAs(id, cfg)
	}
	c.StartNodes("n1")
	p := awaitProblem(c, "n1", health.SecondCluster)
	require.Equal(t, health.Critical, p.Severity)
	require.Contains(t, p.Remedy, "Stop n2 at "+admin["n2"]+" and n3 at "+admin["n3"])

	c.Stop(lost...)
	synctest.Sleep(10 * time.Second)
	require.Nil(t, c.Status("n1").SecondCluster)

	for _, id := range lost {
		c.Wipe(id)
		dirs[id] = certstest.TempDir(t, authority, certs.Node, id, time.Now(), certs.Lifetime)
	}
	c.StartNodes(lost...)
	c.ChangeMembers(lost, nil)
	require.NoError(t, c.Transfer(c.Healthy(), "n2"))
	c.Healthy()
	synctest.Sleep(10 * time.Second)
	require.Equal(t, 1, c.CountLogLines("n1", "removed nodes serve clients as a second cluster; stop them"))
	for _, id := range c.IDs() {
		s := c.Status(id)
		require.Nil(t, s.SecondCluster)
		require.Len(t, s.History.Recoveries, 1)
		require.Equal(t, "n1", s.History.Recoveries[0].Source)
	}
}

func TestRecoveryDatesItsLossAndAReturningNodeCountsIt(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		survivor := c.Followers(c.Healthy())[0]
		lost := c.Followers(survivor)
		orders := c.Traffic("orders")
		synctest.Sleep(5 * time.Second)
		beforeKept := time.Now()
		orders.Send(3)
		c.Converged()
		c.Stop(survivor)
		beforeLost := time.Now()
		orders.Send(7)
		c.Converged()
		synctest.Sleep(5 * time.Second) // the leader records the positions
		stopTogether(t, c, lost)
		c.StartNodes(survivor)
		recoverWithout(t, c, adminOf(c, survivor), lost)

		r := c.Status(c.Leader()).History.Recoveries[0]
		require.Equal(t, adminapi.LossKnown, r.Loss)
		require.WithinRange(t, r.LossSince, beforeKept, beforeLost)
		require.WithinRange(t, r.At, beforeLost, time.Now())

		c.StartNodes(lost[0])
		p := awaitProblem(c, lost[0], health.QuarantinedLog)
		require.Contains(t, p.Cause, "holds 7 messages that the cluster lacks")
		require.NotContains(t, p.Remedy, "disk")
	})
}
