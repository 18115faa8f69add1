package runner

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/demo/lesson"
	"baton/demo/load"
)

func loadFile(t *testing.T, clusterKeys, action string) lesson.Lesson {
	path := filepath.Join(t.TempDir(), "a.yaml")
	text := "title: T\ncluster: {" + clusterKeys + "}\nsteps: [{title: S, do: " + action + "}]\n"
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	l, err := lesson.Load(path)
	require.NoError(t, err)
	return l
}

func TestFileSharesTheDemoOnlyIfAResetUndoesIt(t *testing.T) {
	for _, test := range []struct {
		keys, action string
		demo         cluster.Config
		nodes        int
	}{
		{"rate: 50, window: 4", "kill leader", cluster.Config{}, 0},
		{"", "fill-queue", cluster.Config{}, 0},
		{"nodes: 5", "kill leader", cluster.Config{Nodes: 5}, 0},
		{"nodes: 5", "kill leader", cluster.Config{}, 5},
		{"", "kill leader", cluster.Config{Nodes: 5}, 3},
		{"", "kill leader", cluster.Config{Sync: "local_mem"}, 3},
		{"", "kill leader", cluster.Config{Policies: "destinations: []"}, 3},
		{"", "kill zookeeper", cluster.Config{ZooKeeper: []string{"127.0.0.1:1"}}, 3},
		{"sync: local_mem", "kill leader", cluster.Config{Sync: "local_mem"}, 3},
		{"queues: [a]", "kill leader", cluster.Config{}, 3},
		{"", "wipe follower", cluster.Config{}, 3},
		{"", "catch-up-limit", cluster.Config{}, 3},
	} {
		require.Equal(t, test.nodes, OwnNodes(loadFile(t, test.keys, test.action), test.demo), "%+v", test)
	}
}

func TestOwnClusterInheritsNoSettingOfAFile(t *testing.T) {
	l := loadFile(t, "", "kill leader")
	cfg := ownClusterConfig(l, cluster.Config{Nodes: 7, Sync: "local_mem", Policies: "destinations: []"}, 0)
	inWorkshop, alone := load.Config{Rate: 10, Producers: 2}, load.Config{Rate: DefaultRate, Producers: DefaultProducers}
	Prepare(l, &cfg, &inWorkshop)
	Prepare(l, &cluster.Config{}, &alone)
	require.Equal(t, []any{3, lesson.DefaultSync, fault.DemoPolicies}, []any{cfg.Nodes, cfg.Sync, cfg.Policies})
	require.Equal(t, alone, inWorkshop)
}

func TestElectionTimeoutOfAFileOverridesTheDemos(t *testing.T) {
	seat := cluster.Config{ElectionTimeout: 3 * time.Second}
	require.True(t, canShare(loadFile(t, "", "heal"), seat))
	l := loadFile(t, "election-timeout: 2s", "heal")
	require.False(t, canShare(l, seat))
	Prepare(l, &seat, &load.Config{})
	require.Equal(t, 2*time.Second, seat.ElectionTimeout)
}
