package runner

import (
	"context"
	"slices"
	"testing"
	"time"

	"baton/demo/cluster"
	"baton/demo/lesson"

	"github.com/stretchr/testify/require"
)

// fixedEnvironment is an environment whose state only the test changes.
type fixedEnvironment struct{ facts lesson.State }

func (s *fixedEnvironment) State(context.Context) lesson.State       { return s.facts }
func (s *fixedEnvironment) Do(context.Context, string, string) error { return nil }

// Votes and the trainer's choice stay hidden until the reveal. Later votes are ignored, and the
// observed behaviour determines the scores.
func TestAudienceVotesAreHiddenUntilReveal(t *testing.T) {
	w := &fixedEnvironment{facts: lesson.State{At: time.Now(), Leader: "n1"}}
	l := lesson.Lesson{
		Name: "one",
		Steps: func() []lesson.Step {
			return []lesson.Step{{
				Title:    "kill",
				Question: "what then?",
				Choices:  []string{"nothing", "another"},
				Verb:     "kill",
				Answer:   1,
				Checks: []lesson.Check{{
					Text:  "another leads",
					Holds: func(s *lesson.Observation) bool { return s.Acted && s.Now.Leader == "n2" },
				}},
			}}
		},
	}
	c := NewCourse(t.Context(), CourseConfig{Scorecard: &lesson.Scorecard{}})
	c.mu.current = &lessonRun{Session: lesson.NewSession(l, w, false), stop: func() {}, polls: map[int]poll{}}
	look := func() { c.mu.current.Poll(t.Context()) }
	anna := c.Voter("1", "anna")
	bert := c.Voter("2", "bert")
	cleo := c.Voter("3", "cleo")
	look()
	right := slices.Index(c.View().Steps[0].Choices, "another")
	wrong := 1 - right
	anna.Guess(wrong)
	c.Voter("1", "other name").Guess(right) // the same person in another session
	c.Voter("4", "anna")
	require.Equal(t, "anna#2", c.mu.names["4"])
	bert.Guess(wrong)
	bert.Guess(7) // there is no such choice
	c.Guess(0)    // the trainer

	trainer := c.View()
	require.Equal(t, []int{1, 1}, trainer.Steps[0].Tally)
	require.Equal(t, 0, trainer.Steps[0].Guess)
	seen := anna.FilterView(trainer)
	require.Equal(t, right, seen.Steps[0].Guess, "one's own")
	require.Equal(t, trainer.Steps[0].Choices, seen.Steps[0].Choices, "everyone sees the same order")
	require.Nil(t, seen.Steps[0].Tally)
	require.Empty(t, seen.Steps[0].Trainer)
	require.Equal(t, -1, cleo.FilterView(trainer).Steps[0].Guess)
	require.Equal(t, 0, trainer.Steps[0].Guess, "what the trainer sees is not changed")

	c.Reveal()
	cleo.Guess(1) // too late
	trainer = c.View()
	seen = cleo.FilterView(trainer)
	require.Equal(t, []int{1, 1}, seen.Steps[0].Tally)
	require.Equal(t, "a", seen.Steps[0].Trainer)
	require.Equal(t, -1, seen.Steps[0].Guess)
	require.Empty(t, trainer.Scores)

	require.ErrorIs(t, anna.Act(t.Context()), ErrAudience)
	require.ErrorIs(t, anna.Start(t.Context(), "follow"), ErrAudience)
	require.NoError(t, c.Act(t.Context()))
	w.facts.Leader = "n2"
	look()
	require.Equal(t, []lesson.Score{{Name: "anna", Right: 1, Asked: 1}, {Name: "bert", Asked: 1}}, c.View().Scores)

	// In a second run, everyone knows the answer. Only cleo has no result yet.
	first := c.View().Totals
	w.facts.Leader = "n1"
	c.setCurrent(&lessonRun{Session: lesson.NewSession(l, w, false), stop: func() {}, polls: map[int]poll{}})
	look()
	right = slices.Index(c.View().Steps[0].Choices, "another")
	for _, guess := range []func(int){anna.Guess, bert.Guess, cleo.Guess, c.Guess} {
		guess(right)
	}
	require.NoError(t, c.Act(t.Context()))
	w.facts.Leader = "n2"
	look()
	want := []lesson.Score{{Name: "anna", Right: 1, Asked: 1}, {Name: "cleo", Right: 1, Asked: 1}, {Name: "bert", Asked: 1}}
	require.Equal(t, want, c.View().Scores)
	require.Equal(t, 1, first[0].Asked)
	require.Equal(t, first, c.View().Totals)
}

func TestCatalogMarksLessonsThatNeedTheirOwnCluster(t *testing.T) {
	ownClusters := func(demo cluster.Config) map[string]bool {
		own := map[string]bool{}
		for _, e := range NewCourse(t.Context(), CourseConfig{Cluster: demo, Passed: []string{"transfer"}}).View().Book {
			own[e.Name] = e.OwnCluster
			require.Equal(t, e.Name == "transfer", e.Passed)
		}
		return own
	}
	own := ownClusters(cluster.Config{})
	require.True(t, own["partition"])
	require.True(t, ownClusters(cluster.Config{Sync: "local_disk"})["partition"], "the lesson changes the sync mode")
	require.False(t, own["transfer"])
	require.False(t, own["zookeeper"])
	require.True(t, ownClusters(cluster.Config{ZooKeeper: []string{"zk:2181"}})["zookeeper"])
	require.True(t, ownClusters(cluster.Config{Nodes: 5})["transfer"])
	require.True(t, ownClusters(cluster.Config{Sync: "local_disk"})["transfer"])
	require.ErrorIs(t, NewCourse(t.Context(), CourseConfig{}).Start(t.Context(), "nonsense"), lesson.ErrUnknown)
}
