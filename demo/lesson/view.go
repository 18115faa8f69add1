package lesson

import "time"

// View is a snapshot of a running lesson for display. Recordings store it as JSON, so its field
// names must not change.
type View struct {
	Name, Title string
	Steps       []StepView
	Step        int // index of the current step; len(Steps) after the last one
	Failed      string

	Begun   time.Time
	Watched bool // the view is for a viewer, who can vote but not act

	// Only a runner.Course sets the following fields.
	Book    []CatalogEntry // table of contents
	Earlier []View         // lessons that ran before this one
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
	Open    bool   // voting is open and the tally is hidden from viewers
	Tally   []int  // votes per choice; nil if there are none
	Trainer string // letter of the trainer's choice; set after the reveal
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
	Right, Asked int // numbers of correct and of evaluated predictions
}
