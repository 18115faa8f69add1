package nodetest_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/listener"
	"baton/node/nodetest"
)

// awaitRecoveryPlan waits until the node at api can plan a recovery without the lost nodes.
func awaitRecoveryPlan(t *testing.T, c *nodetest.Cluster, api *adminapi.Client, lost []string) (r adminapi.RecoveryRequest) {
	c.Until("the recovery can be planned", func() string {
		var err error
		if r, err = previewRecovery(t, c, api, lost); err != nil {
			return err.Error()
		}
		return ""
	})
	return r
}

func recoverWithout(t *testing.T, c *nodetest.Cluster, api *adminapi.Client, lost []string) {
	_, err := api.Recover(t.Context(), awaitRecoveryPlan(t, c, api, lost))
	require.NoError(t, err)
}

// stopTogether stops the nodes without an election or a transfer between them.
func stopTogether(t *testing.T, c *nodetest.Cluster, ids []string) {
	c.StopZooKeeper()
	for _, id := range ids {
		c.Shutdown(id)
	}
	for _, id := range ids {
		require.NoError(t, c.Ended(id))
	}
	c.StartZooKeeper()
}

// crashHost restarts a node and ZooKeeper. The node continues with the files that it had at the time of the call.
func crashHost(c *nodetest.Cluster, id string) {
	image := c.Add()
	synctest.Wait()
	c.CopyData(id, image)
	c.StopZooKeeper()
	c.Stop(id)
	c.Wipe(id)
	c.CopyData(image, id)
	c.StartZooKeeper()
	c.StartNodes(id)
}

// The survivor's host crashes after each message between the request and the first commit. The operator then
// repeats the recovery, unless the node serves.
func TestRecoveryOnOneHostSurvivesACrashAtAnyPoint(t *testing.T) {
	skipUnlessLong(t)
	const step = 5 * time.Millisecond // the latency of the network
	for name, wipe := range map[string]bool{"ZooKeeper keeps its data": false, "ZooKeeper loses its data": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			completed := false
			for delay := time.Duration(0); !completed && !t.Failed(); delay += step {
				t.Run(fmt.Sprint(delay), func(t *testing.T) {
					memnet.Test(t, func(t *testing.T) { completed = crashDuringRecovery(t, delay, wipe) })
				})
			}
		})
	}
}

// crashDuringRecovery reports whether the recovery was complete at the time of the crash.
func crashDuringRecovery(t *testing.T, delay time.Duration, wipe bool) (completed bool) {
	c := nodetest.Start(t, nodetest.Config{VolatileZooKeeper: wipe})
	leader := c.Healthy()
	survivor := c.Followers(leader)[0]
	lost := c.Followers(survivor)
	orders := c.Traffic("orders")
	orders.Send(5)
	c.Converged()
	stopTogether(t, c, lost)
	serves := func() bool { return c.Status(survivor).State == adminapi.StateServing }

	api := adminOf(c, survivor)
	request := awaitRecoveryPlan(t, c, api, lost)
	go func() { _, _ = api.Recover(t.Context(), request) }() // the crash may interrupt the request
	synctest.Sleep(delay)
	completed = serves()
	crashHost(c, survivor)

	c.Until("the survivor serves", func() string {
		if serves() {
			return ""
		}
		api := adminOf(c, survivor)
		request, err := previewRecovery(t, c, api, lost)
		if err == nil {
			_, err = api.Recover(t.Context(), request)
		}
		return fmt.Sprint("recovery: ", err)
	})
	require.Equal(t, 1, c.Status(survivor).Quorum.Replicas)
	orders.Send(5)
	orders.ExactlyOnce()
	return completed
}

func TestTwoOfFiveNodesRecoverFromTheNewerLog(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Nodes: 5})
		leader := c.Healthy()
		followers := c.Followers(leader)
		behind, current := followers[0], followers[1]
		lost := []string{leader, followers[2], followers[3]}
		orders := c.Traffic("orders")
		orders.Send(5)
		c.Stop(behind)
		orders.Send(5)
		c.Converged()
		stopTogether(t, c, lost)

		c.Until("the recovery asks for the stopped member", func() string {
			_, err := previewRecovery(t, c, adminOf(c, current), lost)
			require.Error(t, err)
			if strings.Contains(err.Error(), "start or reconnect "+behind) {
				return ""
			}
			return err.Error()
		})
		c.StartNodes(behind)
		recoverWithout(t, c, adminOf(c, behind), lost)
		require.Equal(t, 2, c.Status(c.Healthy()).Quorum.Replicas)
		orders.ExactlyOnce()
	})
}

// The lost nodes have records that the survivor lacks.
func TestLostNodesReturnWithTheirOldDisks(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		authority, dirs := issueNodeCertificates(t)
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) { cfg.TLS = dirs[cfg.ID] }})
		survivor := c.Followers(c.Healthy())[0]
		lost := c.Followers(survivor)
		operator := certstest.Keys(t, authority, certs.User, "root")
		api := func() *adminapi.Client {
			return &adminapi.Client{
				Address: c.Status(survivor).Addresses[listener.Admin],
				HTTP:    c.HTTP(adminapi.HTTPConfig{TLS: operator.NodeClientConfig("")}),
			}
		}
		c.StopAll()
		c.StartNodes(lost...) // starts an epoch that the survivor lacks
		c.Healthy()
		c.StopAll()
		c.StartNodes(survivor)
		recoverWithout(t, c, api(), lost)
		epoch := c.Status(c.Healthy()).Epoch

		c.StartNodes(lost...)
		for _, id := range lost {
			require.NotContains(t, c.AwaitEvent(id, adminapi.KindRefused, nil).Text, "member add", "its certificate is revoked")
			require.Contains(t, c.AwaitEvent(id, adminapi.KindCorruption, nil).Text, "quarantined")
		}
		synctest.Sleep(time.Second)
		require.Contains(t, c.Status(survivor).SizeMismatch.Advice, "member add NODE...")
		require.Equal(t, survivor, c.Leader())
		require.Equal(t, epoch, c.Status(survivor).Epoch)

		// The IDs can be used again, but only with new certificates.
		c.Stop(lost...)
		for _, id := range lost {
			old, err := certs.Open(certs.FilesIn(dirs[id]), id, time.Now)
			require.NoError(t, err)
			client := &adminapi.Client{Address: api().Address, HTTP: c.HTTP(adminapi.HTTPConfig{TLS: old.NodeClientConfig("")})}
			_, err = client.Status(t.Context())
			require.ErrorContains(t, err, "was revoked")
		}
		synctest.Sleep(time.Second) // a certificate holds its time of issue in seconds
		for _, id := range lost {
			dirs[id] = certstest.TempDir(t, authority, certs.Node, id, time.Now(), certs.Lifetime)
		}
		c.StartNodes(lost...)
		c.ChangeMembers(lost, nil)
		require.Equal(t, 3, c.Status(c.Healthy()).Quorum.Replicas)
	})
}
