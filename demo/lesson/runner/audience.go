package runner

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"baton/demo/lesson"
)

// ErrAudience says that somebody who looks on cannot do that.
var ErrAudience = errors.New("lesson: who looks on predicts; the trainer does the rest")

// poll is what the audience says to the question of one step.
type poll struct {
	votes    map[string]int // by voter
	revealed bool
}

// open says that votes are taken and nobody sees them but the trainer.
func (p poll) open(s lesson.StepView) bool { return s.Ask != "" && !s.Ready && !p.revealed }

// seen is the lesson with its polls, as the trainer sees it.
func (n *class) seen() *lesson.View {
	v := n.Session.View()
	for i := range v.Steps {
		s, p := &v.Steps[i], n.polls[i]
		if s.Ask == "" {
			continue
		}
		s.Open = p.open(*s)
		if len(p.votes) > 0 {
			s.Tally = make([]int, len(s.Choices))
		}
		for _, choice := range p.votes {
			s.Tally[choice]++
		}
	}
	return v
}

// Reveal lets the audience see what it and the trainer have said.
func (c *Course) Reveal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := c.mu.now; n != nil {
		if v := n.Session.View(); v.Step < len(n.polls) {
			n.polls[v.Step].revealed = true
		}
	}
}

// scores adds up what every voter said in all lessons. The caller holds the lock.
func (c *Course) scores() []lesson.Score {
	by := map[string]*lesson.Score{}
	for _, n := range append(slices.Clone(c.mu.earlier), c.mu.now) {
		if n == nil {
			continue
		}
		steps := n.Session.View().Steps
		for i, p := range n.polls {
			for who, choice := range p.votes {
				if steps[i].Right < 0 {
					continue
				}
				if by[who] == nil {
					by[who] = &lesson.Score{Name: c.mu.names[who]}
				}
				by[who].Asked++
				if choice == steps[i].Right {
					by[who].Right++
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

// Voter is one of the audience: who answers as Teacher does, and sees no more
// than an audience may.
type Voter struct {
	course *Course
	id     string
}

// Voter returns somebody of the audience. id tells them from all others, name is
// for the score.
func (c *Course) Voter(id, name string) *Voter {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.names[id] = name
	return &Voter{c, id}
}

// Guess notes the vote for the step under way; until it is revealed the last one
// counts.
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
	s, p := view.Steps[view.Step], &n.polls[view.Step]
	if !p.open(s) || choice < 0 || choice >= len(s.Choices) {
		return
	}
	if p.votes == nil {
		p.votes = map[string]int{}
	}
	p.votes[v.id] = choice
}

// Act is the trainer's.
func (v *Voter) Act(context.Context) error { return ErrAudience }

// Start is the trainer's.
func (v *Voter) Start(context.Context, string) error { return ErrAudience }

// Next is the trainer's.
func (v *Voter) Next() {}

// Reveal is the trainer's.
func (v *Voter) Reveal() {}

// See returns a view as the voter may see it: with the own prediction, and what
// the others said only when that is revealed. view is not changed.
func (v *Voter) See(view *lesson.View) *lesson.View {
	if view == nil {
		return nil
	}
	v.course.mu.Lock()
	defer v.course.mu.Unlock()
	out := *view
	out.Watched = true
	out.Steps = slices.Clone(view.Steps)
	n := v.course.mu.now
	for i := range out.Steps {
		s := &out.Steps[i]
		if s.Open {
			s.Tally = nil
		} else if s.Ask != "" && s.Guess >= 0 && s.Guess < len(s.Choices) && s.Right < 0 {
			s.Trainer = string(rune('a' + s.Guess))
		}
		s.Guess = -1
		if n != nil && i < len(n.polls) && n.View().Name == view.Name {
			if choice, ok := n.polls[i].votes[v.id]; ok {
				s.Guess = choice
			}
		}
	}
	return &out
}
