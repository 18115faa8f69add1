package runner

import (
	"cmp"
	"context"
	"errors"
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
func (r *lessonRun) trainerView() *lesson.View {
	view := r.Session.View()
	if r.talk != nil {
		view.Talk = r.talk.view(view)
	}
	for i := range view.Steps {
		step := &view.Steps[i]
		p := r.polls[i]
		if step.Ask == "" {
			continue
		}
		step.Open = p.isOpen(*step)
		if len(p.votes) > 0 {
			step.Tally = make([]int, len(step.Choices))
		}
		for _, choice := range p.votes {
			step.Tally[choice]++
		}
	}
	return view
}

// Reveal closes the poll of the current step, and shows the tally and the trainer's choice to the
// audience.
func (c *Course) Reveal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if run := c.mu.current; run != nil {
		v := run.Session.View()
		p := run.polls[v.Step]
		p.revealed = true
		run.polls[v.Step] = p
	}
}

// scoresLocked returns the scores of all voters over all lessons, best first. Only a voter's first result of each
// question counts. The caller must hold c.mu.
func (c *Course) scoresLocked() []lesson.Score {
	byVoter := map[string]*lesson.Score{}
	counted := map[ballot]bool{}
	for _, run := range append(slices.Clone(c.mu.earlier), c.mu.current) {
		if run == nil {
			continue
		}
		c.countVotesLocked(run, byVoter, counted)
	}
	var scores []lesson.Score
	for _, s := range byVoter {
		scores = append(scores, *s)
	}
	slices.SortFunc(scores, func(a, b lesson.Score) int {
		return cmp.Or(
			cmp.Compare(b.Right, a.Right), // more correct answers first
			cmp.Compare(a.Asked, b.Asked),
			cmp.Compare(a.Name, b.Name),
		)
	})
	return scores
}

// ballot identifies the votes of one voter on one question, in all runs of a lesson.
type ballot struct {
	voter string
	point lesson.Point
}

// countVotesLocked adds the votes on the passed steps of a lesson to the scores of the voters, unless they are
// already counted. The caller must hold c.mu.
func (c *Course) countVotesLocked(run *lessonRun, byVoter map[string]*lesson.Score, counted map[ballot]bool) {
	view := run.Session.View()
	steps := view.Steps
	for i, p := range run.polls {
		for voter, choice := range p.votes {
			b := ballot{voter, view.Point(i)}
			if !steps[i].IsAnswerShown() || counted[b] {
				continue
			}
			counted[b] = true
			if byVoter[voter] == nil {
				byVoter[voter] = &lesson.Score{Name: c.mu.names[voter]}
			}
			byVoter[voter].Asked++
			if choice == steps[i].Right {
				byVoter[voter].Right++
			}
		}
	}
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
		taken := map[string]bool{}
		for _, other := range c.mu.names {
			taken[other] = true
		}
		for n := 2; taken[unique]; n++ {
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
	run := v.course.mu.current
	if run == nil {
		return
	}
	view := run.Session.View()
	if view.Step >= len(view.Steps) { // the lesson is complete
		return
	}
	step := view.Steps[view.Step]
	p := run.polls[view.Step]
	valid := choice >= 0 && choice < len(step.Choices)
	if !valid || !p.isOpen(step) {
		return
	}
	if p.votes == nil {
		p.votes = map[string]int{}
	}
	p.votes[v.id] = choice
	run.polls[view.Step] = p
}

// Act returns [ErrAudience], because only the trainer may inject faults.
func (v *Voter) Act(context.Context) error { return ErrAudience }

// Solve returns [ErrAudience], because only the trainer may inject faults.
func (v *Voter) Solve(context.Context) error { return ErrAudience }

// EndReplay does nothing, because the lesson waits for the trainer's replay.
func (v *Voter) EndReplay() {}

// Start returns [ErrAudience], because only the trainer may start a lesson.
func (v *Voter) Start(context.Context, string) error { return ErrAudience }

// ChooseKill returns [ErrAudience], because only the trainer may inject faults.
func (v *Voter) ChooseKill(string) error { return ErrAudience }

// Leave returns [ErrAudience], because only the trainer may end a lesson.
func (v *Voter) Leave() error { return ErrAudience }

// Next does nothing, because only the trainer may advance the lesson.
func (v *Voter) Next() {}

// Reveal does nothing, because only the trainer may close a poll.
func (v *Voter) Reveal() {}

// TogglePause does nothing, because only the speaker may pause a talk.
func (v *Voter) TogglePause() {}

// FilterView returns a copy of view for this voter. The copy shows the voter's own prediction, and
// hides the other votes while a poll is open. From then until the result, it shows the trainer's answer.
func (v *Voter) FilterView(view *lesson.View) *lesson.View {
	if view == nil {
		return nil
	}
	v.course.mu.Lock()
	defer v.course.mu.Unlock()
	filtered := *view
	filtered.Watched = true
	filtered.Steps = slices.Clone(view.Steps)
	for i := range filtered.Steps {
		step := &filtered.Steps[i]
		awaitsResult := step.Ask != "" && step.Right < 0
		trainerAnswered := step.Guess >= 0 && step.Guess < len(step.Choices)
		if step.Open {
			step.Tally = nil
		} else if awaitsResult && trainerAnswered {
			step.Trainer = string(rune('a' + step.Guess))
		}
		step.Guess = v.ownVote(view.Name, i)
	}
	return &filtered
}

// ownVote returns the voter's choice in a step of the named lesson. It returns -1 if there is none, or
// if another lesson is running. The caller must hold the course's mutex.
func (v *Voter) ownVote(lessonName string, step int) int {
	run := v.course.mu.current
	if run == nil || run.View().Name != lessonName {
		return -1
	}
	if choice, ok := run.polls[step].votes[v.id]; ok {
		return choice
	}
	return -1
}
