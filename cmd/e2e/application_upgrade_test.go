package e2e

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// An appUpgrade starts a run on a mixed cluster. The first leader runs the earlier release, and ends under load.
// Its successor runs this build, and continues from its delivery marks and its notes about subscribers.
type appUpgrade struct {
	link string // the program of the nodes; a symbolic link
}

// newAppUpgrade returns an upgrade whose link points to BATON_EARLIER. It returns nil if that is not set.
// It also returns nil for half of the seeds of each mode of the broker.
func newAppUpgrade(t *testing.T, seed uint64) *appUpgrade {
	earlier := os.Getenv("BATON_EARLIER")
	if earlier == "" || seed%4 >= 2 {
		return nil
	}
	u := &appUpgrade{link: filepath.Join(t.TempDir(), "baton")}
	require.NoError(t, os.Symlink(earlier, u.link))
	return u
}

// upgradeFollowers restarts the followers with this build, which all later starts use too.
func (u *appUpgrade) upgradeFollowers(ctx context.Context, r *appRun) {
	require.NoError(r.t, os.Remove(u.link))
	require.NoError(r.t, os.Symlink(os.Getenv(builtAs), u.link))
	leader, err := r.cluster.Leader(ctx)
	require.NoError(r.t, err)
	for _, node := range r.cluster.NodeNames() {
		if node != leader {
			u.restart(ctx, r, node)
		}
	}
	r.logf("only the leader %s runs the earlier release", leader)
}

// upgradeLeader kills the leader when the workers have begun, and starts it with this build.
func (u *appUpgrade) upgradeLeader(ctx context.Context, r *appRun) {
	await(r.t, "a job is confirmed", func() bool {
		confirmed, _ := r.ledger.progress()
		return confirmed > 0
	})
	leader, err := r.cluster.Leader(ctx)
	require.NoError(r.t, err)
	u.restart(ctx, r, leader)
	r.logf("all nodes run this build")
}

// restart kills a node, starts it again, and waits for a healthy cluster.
func (u *appUpgrade) restart(ctx context.Context, r *appRun, node string) {
	require.NoError(r.t, r.cluster.Do(ctx, "kill", node))
	await(r.t, node+" starts again", func() bool { return r.cluster.Start(node) == nil })
	require.NoError(r.t, r.cluster.WaitHealthy(within(r.t)))
}
