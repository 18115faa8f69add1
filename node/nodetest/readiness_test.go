package nodetest_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/nodetest"
)

// A restarted follower is not ready until it has the records that it missed.
func TestFollowerIsReadyOnlyAfterCatchUp(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Links: true})
		leader := c.Healthy()
		follower := c.Followers(leader)[0]
		isReady := func() bool {
			r, err := c.HTTP(adminapi.HTTPConfig{}).Get("http://" + c.Status(follower).Addresses[listener.Admin] + "/readyz")
			require.NoError(t, err)
			defer r.Body.Close()
			return r.StatusCode == http.StatusOK
		}
		c.Stop(follower)
		c.Traffic("q").Padded(100 << 10).Send(20)
		commit := c.Status(leader).Positions.Commit
		c.Link(follower, leader).Throttle(32 << 10)
		c.StartNodes(follower)
		c.Until("the follower is catching up", func() string {
			if s := c.Status(follower); s.Role != adminapi.RoleFollower || s.State != adminapi.StateCatchingUp {
				return s.Role + ", " + s.State
			}
			return ""
		})
		require.False(t, isReady())
		c.Link(follower, leader).Throttle(0)
		c.Until("the follower is ready", func() string { return c.Status(follower).NotReadyReason })
		require.GreaterOrEqual(t, min(c.Status(follower).Positions.Flush, c.Status(follower).Positions.Applied), commit)
		c.Until("/readyz returns 200", func() string { return map[bool]string{false: "503"}[isReady()] })
	})
}

// A restarted node advertises an address at which another member responds, as with a stale DNS record.
func TestFollowerIsReadyOnlyIfPeersReachIt(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		advertise := map[string]string{}
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
			cfg.Advertise[listener.Repl] = advertise[cfg.ID]
		}})
		awaitReady := func(id string) {
			c.Until(id+" is ready", func() string { return c.Status(id).NotReadyReason })
		}
		followers := c.Followers(c.Healthy())
		moved, other := followers[0], followers[1]
		advertise[moved] = c.Status(other).Addresses[listener.Repl]
		c.Stop(moved)
		awaitReady(other)
		c.StartNodes(moved)
		c.Until("the node names its address", func() string {
			s := c.Status(moved)
			require.False(t, s.Ready)
			if !strings.HasSuffix(s.NotReadyReason, " cannot reach "+moved+" at "+advertise[moved]) {
				return s.NotReadyReason
			}
			return ""
		})
		c.Stop(moved)
		delete(advertise, moved)
		c.StartNodes(moved)
		awaitReady(moved)
	})
}
