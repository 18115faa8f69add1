package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster/clustertest"
)

// startLessonArgs returns the arguments that start a lesson on unused ports. The lesson follow sets its
// own election timeout.
func startLessonArgs(t *testing.T, name string) []string {
	args := []string{"lesson", "start", name, "--base-port", strconv.Itoa(clustertest.FreeBase(t)), "--data-dir", memoryDir(t)}
	if name != "follow" {
		args = append(args, "--election-timeout", silence.String())
	}
	return args
}

// The lesson receives the actions of the command palette. TestAllLessonsPassInOneDemo covers the other lessons.
func TestLessonFollowsTheConsolesActions(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	c := openConsole(t, startLessonArgs(t, "catch-up")...)
	c.untilMatch(enterHint("continue"))
	c.typed(":hold-consumers\r")
	c.until("hold-consumers: done")
	c.enter("continue")
	c.until("Waiting until the producers and consumers")
	c.typed(":poison\r")
	c.until("The lesson has stopped")
	c.typed("r")
	c.enter("continue")
	c.answer("a")
	c.enter("stop", "continue")
	c.until("Task: Bring")
	c.typed(":start-all\r")
	c.until("You get the point")
	c.enter("continue")
	c.until("Lesson complete")
	c.until("The rule: The cluster confirms sends")
	require.NotContains(t, c.output(), "The lesson failed")
	c.typed("qy")
	require.Zero(t, c.waitExit(), c.screen())
}

func TestOnCallInConsole(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	c := openConsole(t, append(startLessonArgs(t, "on-call"), "--seed", "5")...) // one follower loses ZooKeeper
	c.enter("continue", "inject a hidden fault", "continue")
	c.until("Every wrong action")
	follower := c.untilMatch(`(n\d) +lost the connection to ZooKeeper`)[1]
	c.typed(":normal-load\r")
	c.until("normal-load did not repair the fault")
	c.typed(":heal " + follower + "\r")
	c.until("The cluster has recovered")
	c.enter("continue")
	c.answer("b")
	c.enter("submit the report", "continue")
	c.until("Lesson complete, but not passed")
	c.typed("qy")
	require.Zero(t, c.waitExit(), c.screen())
}

// TestLessonsHeadless checks the JSON results of the lessons that have other steps without a learner.
func TestLessonsHeadless(t *testing.T) {
	batontest.Long(t, "launches a cluster per lesson")
	t.Parallel()
	for _, name := range []string{"follow", "on-call"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			args := append(startLessonArgs(t, name), "--headless", "-o", "json")
			if name == "on-call" {
				args = append(args, "--seed", strconv.FormatUint(batontest.Seed(t), 10))
			}
			o := batonWithin(t, 3*patience, nil, "", args...)
			require.Zero(t, o.code, "%s\n%s", o.stdout, o.stderr)
			var got struct {
				Passed bool
				Steps  []struct{ Checks []struct{ Passed bool } }
			}
			require.NoError(t, json.Unmarshal([]byte(o.stdout), &got))
			require.True(t, got.Passed)
			for _, s := range got.Steps {
				for _, ch := range s.Checks {
					require.True(t, ch.Passed)
				}
			}
		})
	}
	t.Run("invalid usage", func(t *testing.T) {
		baton(t, "", "lesson", "start", "nonsense", "--headless").refused(t, exitUsage, "nonsense", "follow")
		baton(t, "", "lesson", "start", "follow", "--headless", "--fault", "kill-leader@1s").refused(t, exitUsage,
			"unknown flag: --fault")
		baton(t, "", "lesson", "start", "follow", "--headless", "--seed", "1").refused(t, exitUsage, "omit --seed")
		baton(t, "", "lesson", "start", "follow", "--headless", "--election-timeout", "1s").refused(t, exitUsage, "omit --election-timeout")
	})
}

// Producers block on a full disk and continue afterwards. No message is lost.
func TestDemoSurvivesFullAndSlowDisks(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	o := baton(t, "", "demo", "--headless", "-o", "json", "--for", "6s", "--election-timeout", silence.String(),
		"--fault", "slow-disk:n2@500ms,heal:n2@1500ms,fill-disk:n1@2s,fill-disk:n2@2s,fill-disk:n3@2s,heal@4s",
		"--data-dir", memoryDir(t), "--base-port", strconv.Itoa(clustertest.FreeBase(t)))
	require.Zero(t, o.code, o.stderr)
	var got struct {
		Lost       uint64  `json:"lost"`
		LongestGap float64 `json:"longest_gap_ms"`
	}
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &got))
	require.Zero(t, got.Lost)
	require.Greater(t, got.LongestGap, 1000.0, "no send was confirmed while all disks were full")
}

