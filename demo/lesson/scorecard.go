package lesson

import (
	"slices"
	"sync"
)

// A Point identifies a question or a task in all runs of a lesson.
type Point struct {
	lesson string
	step   int
	kill   string
}

// Point returns the identity of the question or task in step i.
func (v *View) Point(i int) Point {
	if v.Name == FollowName { // the learner's kill determines the question and the index of its step
		return Point{lesson: v.Name, kill: v.Kill}
	}
	return Point{lesson: v.Name, step: i}
}

// Total is a participant's score in all runs of one lesson. Recordings store it as JSON.
type Total struct {
	Lesson       string
	Right, Asked int  // number of points that the participant has won, and number of points with a result
	Completed    bool // a run has reached the end of the lesson
}

// A Scorecard keeps the first result of each [Point] of one participant. The zero value is empty. It is safe for
// concurrent use.
type Scorecard struct {
	mu      sync.Mutex
	counted map[Point]bool
	totals  []Total
}

// Record adds the results in a run's view, unless their points already have a result. A step has a result if
// [View.Grade] says so. A question whose answer appeared without a guess is wrong.
func (c *Scorecard) Record(v *View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counted == nil {
		c.counted = map[Point]bool{}
	}
	row := slices.IndexFunc(c.totals, func(t Total) bool { return t.Lesson == v.Name })
	if row < 0 {
		row = len(c.totals)
		c.totals = append(c.totals, Total{Lesson: v.Name})
	}
	total := &c.totals[row]
	total.Completed = total.Completed || v.Step == len(v.Steps)
	for i, step := range v.Steps {
		graded, right := v.Grade(i)
		hasResult := graded || step.IsAnswerShown()
		if !hasResult || c.counted[v.Point(i)] {
			continue
		}
		c.counted[v.Point(i)] = true
		total.Asked++
		if right {
			total.Right++
		}
	}
}

// Totals returns the score in each lesson, in the order of the first runs. The caller owns the result.
func (c *Scorecard) Totals() []Total {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.totals)
}

// IsAnswerShown reports whether the step has a question whose correct answer the learner can see.
func (s StepView) IsAnswerShown() bool { return s.Ask != "" && s.Right >= 0 }
