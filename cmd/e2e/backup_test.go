package e2e

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/node/adminapi"
)

// A backup under load contains every message that was confirmed before it started. The restored
// cluster rejects nodes of the old cluster.
func TestBackupAndRestore(t *testing.T) {
	batontest.Long(t, "launches two clusters")
	t.Parallel()
	c := launch(t, nil)
	sent, stop := produce(t, c, "q", 4)
	await(t, "some are stored", func() bool { return sent.receipts() > 500 })
	sent.mu.Lock()
	before := maps.Clone(sent.confirmed)
	sent.mu.Unlock()
	file := filepath.Join(t.TempDir(), "today.backup")
	where := []string{"--zk", c.ZooKeeper()[0], "--zk-path", c.ZKPath()}
	o := baton(t, "", append([]string{"backup", "create", file}, where...)...)
	require.Zero(t, o.code, o.stderr)
	require.Contains(t, o.stdout, "Backup verified: "+file)
	stop()
	baton(t, "", append([]string{"backup", "create", file}, where...)...).refused(t, exitUsage, "already exists")
	require.Equal(t, o, baton(t, "", "backup", "verify", file))
	old, err := (&adminapi.Client{Address: c.AdminAddresses()[leaderOf(t, c)]}).Status(t.Context())
	require.NoError(t, err)
	require.NoError(t, c.Close())

	dir := t.TempDir()
	baton(t, "", "backup", "restore", file, "--id", "n 1", "--data-dir", dir).refused(t, exitUsage, "invalid node ID")
	whole, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file+".cut", whole[:len(whole)-1], 0o600))
	baton(t, "", "backup", "restore", file+".cut", "--data-dir", filepath.Join(dir, "n1")).refused(t, 1, "the backup is incomplete")
	o = baton(t, "", "backup", "restore", file, "--id", "n1", "--data-dir", filepath.Join(dir, "n1"))
	require.Zero(t, o.code, o.stderr)
	require.Contains(t, o.stdout, "Node n1 is the only member of the new cluster")
	baton(t, "", "backup", "restore", file, "--id", "n1", "--data-dir", filepath.Join(dir, "n1")).refused(t, 1, "is not empty")
	stranger := os.DirFS(filepath.Join(c.DataDir(), "n2"))
	c = launch(t, func(cfg *cluster.Config) { cfg.DataDir = dir })
	s, err := (&adminapi.Client{Address: c.AdminAddresses()[leaderOf(t, c)]}).Status(t.Context())
	require.NoError(t, err)
	require.NotEqual(t, old.ClusterID, s.ClusterID)
	received := drain(t, c, "q")
	for body := range before {
		require.Equal(t, 1, received[body], body)
	}

	require.NoError(t, c.Do(t.Context(), "kill", "n2"))
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "n2")))
	require.NoError(t, os.CopyFS(filepath.Join(dir, "n2"), stranger))
	require.NoError(t, c.Do(t.Context(), "start", "n2"))
	await(t, "a node of the old cluster is refused", func() bool {
		list, _ := c.Events(0)
		return slices.ContainsFunc(list, func(e adminapi.Event) bool {
			return strings.Contains(e.Text, "the data directory of n2 belongs to cluster "+old.ClusterID)
		})
	})
}
