package lesson

import (
	"slices"
	"strings"
	"time"

	"baton/demo/lesson/lessonfile"
	"baton/demo/runreport"
)

// View is a snapshot of a running lesson for display. Recordings store it as JSON, so its field
// names must not change.
type View struct {
	Name, Title string
	Steps       []StepView
	Step        int    // index of the current step; len(Steps) when the lesson is complete
	Rule        string // see Lesson.Rule
	Failed      string // reason why the lesson ended before its last step
	Interrupted bool   // the reason is an action of the learner, and not the behaviour of the cluster

	// Incident is true from the injection of a hidden fault until the cluster has recovered. The console
	// must not name the cause or suggest a remedy during that time.
	Incident     bool
	WrongActions []string // the learner's actions that did not repair the hidden fault, oldest first

	Message *MessageView `json:",omitempty"` // nil unless a lesson that follows one message is in progress
	Kill    string       `json:",omitempty"` // element of KillsToTry that the learner has tried in this run, if any

	Begun   time.Time // when the lesson started
	Queue   string    `json:",omitempty"` // queue that the current step is about; it may be empty, or not exist yet
	Watched bool      // the user is an audience member, who can vote but cannot inject faults

	// The following fields are set only for lessons that run in a runner.Course.
	Book    []CatalogEntry // list of all lessons
	Earlier []View         // final state of the previously run lessons
	Scores  []Score        // scores of the audience, best first
	Totals  []Total        `json:",omitempty"` // scores of a workshop's participant, also from earlier clusters
	Talk    *TalkView      `json:",omitempty"` // nil unless the lesson continues by itself
	// ClusterFlags holds the flags that select the lesson's own cluster in a baton command. It is empty if the
	// lesson runs on the demo's cluster.
	ClusterFlags string `json:",omitempty"`
}

// TalkView is the display state of a talk.
type TalkView struct {
	Paused bool
	Manual bool      `json:",omitempty"` // the talk waits for the speaker's key
	NextAt time.Time `json:",omitzero"`  // when the talk continues; zero while it is paused or waits for the cluster
}

// InProgress reports whether a lesson has begun, and is neither complete nor has failed. It returns false for a nil view.
func (v *View) InProgress() bool {
	return v != nil && v.Name != "" && v.Step < len(v.Steps) && v.Failed == ""
}

// OpenTask returns the task that the learner is solving, or nil. The view may be nil.
func (v *View) OpenTask() *TaskView {
	if !v.InProgress() || v.Step < 0 {
		return nil
	}
	if s := &v.Steps[v.Step]; s.Task != nil && s.Task.Open && !s.Ready {
		return s.Task
	}
	return nil
}

// NextActionIsTask reports whether a task is open, or follows the step that has just passed. The view may be nil.
func (v *View) NextActionIsTask() bool {
	hasNext := v.InProgress() && v.Step >= 0 && v.Step+1 < len(v.Steps)
	return v.OpenTask() != nil || (hasNext && v.Steps[v.Step].Ready && v.Steps[v.Step+1].Task != nil)
}

// AwaitsReplay reports whether the current step waits until the console has replayed the last failover. The view may be nil.
func (v *View) AwaitsReplay() bool {
	if !v.InProgress() || v.Step < 0 {
		return false
	}
	s := &v.Steps[v.Step]
	return s.Show == lessonfile.ShowReplay && s.Acted && !s.Ready
}

// Grade returns whether step i has been graded, and whether the learner was right. A prediction is
// graded when its step has passed. A repair is wrong from the first wrong action on. A task is graded when it has
// passed, or as soon as its point is lost, but not for a viewer. A grade must never change, because a [Scorecard]
// keeps the first one.
func (v *View) Grade(i int) (graded, right bool) {
	s := &v.Steps[i]
	if s.Task != nil && !v.Watched {
		return s.Ready || s.Task.Lost != "", s.Ready && s.Task.Lost == ""
	}
	if s.Repair {
		return s.Ready || len(v.WrongActions) > 0, s.Ready && len(v.WrongActions) == 0
	}
	hasPrediction := s.Ask != "" && s.Guess >= 0
	answerIsKnown := s.Right >= 0
	graded = hasPrediction && answerIsKnown
	return graded, graded && s.Guess == s.Right
}