// With quorum_disk, confirmed messages survive a power loss of one node or of all nodes.
func TestConfirmedMessagesSurvivePowerLoss(t *testing.T) {
	batontest.Long(t, "launches two clusters")
	t.Parallel()
	for name, faults := range map[string]string{
		"one node loses power": "power-loss:n2@1s,start:n2@4s",
		"all nodes lose power": "blackout@1s,restart@4s",
	} {
		t.Run(name, func(t *testing.T) {
			o := baton(t, "", "demo", "--headless", "-o", "json", "--for", "5s", "--election-timeout", silence.String(), "--fault", faults,
				"--data-dir", memoryDir(t), "--base-port", strconv.Itoa(clustertest.FreeBase(t)))
			require.Zero(t, o.code, o.stderr)
			var got struct {
				Lost       uint64 `json:"lost"`
				Duplicates uint64 `json:"duplicates"`
				Confirmed  uint64 `json:"confirmed"`
			}
			require.NoError(t, json.Unmarshal([]byte(o.stdout), &got))
			require.Zero(t, got.Lost+got.Duplicates)
			require.NotZero(t, got.Confirmed)
		})
	}
}

// The recording of a headless run can be reported and replayed.
func TestDemoRecordingReportAndReplay(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	file := filepath.Join(t.TempDir(), "run.recording")
	o := baton(t, "", "demo", "--headless", "--for", "4s", "--election-timeout", silence.String(),
		"--fault", "kill-leader@1s,restart@2s", "--record", file,
		"-o", "json", "--data-dir", memoryDir(t), "--base-port", strconv.Itoa(clustertest.FreeBase(t)))
	require.Zero(t, o.code, o.stderr)
	require.Contains(t, o.stderr, "baton recording report "+file)
	var live, recorded map[string]any
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &live))

	o = baton(t, "", "recording", "report", file, "-o", "json")
	require.Zero(t, o.code, o.stderr)
	var got struct {
		Health    string
		Failovers []struct {
			Cause, Rule string
			Phases      []struct {
				Reason string
				AtMS   *float64 `json:"at_ms"`
			}
			Candidates []any
		}
		Actions []struct{ Text, Command, Fault string }
	}
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &got))
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &recorded))
	for key := range recorded {
		require.Contains(t, live, key, "the demo and its recording have one report format")
	}
	require.Contains(t, []string{"healthy", "degraded"}, got.Health, "the node that was killed may still be catching up")
	require.Len(t, got.Failovers, 1)
	f := got.Failovers[0]
	require.True(t, strings.HasPrefix(f.Cause, "kill n"), f.Cause)
	require.NotEmpty(t, f.Rule)
	require.GreaterOrEqual(t, len(f.Candidates), 2)
	require.Len(t, f.Phases, 5)
	for _, p := range f.Phases {
		require.NotNil(t, p.AtMS)
		require.NotEmpty(t, p.Reason)
	}
	require.NotEmpty(t, got.Actions)
	require.Contains(t, got.Actions[0].Command, "baton chaos kill n")
	require.Contains(t, got.Actions[0].Fault, "--fault kill:n")
	require.Contains(t, baton(t, "", "recording", "report", file, "--markdown").stdout, "| phase | elapsed |")
	require.Contains(t, baton(t, "", "recording", "report", file).stdout, "Failover: kill n")

	c := openConsole(t, "recording", "play", file)
	c.until("[recording]")
	c.typed("2") // the election screen
	c.until("why is n")
	c.typed("5") // the failover screen
	c.until("1 of 1")
	c.typed("x")
	c.until("this is a recording")
	c.typed("q")
	require.Zero(t, c.waitExit())

	baton(t, "", "recording", "play", filepath.Join(t.TempDir(), "none")).refused(t, exitUsage, "no such file")
	baton(t, "", "recording", "report", os.Getenv(builtAs)).refused(t, exitUsage, "not a valid Baton recording")
}

// A lesson about sync modes loses messages under the weak mode and none under the default mode. Its output and
// its handout show the same two results.
func TestLessonsCompareSyncModes(t *testing.T) {
	batontest.Long(t, "launches a cluster per lesson")
	t.Parallel()
	for name, weakMode := range map[string]string{"partition": "local_disk", "power-loss": "quorum_mem"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "lesson.recording")
			o := batonWithin(t, 3*patience, nil, "", append(startLessonArgs(t, name), "--headless", "--record", file)...)
			require.Zero(t, o.code, "%s\n%s", o.stdout, o.stderr)
			banner := regexp.MustCompile(`!  (\d+) CONFIRMED MESSAGES? LOST  !`).FindStringSubmatch(o.stdout)
			require.NotNil(t, banner, o.stdout)
			handout := baton(t, "", "recording", "report", file).stdout
			for _, text := range []string{o.stdout, handout} {
				require.Regexp(t, `sync mode +`+weakMode+` +quorum_disk\n`, text)
				require.Regexp(t, `never received +!!! `+banner[1]+` LOST !!! +none\n`, text)
			}
			require.Contains(t, baton(t, "", "recording", "report", file, "--markdown").stdout, "| !!! "+banner[1]+" LOST !!! | none |")
		})
	}
}
