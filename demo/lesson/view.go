package lesson

import "time"

// View is a snapshot of a running lesson for display. Recordings store it as JSON, so its field
// names must not change.
type View struct {
	Name, Title string
	Steps       []StepView
	Step        int // index of the current step; len(Steps) when the lesson is complete
	Failed      string

	Begun   time.Time
	Watched bool // the user is an audience member, who can vote but cannot inject faults

	// The following fields are set only for lessons that run in a runner.Course.
	Book    []CatalogEntry // list of all lessons
	Earlier []View         // final state of the previously run lessons
	Scores  []Score        // scores of the audience, best first
}

// StepView is the display state of one step.
type StepView struct {
	Title   string
	Story   string
	Ask     string
	Choices []string
	Right   int    // index of the correct choice; -1 until the step has passed
	Guess   int    // index of the predicted choice; -1 if there is no prediction
	Do      string // description of the pending action; empty if there is none
	Did     string // description of the performed action
	Acted   bool
	Hint    string
	Checks  []CheckView
	Explain string // explanation; set after all checks have passed
	Ready   bool   // all checks have passed, so the learner may continue

	// The following fields describe the audience poll.
	Open    bool   // voting is open, so the audience cannot see the vote counts
	Tally   []int  // votes per choice; nil if there are none
	Trainer string // letter of the trainer's answer; set when the trainer closes the poll
}

// CheckView is the display state of one check.
type CheckView struct {
	Text string
	OK   bool
}

// CatalogEntry describes one lesson in the table of contents.
type CatalogEntry struct {
	Name, Title, About string
	Passed             bool
	Why                string // reason why the lesson cannot run on this cluster; empty if it can
}

// Score is the prediction score of one viewer.
type Score struct {
	Name         string
	Right, Asked int // number of correct answers, and number of answers that were graded
}
