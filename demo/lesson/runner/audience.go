package runner

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"baton/demo/lesson"
)

// ErrAudience is returned if a viewer attempts an action that only the trainer may perform.
var ErrAudience = errors.New("viewers can only answer questions; the trainer controls the lesson")

// poll holds the votes of the audience on the question of one step.
type poll struct {
	votes    map[string]int // chosen answer by voter ID
	revealed bool
}

// isOpen reports whether the poll accepts votes. Only the trainer sees the votes of an open poll.
func (p poll) isOpen(s lesson.StepView) bool { return s.Ask != "" && !s.Ready && !p.revealed }

// trainerView returns the view of the lesson with the tallies of all polls.
func (n *lessonRun) trainerView() *lesson.View {
	v := n.Session.View()
	for i := range v.Steps {
		s, p := &v.Steps[i], n.polls[i]
		if s.Ask == "" {
			continue
		}
		s.Open = p.isOpen(*s)
		if len(p.votes) > 0 {
			s.Tally = make([]int, len(s.Choices))
		}
		for _, choice := range p.votes {
			s.Tally[choice]++
		}
	}
	return v
}

// Reveal closes the poll of the current step, and shows the tally and the trainer's choice to the
// audience.
func (c *Course) Reveal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.mu.now; n != nil {
		if v := n.Session.View(); v.Step < len(n.polls) {
			n.polls[v.Step].revealed = true
		}
	}
}

// scoresLocked returns the scores of all voters over all lessons, best first. The caller must hold
// c.mu.
func (c *Course) scoresLocked() []lesson.Score {
	by := map[string]*lesson.Score{}
	for _, n := range append(slices.Clone(c.mu.earlier), c.mu.now) {
		if n == nil {
			continue
		}
		steps := n.Session.View().Steps
		for i, p := range n.polls {
			for voter, choice := range p.votes {
				if steps[i].Right < 0 {
					continue
				}
				if by[voter] == nil {
					by[voter] = &lesson.Score{Name: c.mu.names[voter]}
				}
				by[voter].Asked++
				if choice == steps[i].Right {
					by[voter].Right++
				}
			}
		}
	}
	var out []lesson.Score
	for _, s := range by {
		out = append(out, *s)
	}
	slices.SortFunc(out, func(a, b lesson.Score) int {
		return cmp.Or(b.Right-a.Right, a.Asked-b.Asked, cmp.Compare(a.Name, b.Name))
	})
	return out
}

// Voter is one audience member. It has the same methods as a [Course], but can only vote.
type Voter struct {
	course *Course
	id     string
}

// Voter returns the audience member with the given ID. Voters with the same ID share one vote and one
// score. The score list shows the first name given for an ID, with a number if that name is taken.
func (c *Course) Voter(id, name string) *Voter {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.mu.names[id]; !known {
		unique := name
		taken := slices.Collect(maps.Values(c.mu.names))
		for n := 2; slices.Contains(taken, unique); n++ {
			unique = name + "#" + strconv.Itoa(n)
		}
		c.mu.names[id] = unique
	}
	return &Voter{c, id}
}

// Guess records a vote on the current step. While the poll is open, a later vote replaces an
// earlier one.
func (v *Voter) Guess(choice int) {
	v.course.mu.Lock()
	defer v.course.mu.Unlock()
	n := v.course.mu.now
	if n == nil {
		return
	}
	view := n.Session.View()
	if view.Step >= len(view.Steps) {
		return
	}
	step := view.Steps[view.Step]
	p := &n.polls[view.Step]
	valid := choice >= 0 && choice < len(step.Choices)
	if !valid || !p.isOpen(step) {
		return
	}
	if p.votes == nil {
		p.votes = map[string]int{}
	}
	p.votes[v.id] = choice
}

// Act returns [ErrAudience], because only the trainer may inject faults.
func (v *Voter) Act(context.Context) error { return ErrAudience }

// Start returns [ErrAudience], because only the trainer may start a lesson.
func (v *Voter) Start(context.Context, string) error { return ErrAudience }

// Next does nothing, because only the trainer may advance the lesson.
func (v *Voter) Next() {}

// Reveal does nothing, because only the trainer may close a poll.
func (v *Voter) Reveal() {}

// FilterView returns a copy of view for this voter. The copy shows the voter's own prediction, and
// hides the other votes while a poll is open.
func (v *Voter) FilterView(view *lesson.View) *lesson.View {
	if view == nil {
		return nil
	}
	v.course.mu.Lock()
	defer v.course.mu.Unlock()
	out := *view
	out.Watched = true
	out.Steps = slices.Clone(view.Steps)
	for i := range out.Steps {
		s := &out.Steps[i]
		awaitsResult := s.Ask != "" && s.Right < 0
		trainerAnswered := s.Guess >= 0 && s.Guess < len(s.Choices)
		if s.Open {
			s.Tally = nil
		} else if awaitsResult && trainerAnswered {
			s.Trainer = string(rune('a' + s.Guess))
		}
		s.Guess = v.ownVote(view.Name, i)
	}
	return &out
}

// ownVote returns the voter's choice in a step of the named lesson. It returns -1 if there is none, or
// if another lesson is running. The caller must hold the course's mutex.
func (v *Voter) ownVote(lessonName string, step int) int {
	run := v.course.mu.now
	if run == nil || step >= len(run.polls) || run.View().Name != lessonName {
		return -1
	}
	if choice, ok := run.polls[step].votes[v.id]; ok {
		return choice
	}
	return -1
}