// OwnExplanation returns the explanation of step i, or "" if the story of the next step repeats it.
func (v *View) OwnExplanation(i int) string {
	explanation := v.Steps[i].Explain
	if i+1 < len(v.Steps) && strings.Contains(v.Steps[i+1].Story, explanation) {
		return ""
	}
	return explanation
}

// Score returns the learner's score in this lesson. Its Name is empty.
func (v *View) Score() (score Score) {
	for i := range v.Steps {
		graded, right := v.Grade(i)
		if graded {
			score.Asked++
		}
		if right {
			score.Right++
		}
	}
	return score
}

// Passed reports whether the lesson is complete. An exercise in which the learner repairs a fault also
// requires a full score. A wrong prediction does not fail any other lesson.
func (v *View) Passed() bool {
	if v.Failed != "" || v.Step != len(v.Steps) {
		return false
	}
	isExercise := slices.ContainsFunc(v.Steps, func(s StepView) bool { return s.Repair })
	score := v.Score()
	return !isExercise || score.Right == score.Asked
}

// StepView is the display state of one step. A field with the tag text:"lines" can contain line feeds.
type StepView struct {
	Title   string
	Story   string `text:"lines"`
	Ask     string
	Choices []string
	Right   int    // index of the correct choice; -1 until the step has passed
	Guess   int    // index of the predicted choice; -1 if there is no prediction
	Do      string // description of the pending action; empty if there is none
	Action  string // description of the performed action
	Acted   bool
	Repair  bool   // the learner must repair a hidden fault
	Hint    string `text:"lines"`
	Checks  []CheckView
	Explain string `text:"lines"` // explanation; set after all checks have passed
	Ready   bool   // all checks have passed, so the learner may continue

	// Task is nil unless the learner must find the action of the step. It is nil in headless runs and in talks.
	Task *TaskView          `json:",omitempty"`
	Show lessonfile.Picture `json:",omitempty"`

	// Unmet is the requirement at which the lesson has failed, if it is not one of Checks, such as "never: no leader".
	Unmet string `json:",omitempty"`
	// Final is true if the step is not part of the lesson, but of the check that ends a headless run.
	Final bool `json:",omitempty"`

	WhyWrong []string              `json:",omitempty"` // see Step.WhyWrong; set together with Right, and empty at that index
	Results  runreport.SyncResults `json:",omitempty"` // see Step.Results; set after all checks have passed

	// Waiting is the condition for which the step waits, such as "the follower is down". It is empty while
	// the step waits for the learner's answer, key or repair.
	Waiting   string
	NeedsUndo bool // the step waits until the learner undoes a fault
	// Seen says what is true instead of Waiting. It is empty until the step has waited unusually long.
	Seen string `json:",omitempty"`

	// The following fields describe the audience poll.
	Open    bool   // voting is open, so the audience cannot see the vote counts
	Tally   []int  // votes per choice; nil if there are none
	Trainer string // letter of the trainer's answer; set when the trainer closes the poll
}

// TaskView is the display state of a task, which is worth one point.
type TaskView struct {
	Text       string   `text:"lines"` // what the learner must achieve
	Open       bool     // the cluster has become ready for the task, so actions count
	Actions    []string `json:",omitempty"` // the learner's actions, oldest first
	ActionsMax int      `json:",omitempty"` // actions that the point allows; 0 means unlimited
	// Lost says why the point is lost, as a clause such as "the solution was used". The first reason stays. The task
	// can still pass.
	Lost string `json:",omitempty"`
}

// ReasonAgainst returns why a choice is wrong. It returns "" for the correct choice, for an invalid index, and
// until the step has passed.
func (s StepView) ReasonAgainst(choice int) string {
	if choice < 0 || choice >= len(s.WhyWrong) {
		return ""
	}
	return s.WhyWrong[choice]
}

// CheckView is the display state of one check.
type CheckView struct {
	Text string
	OK   bool
	// TimedOut is true if the lesson has failed because this check did not pass in time, or can no longer pass.
	TimedOut bool `json:",omitempty"`
}

// CatalogEntry describes one lesson in the table of contents.
type CatalogEntry struct {
	Name, Title, About string
	Passed             bool
	OwnCluster         bool // the lesson needs other settings than the demo has, so it runs on its own cluster
}

// Score is the score of a learner or a viewer.
type Score struct {
	Name         string
	Right, Asked int // number of correct answers, and number of answers that were graded
}
