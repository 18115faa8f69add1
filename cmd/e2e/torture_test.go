package e2e

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/demo/cluster/clustertest"
	"baton/demo/fault"
	"baton/demo/torture"
)

// TestTorture runs one short round with a fixed fault plan. Random plans take minutes or hours.
func TestTorture(t *testing.T) {
	baton(t, "", "dev", "torture", "--fault", "frighten@1s").refused(t, exitUsage, "frighten", "kill-leader")
	baton(t, "", "dev", "torture", "--fault", "kill:n7@1s").refused(t, exitUsage, "n7", "n1 to n3")
	baton(t, "", "dev", "torture", "--subscriptions", "4001").refused(t, exitUsage, "subscriptions", "0 to 4000")
	batontest.Long(t, "launches a cluster")
	t.Parallel()

	// Every run must pass. On a busy machine, a short round can end before the clients have used every
	// feature, so the test repeats such a run with a longer round.
	for round := 6 * time.Second; ; round *= 2 {
		unused := runTortureRound(t, round).unusedFeatures()
		if len(unused) == 0 {
			return
		}
		require.Less(t, round, patience/2, "the round did not exercise: %v", unused)
		t.Logf("a round of %v did not exercise: %v", round, unused)
	}
}

// tortureReport holds the counts of a torture report that show which features a run has exercised.
type tortureReport struct {
	Seed, Rounds int
	Faults       map[string]int
	Counts       struct{ Confirmed, Scheduled, Transactions int }
	Shared       struct{ Written, References, Moved int } `json:"shared_bodies"`
}

// unusedFeatures returns the sorted names of the features that the run has not exercised.
func (r tortureReport) unusedFeatures() (unused []string) {
	for feature, used := range map[string]bool{
		"confirmed sends":        r.Counts.Confirmed > 0,
		"schedules":              r.Counts.Scheduled > 0,
		"transactions":           r.Counts.Transactions > 0,
		"shared bodies":          r.Shared.Written > 0,
		"further subscriptions":  r.Shared.References > 5*r.Shared.Written,
		"moves of shared bodies": r.Shared.Moved > 0,
	} {
		if !used {
			unused = append(unused, feature)
		}
	}
	slices.Sort(unused)
	return unused
}

// runTortureRound runs one round with four faults, and checks that it passes.
func runTortureRound(t *testing.T, round time.Duration) (report tortureReport) {
	t.Helper()
	dir := memoryDir(t)
	o := batonWithin(t, round+patience, nil, "", "dev", "torture", "--for", "1s", "--round", round.String(), "--seed", "1",
		"-o", "json", "--data-dir", dir, "--subscriptions", "20",
		"--fault", "kill-leader@1500ms,restart@2500ms,hang-disk:leader@3s,heal@4500ms",
		"--base-port", strconv.Itoa(clustertest.FreeBase(t)))
	require.Zero(t, o.code, "%s\n%s", o.stderr, o.stdout)
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &report))
	require.Equal(t, []int{1, 1}, []int{report.Seed, report.Rounds})
	require.Equal(t, map[string]int{"kill-leader": 1, "restart": 1, "hang-disk": 1, "heal": 1}, report.Faults, o.stderr)
	kept, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.NotEmpty(t, kept, "an explicit --data-dir is kept")
	return report
}

// A damaged node and a stale node return before the only intact node. They must
// wait for it, and the cluster must then repair the damaged node.
func TestTortureWithStorageFaults(t *testing.T) {
	baton(t, "", "dev", "torture", "--storage-faults=false", "--fault", "flip-log:n1@1s").refused(t, exitUsage,
		"--storage-faults", "random plans")
	batontest.Exhaustive(t, "launches a cluster")
	t.Parallel()
	o := baton(t, "", "dev", "torture", "--for", "1s", "--round", "10s", "--seed", "1", "-o", "json", "--data-dir", memoryDir(t),
		"--fault", "stray-files@1s,stop:n3@1s,kill-all@5s,flip-tail:n1@5s,flip-tail:n2@5s,start:n1@5s,start:n3@5s,restart@8s",
		"--base-port", strconv.Itoa(clustertest.FreeBase(t)))
	require.Zero(t, o.code, "%s\n%s", o.stderr, o.stdout)
	var got struct {
		Faults, Skipped map[string]int
		Repairs         int
	}
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &got))
	require.Equal(t, 1, got.Faults["flip-tail"])
	require.Equal(t, map[string]int{"flip-tail": 1}, got.Skipped, "two damaged nodes are a majority")
	require.Equal(t, 1, got.Repairs)
}

// tortureFaults holds the fault counts of a torture report.
type tortureFaults struct {
	Faults      map[string]int
	NotInjected map[string]int `json:"not_injected"`
}

func TestTortureInjectsPendingFaults(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	o := baton(t, "", "dev", "torture", "--for", "1ms", "--round", "1s", "-o", "json", "--data-dir", memoryDir(t),
		"--fault", "kill:n3@500ms,restart@2s", "--base-port", strconv.Itoa(clustertest.FreeBase(t)))
	require.Zero(t, o.code, "%s\n%s", o.stderr, o.stdout)

	var got tortureFaults
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &got))
	require.Equal(t, tortureFaults{Faults: map[string]int{"kill": 1, "restart": 1}}, got)
}

func TestTortureReportsPendingFaultsWhenInterrupted(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	report, err := torture.Run(ctx, torture.Config{
		Cluster: cluster.Config{
			Binary:       os.Getenv(builtAs),
			BasePort:     clustertest.FreeBase(t),
			DataDir:      memoryDir(t),
			StartTimeout: patience,
		},
		Faults: []fault.Fault{
			{Name: "kill", Node: "n3", At: time.Second},
			{Name: "restart", At: time.Hour},
		},
		Progress: func(line string) {
			t.Log(line)
			if strings.HasSuffix(line, "kill n3") {
				interrupt()
			}
		},
	})
	require.NoError(t, err)
	require.NoError(t, report.Err())
	require.Equal(t, map[string]int{"kill": 1}, report.Faults)
	require.Equal(t, map[string]int{"restart": 1}, report.NotInjected)
}
