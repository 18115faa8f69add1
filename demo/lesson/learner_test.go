package lesson_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/demo/fault"
	"baton/demo/ledger"
	"baton/demo/lesson"
	"baton/node/adminapi"
	"baton/node/health"
)

// classroom is a lesson on a fake cluster of three nodes, which n1 leads.
type classroom struct {
	*lesson.Session
	t   *testing.T
	env *fakeEnvironment
}

// newClassroom returns a lesson whose first step has passed. An action before the lesson has killed a node.
func newClassroom(t *testing.T, name string) *classroom {
	l, err := lesson.Find(name)
	require.NoError(t, err)
	return openClassroom(t, l)
}

// withoutTasks returns a built-in lesson in which each task is an ordinary step.
func withoutTasks(t *testing.T, name string) lesson.Lesson {
	source, err := lesson.Source(name)
	require.NoError(t, err)
	source = regexp.MustCompile(`(?m)^ +(task|max-actions): .*$`).ReplaceAllString(source, "")
	return loadText(t, strings.ReplaceAll(source, "solution:", "do:"))
}

func openClassroom(t *testing.T, l lesson.Lesson) *classroom {
	env := &fakeEnvironment{facts: lesson.State{
		At:        time.Now(),
		Leader:    "n1",
		Epoch:     1,
		AllInSync: true,
		Messages:  ledger.Summary{Confirmed: 100},
		Nodes:     []lesson.Node{{ID: "n1", Up: true}, {ID: "n2", Up: true}, {ID: "n3", Up: true}},
		Actions:   []fault.Action{{Seq: 1, Verb: "kill", Target: "n2"}},
	}}
	c := &classroom{Session: lesson.NewSession(l, env, false), t: t, env: env}
	require.True(t, c.poll().Ready)
	return c
}

// poll lets a second pass, in which sends are confirmed, and returns the current step.
func (c *classroom) poll() lesson.StepView {
	c.env.facts.At = c.env.facts.At.Add(time.Second)
	c.env.facts.Messages.Confirmed += 100
	c.Poll(c.t.Context())
	v := c.View()
	return v.Steps[v.Step]
}

// next continues with the next step, and returns it.
func (c *classroom) next() lesson.StepView {
	c.Next()
	return c.poll()
}

// press records an action of the learner. The actions kill, stop and start also change the node.
func (c *classroom) press(verb, node string) {
	state := &c.env.facts
	action := fault.Action{Seq: uint64(len(state.Actions) + 1), Verb: verb, Target: node, Before: state.Defects}
	state.Actions = append(slices.Clip(state.Actions), action)
	if slices.Contains([]string{"kill", "stop", "start"}, verb) {
		c.setUp(node, verb == "start")
	}
}

func (c *classroom) setUp(node string, up bool) {
	state := &c.env.facts
	state.Nodes = slices.Clone(state.Nodes)
	state.Defects = nil
	for i, n := range state.Nodes {
		if n.ID == node {
			state.Nodes[i].Up = up
		}
		if !state.Nodes[i].Up {
			state.Defects = append(state.Defects, fault.Defect{Part: fault.PartProcess, Node: n.ID})
		}
	}
	state.AllInSync = false
}

func TestLessonAcceptsTheLearnersAction(t *testing.T) {
	for _, node := range []string{"n2", "n3"} {
		for _, early := range []bool{false, true} {
			c := newClassroom(t, "no-quorum")
			if !early {
				require.Equal(t, "kill n2", c.next().Do)
			}
			c.press("kill", node)
			require.ErrorIs(t, c.Act(t.Context()), lesson.ErrNoAction, "enter comes before the next poll")
			step := c.poll()
			assert.Equal(t, "kill "+node, step.Action)
			assert.True(t, step.Ready)
			assert.Equal(t, 1, c.View().Step)
			assert.Empty(t, c.env.did)
			assert.NotContains(t, c.next().Do, node)
		}
	}
}

func TestLessonAcceptsRepairInParts(t *testing.T) {
	c := openClassroom(t, withoutTasks(t, "no-quorum"))
	c.press("kill", "n2")
	c.poll() // the count of new receipts begins
	require.True(t, c.poll().Ready)
	c.press("kill", "n3")
	c.env.facts.Problems = []health.Problem{{Kind: health.QuorumLost}}
	for range 4 { // no send is confirmed
		c.env.facts.At = c.env.facts.At.Add(time.Second)
		c.Poll(t.Context())
	}
	require.True(t, c.poll().Ready)

	c.press("start", "n3")
	require.Equal(t, "start all stopped nodes", c.poll().Do)
	c.press("start", "n2")
	c.poll()
	require.Equal(t, "all nodes are in sync again", c.poll().Waiting)
	assert.Empty(t, c.env.did)
}

