package runner

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/lesson"
	"baton/demo/lesson/lessonfile"
)

// slowEnvironment is a cluster whose leader changes three seconds after each action.
type slowEnvironment struct {
	mu      sync.Mutex
	actedAt time.Time
}

func (e *slowEnvironment) State(context.Context) lesson.State {
	e.mu.Lock()
	defer e.mu.Unlock()
	state := lesson.State{At: time.Now(), Leader: "n1"}
	if !e.actedAt.IsZero() && time.Since(e.actedAt) >= 3*time.Second {
		state.Leader = "n2"
	}
	return state
}

func (e *slowEnvironment) Do(context.Context, string, string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.actedAt = time.Now()
	return nil
}

// startTalk plays a talk with a pace of 10 s, in which the second step has a question and an action. The returned
// function waits until the given second of the talk, and describes its state.
func startTalk(t *testing.T, timeout time.Duration) (c *Course, stateAt func(second int) string) {
	elected := lesson.Check{Text: "n2 leads", Holds: func(o *lesson.Observation) bool { return o.Now.Leader == "n2" }}
	steps := []lesson.Step{
		{Title: "text"},
		{Question: "who?", Choices: []string{"n2", "n1"}, Verb: "kill", Checks: []lesson.Check{elected}, Timeout: timeout},
		{Explain: func(*lesson.Observation) string { return "so it is" }},
	}
	l := lesson.Lesson{Name: "talk", Pace: 10 * time.Second, Steps: func() []lesson.Step { return steps }}
	c = NewCourse(t.Context(), CourseConfig{})
	run := &lessonRun{Session: lesson.NewSession(l, &slowEnvironment{}, false), polls: map[int]poll{}, talk: &pacer{pace: l.Pace}}
	c.setCurrent(run)
	go run.Run(t.Context())
	go c.playTalk(t.Context(), run)

	begun := time.Now()
	return c, func(second int) string {
		synctest.Sleep(time.Until(begun.Add(time.Duration(second) * time.Second)))
		switch v := c.View(); {
		case !v.InProgress():
			return "end " + v.Failed
		case v.Steps[v.Step].Ready:
			return fmt.Sprint("passed ", v.Step+1)
		case v.Steps[v.Step].Acted:
			return fmt.Sprint("acted ", v.Step+1)
		default:
			return fmt.Sprint("text ", v.Step+1)
		}
	}
}

func TestTalkShowsEachTextAndResultForItsPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stateAt := startTalk(t, 0)
		require.Equal(t, "passed 1", stateAt(9))
		require.Equal(t, "text 2", stateAt(19))
		require.WithinDuration(t, time.Now().Add(time.Second), c.View().Talk.NextAt, time.Second/2)
		right := slices.Index(c.View().Steps[1].Choices, "n2")
		c.Voter("1", "anna").Guess(right)
		require.Equal(t, "acted 2", stateAt(21))
		require.Zero(t, c.View().Talk.NextAt)
		c.Voter("2", "late").Guess(right)
		require.Equal(t, "passed 2", stateAt(32))
		require.Equal(t, "passed 3", stateAt(52))
		require.Equal(t, "end ", stateAt(55))
		require.Equal(t, []lesson.Score{{Name: "anna", Right: 1, Asked: 1}}, c.View().Scores)
	})
}

func TestSpeakerPausesAndStepsOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stateAt := startTalk(t, 5*time.Second)
		stateAt(4)
		c.Voter("1", "anna").TogglePause()
		require.False(t, c.View().Talk.Paused)
		c.TogglePause()
		require.Equal(t, "passed 1", stateAt(100))
		c.TogglePause()
		require.Equal(t, "passed 1", stateAt(105), "six seconds remained")
		require.Equal(t, "text 2", stateAt(107))

		c.TogglePause()
		require.Equal(t, "text 2", stateAt(130), "a pause does not time out")
		require.NoError(t, c.Act(t.Context()))
		require.Equal(t, "passed 2", stateAt(160))
		c.Next()
		require.Equal(t, "passed 3", stateAt(200), "the talk stays paused")
	})
}

func TestTalkObeysTheTimeoutOfAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, stateAt := startTalk(t, time.Second)
		require.Contains(t, stateAt(22), "timed out waiting until n2 leads")
	})
}

func TestStartOfTheClusterDoesNotShortenTheFirstText(t *testing.T) {
	p := pacer{pace: 10 * time.Second}
	v := &lesson.View{Name: "talk", Steps: []lesson.StepView{{Waiting: "all nodes are in sync"}}}
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	require.False(t, p.observe(v, at(1)))
	require.False(t, p.observe(v, at(20)))
	v.Steps[0] = lesson.StepView{Ready: true}
	require.False(t, p.observe(v, at(21)))
	require.False(t, p.observe(v, at(29)))
	require.True(t, p.observe(v, at(30)))
}

func TestStepReplacesThePaceOfTheTalk(t *testing.T) {
	p := pacer{pace: 10 * time.Second, steps: []lesson.Step{{Pace: 2 * time.Second}, {Pace: lessonfile.PaceManual}, {}}}
	v := &lesson.View{Name: "talk", Steps: slices.Repeat([]lesson.StepView{{Do: "kill n1"}}, 3)}
	dueAfter := func(step int) int64 {
		v.Step = step
		for second := range int64(100) {
			if p.observe(v, time.Unix(100*int64(step)+second, 0)) {
				return second
			}
		}
		return -1
	}
	require.EqualValues(t, 2, dueAfter(0))
	require.EqualValues(t, -1, dueAfter(1))
	require.Equal(t, &lesson.TalkView{Manual: true}, p.view(v))
	v.Steps[1] = lesson.StepView{Acted: true, Ready: true}
	require.EqualValues(t, -1, dueAfter(1), "the result waits for a key too")
	require.EqualValues(t, 10, dueAfter(2))
}
