package tui

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/fault"
	"baton/tui/data"
	"baton/tui/recording"
)

// An invariant is a rule that every frame of the console must satisfy.
type invariant struct {
	name string
	// check returns the number of values that it has compared, and the first violation.
	check func(f *frame) (compared int, err error)
}

// frame is one moment of a recorded run, as the screens show it.
type frame struct {
	snap    *data.Snapshot
	run     *recordedRun
	model   *Model
	screens map[screenKey]string
}

type screenKey struct{ number, w, h int }

// screen returns the text of the screen with the given number, with header and footer, on a large terminal.
func (f *frame) screen(number int) string { return f.screenAt(number, 140, 45) }

// screenAt is like screen for a terminal of w by h cells.
func (f *frame) screenAt(number, w, h int) string {
	key := screenKey{number, w, h}
	if _, ok := f.screens[key]; !ok {
		f.model.setSize(w, h)
		press(f.model, strconv.Itoa(number))
		f.screens[key] = f.model.View()
	}
	return f.screens[key]
}

// recordedRun is a finished demo.
type recordedRun struct {
	recording *recording.Recording
	frames    []*data.Snapshot
	output    string // the report that the demo printed; empty if the test did not run the demo
}

func (r *recordedRun) last() *data.Snapshot { return r.frames[len(r.frames)-1] }

// TestFramesOfRandomFaults runs a demo with random faults. It checks the invariants on every recorded frame, and on
// every frame of the replay of each failover. BATON_FRAMES names a recording to check instead.
//
// The frames of a run depend on timing, so a seed does not repeat them. The test therefore runs a demo only if
// BATON_SEED is set, as in .ci/nightly. Otherwise it checks the recording of an earlier run.
func TestFramesOfRandomFaults(t *testing.T) {
	batontest.Long(t, "draws every screen for several hundred frames")
	path, output := os.Getenv("BATON_FRAMES"), ""
	switch {
	case path != "":
	case os.Getenv("BATON_SEED") != "":
		path, output = recordRandomFaults(t)
	default:
		path = "testdata/random-faults.recording"
	}
	run := readRun(t, path)
	t.Logf("recorded %d frames and %d failovers", len(run.frames), len(run.last().Failovers))
	run.output = output

	c := frameChecker{t: t, run: run, compared: map[string]int{}, violations: map[string]int{}}
	c.checkFrames("the recording", run.frames)
	for _, r := range run.last().Failovers {
		if r.Served() {
			playback := recording.NewPlayback(run.recording)
			playback.ReplayFailover(r, run.last().Outages)
			c.checkFrames(fmt.Sprintf("the replay of failover %d", r.ID), playedFrames(t, playback))
		}
	}
	for _, rule := range invariants {
		t.Logf("%s: %d comparisons, %d frames with a violation", rule.name, c.compared[rule.name], c.violations[rule.name])
		if c.compared[rule.name] == 0 {
			t.Errorf("%s: no frame shows the values; has the text of a screen changed?", rule.name)
		}
	}
	checkReports(t, run)
}

// frameChecker checks the invariants. It reports only the first violation of each.
type frameChecker struct {
	t          *testing.T
	run        *recordedRun
	compared   map[string]int // by the name of the invariant
	violations map[string]int
}

// checkFrames shows the snapshots in order on a new console.
func (c *frameChecker) checkFrames(source string, snapshots []*data.Snapshot) {
	model := startModel(Config{Theme: plain(), Launched: true}, nil, 80, 24)
	for i, s := range snapshots {
		model.Update(snapshotMsg{snap: s})
		f := &frame{snap: s, run: c.run, model: model, screens: map[screenKey]string{}}
		for _, rule := range invariants {
			compared, err := rule.check(f)
			c.compared[rule.name] += compared
			if err == nil {
				continue
			}
			c.violations[rule.name]++
			if c.violations[rule.name] == 1 {
				c.t.Errorf("%s: frame %d of %s, at %s: %v", rule.name, i, source, s.At.Format("15:04:05.000"), err)
			}
		}
	}
}

func readRun(t *testing.T, path string) *recordedRun {
	t.Helper()
	rec, err := recording.Read(path)
	require.NoError(t, err)
	run := &recordedRun{recording: rec}
	for i := range rec.Len() {
		s, err := rec.Snapshot(i)
		require.NoError(t, err)
		run.frames = append(run.frames, s)
	}
	return run
}

// playedFrames returns the frames that a console shows until the playback pauses.
func playedFrames(t *testing.T, playback *recording.Playback) (frames []*data.Snapshot) {
	t.Helper()
	for {
		s, err := playback.Current()
		require.NoError(t, err)
		frames = append(frames, s)
		if !s.Playback.Playing {
			return frames
		}
		playback.Advance(playback.NextUpdate())
	}
}

