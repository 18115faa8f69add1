package nodetest_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
	"baton/node/listener"
	"baton/node/nodetest"
)

// A restarted follower is not ready until it has the records that it missed.
func TestFollowerIsReadyOnlyAfterCatchUp(t *testing.T) {
	c := nodetest.Start(t, nodetest.Config{Links: true})
	leader := c.Healthy()
	follower := c.Followers(leader)[0]
	isReady := func() bool {
		r, err := http.Get("http://" + c.Status(follower).Addresses[listener.Admin] + "/readyz")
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
}