func TestLessonAcceptsCommandThatBypassesTheDemo(t *testing.T) {
	c := newClassroom(t, "transfer")
	c.env.facts.Events = []adminapi.Event{{Seq: 1, At: c.env.facts.At, Node: "n1", Kind: adminapi.KindTransfer}}
	c.env.facts.Leader = "n3"
	c.env.facts.Nodes = slices.Clone(c.env.facts.Nodes)
	c.env.facts.Nodes[2].Responding = true
	c.env.facts.Nodes[2].Status.Role = adminapi.RoleLeader
	step := c.poll()
	assert.True(t, step.Acted)
	assert.True(t, step.Checks[0].OK)
}

func TestLessonWaitsUntilExperimentIsUndone(t *testing.T) {
	for name, cause := range map[string]func(*classroom){
		"the learner kills a node": func(c *classroom) { c.press("kill", "n3") },
		"a node crashes":           func(c *classroom) { c.setUp("n3", false) },
	} {
		c := newClassroom(t, "catch-up")
		cause(c)
		step := c.next()
		assert.Equal(t, "n3 is running again", step.Waiting, name)
		assert.True(t, step.NeedsUndo, name)
		require.ErrorIs(t, c.Act(t.Context()), lesson.ErrNoAction, "%s: the lesson stops no second node", name)

		c.press("start", "n3")
		assert.Equal(t, "all nodes are in sync again", c.poll().Waiting, name)
		c.env.facts.AllInSync = true
		step = c.poll()
		assert.Equal(t, "stop n2", step.Do, name)
		assert.Empty(t, step.Waiting, name)
	}
}

func TestOtherActionsInterruptTheLesson(t *testing.T) {
	for _, action := range []fault.Action{
		{Verb: "start", Target: "n2"}, // before the log has grown
		{Verb: "kill", Target: "n3"},
		{Verb: "stop-producers"},
		{Verb: "purge orders: 3 messages"},
	} {
		c := newClassroom(t, "catch-up")
		c.press("stop", "n2")
		c.press("heal", "")
		c.press(fault.CatchUpLimit, "")
		c.poll()
		c.env.facts.At = c.env.facts.At.Add(2 * lesson.StepTimeout)
		require.Equal(t, "the follower is 256 KiB behind", c.poll().Waiting)
		require.NoError(t, c.Err(), "neither actions without an effect nor a long wait end the lesson")

		c.press(action.Verb, action.Target)
		assert.Empty(t, c.poll().Explain)
		assert.True(t, c.View().Interrupted)
		assert.ErrorContains(t, c.Err(), action.String())
	}
}

func TestIrreversibleActionIsNoExperiment(t *testing.T) {
	for _, verb := range []string{"wipe", "flip-log", "poison", "purge orders: 3 messages"} {
		c := newClassroom(t, "catch-up")
		c.press(verb, "")
		c.poll()
		assert.True(t, c.View().Interrupted, verb)
	}
}

func TestCorruptionLessonExplainsEitherRepair(t *testing.T) {
	for explanation, quarantined := range map[string]bool{"at startup": true, "in a background scan": false} {
		c := newClassroom(t, "corruption")
		c.press("flip-log", "n3")
		require.True(t, c.poll().Ready)
		c.press("restart", "n3")

		state := &c.env.facts
		state.Nodes = slices.Clone(state.Nodes)
		for i := range state.Nodes {
			state.Nodes[i].Status.PID = 1 + i
			state.Nodes[i].Status.Chain = adminapi.Chain{Position: 1, Hash: "a"}
		}
		state.Events = []adminapi.Event{{At: state.At, Node: "n3", Kind: adminapi.KindCorruption}}
		require.False(t, c.poll().Ready, "the log is not replaced yet")
		if quarantined {
			state.Problems = []health.Problem{{Kind: health.QuarantinedLog, Name: "n3"}}
		} else {
			state.Events = append(state.Events, adminapi.Event{At: state.At, Node: "n3", Kind: adminapi.KindSnapshotFinished})
		}
		assert.Contains(t, c.poll().Explain, explanation)
	}
}