// recordRandomFaults runs a headless demo, and returns the path of its recording and its report.
// The recording is kept if the test fails.
func recordRandomFaults(t *testing.T) (path, output string) {
	t.Helper()
	seed := batontest.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	nodes := []int{5, 3, 3}[seed%3]
	plan, duration := randomPlan(rng, nodes)
	t.Logf("--nodes %d --fault %s", nodes, fault.FormatPlan(plan))

	home := t.TempDir()
	binary := filepath.Join(home, "baton")
	built, err := exec.Command("go", "build", "-buildvcs=false", "-o", binary, "../cmd/baton").CombinedOutput()
	require.NoError(t, err, "%s", built)
	dir, err := os.MkdirTemp("", "baton-frames-")
	require.NoError(t, err)
	path = filepath.Join(dir, "run.rec")
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("check the same frames again with BATON_FRAMES=%s", path)
			return
		}
		require.NoError(t, os.RemoveAll(dir))
	})

	ctx, cancel := context.WithTimeout(t.Context(), duration+3*waitLimit)
	defer cancel()
	const portsPerNode = 10
	demo := exec.CommandContext(ctx, binary, "demo", "--headless", "--rate", "300", "--body-size", "256",
		"--nodes", strconv.Itoa(nodes),
		"--base-port", strconv.Itoa(batontest.ReservePorts(t, portsPerNode*nodes)),
		"--for", duration.String(),
		"--fault", fault.FormatPlan(plan),
		"--record", path)
	demo.Env = []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), "TMPDIR=" + os.TempDir()}
	var stdout, stderr bytes.Buffer
	demo.Stdout = &stdout
	demo.Stderr = &stderr
	if err := demo.Run(); err != nil { // a fault can find no target on a busy machine, but the frames are still valid
		t.Logf("the demo failed: %v\n%s", err, &stderr)
	}
	return path, stdout.String()
}

// episode is a list of faults and the repair that ends them. The faults use the syntax NAME:TARGET.
type episode struct {
	faults         []string
	repair         string
	furtherRepairs []string
	brief          bool // the repair follows before a follower can suspect the leader
}

// randomPlan returns a sequence of episodes and its duration. Every plan kills the leader, and kills followers until
// the quorum is lost.
func randomPlan(rng *rand.Rand, nodes int) (plan []fault.Fault, duration time.Duration) {
	episodes := []episode{
		{faults: []string{"pause:leader"}, repair: "resume"},
		{faults: []string{"pause:leader"}, repair: "resume", brief: true},
		{faults: []string{"cut:leader"}, repair: "heal"},
		{faults: []string{"cut-in:leader"}, repair: "heal"},
		{faults: []string{"cut-out:follower"}, repair: "heal"},
		{faults: []string{"delay:follower"}, repair: "heal"},
		{faults: []string{"pause:follower"}, repair: "resume"},
		{faults: []string{"hang-disk:follower"}, repair: "heal"},
		{faults: []string{"stop:leader"}, repair: "start-all"},
		{faults: []string{"transfer"}, repair: "heal"},
		{faults: []string{"throttle:follower", "kill:leader"}, repair: "start-all", furtherRepairs: []string{"heal"}},
		{faults: []string{"kill:follower", "kill:leader"}, repair: "start-all"},
		{faults: []string{"stop-zookeeper", "kill:leader"}, repair: "start-all", furtherRepairs: []string{"start-zookeeper"}},
	}
	shuffle := func() {
		rng.Shuffle(len(episodes), func(i, j int) { episodes[i], episodes[j] = episodes[j], episodes[i] })
	}
	shuffle()
	const randomEpisodes = 4
	episodes = append(episodes[:randomEpisodes],
		episode{faults: []string{"kill:leader"}, repair: "start-all"},
		episode{faults: slices.Repeat([]string{"kill:follower"}, nodes/2+1), repair: "start-all"})
	shuffle()

	add := func(text string, minMS, maxMS int) {
		duration += time.Duration(minMS+rng.IntN(maxMS-minMS)) * time.Millisecond
		name, node, _ := strings.Cut(text, ":")
		plan = append(plan, fault.Fault{Name: name, Node: node, At: duration})
	}
	for _, e := range episodes {
		add(e.faults[0], 800, 1400)
		for _, further := range e.faults[1:] {
			add(further, 300, 700)
		}
		if e.brief {
			add(e.repair, 50, 200)
		} else {
			add(e.repair, 1200, 2200)
		}
		for _, further := range e.furtherRepairs {
			add(further, 100, 200)
		}
	}
	return plan, duration + time.Second
}
