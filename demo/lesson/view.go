package lesson

import "time"

// View is a lesson under way, for a screen.
type View struct {
	Name, Title string
	Steps       []StepView
	Step        int // index of the one under way; len(Steps) when all are done
	Failed      string

	Begun   time.Time
	Watched bool // seen by an audience: it predicts, and cannot act

	// Of a Course.
	Book    []Entry // table of contents
	Earlier []View  // lessons that were taken before this one
	Scores  []Score // of the audience, the best first
}

// StepView is one step with what became of it.
type StepView struct {
	Title   string
	Story   string
	Ask     string
	Choices []string
	Right   int    // choice that the run proved right, -1 while it is not known
	Guess   int    // -1 while none was made
	Do      string // what is to be done now, "" if nothing
	Did     string // what was done
	Acted   bool
	Hint    string
	Checks  []CheckView
	Explain string // set when all checks held
	Ready   bool   // the learner may go on

	// Of the audience.
	Open    bool   // it answers, and sees no other's answer yet
	Tally   []int  // how many said each choice, nil if nobody did
	Trainer string // the letter that the trainer chose, once it was revealed
}

// CheckView is one fact that the cluster has to show.
type CheckView struct {
	Text string
	OK   bool
}

// Entry is one lesson of the table of contents.
type Entry struct {
	Name, Title, About string
	Passed             bool
	Why                string // why it cannot be taken here, "" if it can
}

// Score is how somebody of the audience has done.
type Score struct {
	Name         string
	Right, Asked int // predictions that proved right, of those made
}
