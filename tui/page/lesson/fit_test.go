package lesson

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/demo/ledger"
	"baton/demo/lesson"
	"baton/tui/page/pagetest"
)

// steadyCluster is a healthy cluster on which no action has an effect.
type steadyCluster struct{ zooKeeperDown bool }

func (c *steadyCluster) State(context.Context) lesson.State {
	return lesson.State{
		At: time.Now(), Leader: "n1", Epoch: 1, AllInSync: true, ZKDown: c.zooKeeperDown, Messages: ledger.Summary{Confirmed: 100},
	}
}

func (c *steadyCluster) Do(context.Context, string, string) error { return nil }

// The loader counts the rows of a step without the console. The longest text that it accepts must fit on the
// real screen in every stage, and must almost fill it in one.
func TestLoaderAgreesWithTheLayout(t *testing.T) {
	const (
		question = "question: Which, choices: [{right: this}, {wrong: that, why: No.}], "
		expect   = "expect: [zookeeper is down], "
	)
	for _, keys := range []string{
		expect + "text: LONG",
		expect + "do: heal, text: LONG",
		expect + "do: heal, hint: LONG",
		expect + "do: heal, explain: LONG",
		expect + "text: Look., explain: LONG",
		"do: heal, expect: [{zookeeper is down: LONG}]",
		expect + "solution: heal, task: LONG",
		expect + "solution: heal, task: Do it., text: LONG",
		expect + "solution: heal, task: Do it., hint: LONG",
		expect + "solution: heal, task: Do it., explain: LONG",
		expect + question + "text: LONG",
		expect + question + "hint: LONG",
		expect + question + "explain: LONG",
		expect + "question: LONG, choices: [{right: this}, {wrong: that}]",
		expect + "question: Which, choices: [{right: LONG}, {wrong: that}]",
		expect + "question: Which, choices: [{right: this}, {wrong: that, why: LONG}]",
	} {
		for _, word := range []string{"word ", "节点。", "x"} {
			path := filepath.Join(t.TempDir(), "fit.yaml")
			load := func(words int) (lesson.Lesson, error) {
				step := strings.ReplaceAll(keys, "LONG", "a"+strings.Repeat(word, words))
				require.NoError(t, os.WriteFile(path, []byte("{title: T, steps: [{title: S, "+step+"}]}"), 0o600))
				return lesson.Load(path)
			}
			refused := sort.Search(2000, func(words int) bool {
				_, err := load(words)
				return err != nil
			})
			longest, err := load(refused - 1)
			require.NoError(t, err)
			assert.Contains(t, []int{0, 1, 2}, spareRows(t, longest), "%s: %q", keys, word)
		}
	}
}

// spareRows takes the first step of a lesson with a wrong answer. It returns the fewest rows that the required
// lines leave free at 80x24, with or without the hint. The result is negative if lines are cut off.
func spareRows(t *testing.T, l lesson.Lesson) int {
	frame := pagetest.New(t, Screen, "lesson", 80, 24).Context.Frame
	cluster := &steadyCluster{}
	s := lesson.NewSession(l, cluster, false)
	const borderRows = 2
	spare := frame.H
	for _, next := range []func(){
		func() {},
		func() { s.Guess(slices.Index(s.View().Steps[0].Choices, "that")) },
		func() { _ = s.Act(t.Context()) },   // the step may have no action
		func() { _ = s.Solve(t.Context()) }, // the step may have no task
		func() { cluster.zooKeeperDown = true },
	} {
		next()
		s.Poll(t.Context())
		for _, showHint := range []bool{false, true} {
			v := view{Page: &Page{showHint: showHint}, Frame: frame, t: frame.Theme, s: frame.Snap, l: s.View()}
			spare = min(spare, frame.H-borderRows-len(v.stepLines(frame.W-frameWidth, 0)))
		}
	}
	require.True(t, s.View().Steps[0].Ready)
	return spare
}

// The loader warns exactly if the screen omits the picture.
func TestPictureIsOmittedOnlyAfterAWarning(t *testing.T) {
	frame := pagetest.New(t, Screen, "lesson", 80, 24).Context.Frame
	for show, sign := range map[string]string{"timeline": "confirmed", "replication": "zookeeper", "election": "LOG POSITION"} {
		var outcomes []bool
		for lines := 8; lines < 15; lines++ {
			path := filepath.Join(t.TempDir(), "fit.yaml")
			step := "show: " + show + ", do: heal, text: " + strings.Repeat("x", 76*lines)
			require.NoError(t, os.WriteFile(path, []byte("{title: T, steps: [{title: S, "+step+"}]}"), 0o600))
			l, err := lesson.Load(path)
			require.NoError(t, err)
			s := lesson.NewSession(l, &steadyCluster{}, false)
			s.Poll(t.Context())
			d := pagetest.New(t, Screen, "lesson", 80, 24)
			v := view{Page: &Page{ctx: d.Context}, Frame: frame, t: frame.Theme, s: frame.Snap, l: s.View()}
			picture := strings.Join(v.renderPicture(frame.W), "\n")
			assert.Equal(t, len(l.Warnings) > 0, picture == "", "%s above %d lines", show, lines)
			if lines == 8 {
				assert.Contains(t, strings.ToLower(picture), strings.ToLower(sign))
			}
			outcomes = append(outcomes, picture == "")
		}
		assert.Equal(t, []bool{false, true}, slices.Compact(outcomes), show)
	}
}

func TestListKeepsItsLines(t *testing.T) {
	frame := pagetest.New(t, Screen, "lesson", 80, 24).Context.Frame
	l := &lesson.View{Steps: []lesson.StepView{{Title: "S", Story: "Watch:\n- the leader\n- the lag"}}}
	v := view{Page: &Page{}, Frame: frame, t: frame.Theme, s: frame.Snap, l: l}
	assert.Subset(t, v.stepLines(76, 24), []string{"Watch:", "- the leader", "- the lag"})
}
