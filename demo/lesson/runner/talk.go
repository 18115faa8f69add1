package runner

import (
	"cmp"
	"context"
	"time"

	"baton/demo/lesson"
	"baton/demo/lesson/lessonfile"
	"baton/node/pkg/sleep"
)

// pacer decides when a talk continues. It is not safe for concurrent use.
type pacer struct {
	pace   time.Duration
	steps  []lesson.Step // each may have its own pace
	paused bool

	step        int       // index of the step at the last observation
	showsResult bool      // that step had passed
	observedAt  time.Time // zero before the first observation
	due         time.Time // when the audience has read what the screen shows
}

// checksShown is the time for which a talk shows passed checks that have neither an action nor an explanation.
const checksShown = time.Second

// observe records the state of a talk in progress, and reports whether the talk should continue now.
func (p *pacer) observe(v *lesson.View, now time.Time) bool {
	pace := p.paceOf(v.Step)
	step := v.Steps[v.Step]
	awaitsCluster := v.Step == 0 && step.Waiting != "" && !step.Acted // the first text needs a running cluster
	switch {
	case p.observedAt.IsZero() || v.Step != p.step || awaitsCluster:
		p.step = v.Step
		p.showsResult = false
		p.due = now.Add(pace)
	case p.paused:
		p.due = p.due.Add(now.Sub(p.observedAt))
	}
	p.observedAt = now

	if step.Ready && !p.showsResult {
		p.showsResult = true
		unread := max(0, p.due.Sub(now)) // rest of the time for the step's text
		switch {
		case step.Acted:
			p.due = now.Add(pace)
		case step.Explain != "":
			p.due = now.Add(unread + pace)
		default:
			p.due = now.Add(max(unread, min(pace, checksShown)))
		}
	}
	return p.isCounting(v) && !now.Before(p.due)
}

// paceOf returns the pace of the step with the given index, which can be [lessonfile.PaceManual].
func (p *pacer) paceOf(step int) time.Duration {
	if step < len(p.steps) {
		return cmp.Or(p.steps[step].Pace, p.pace)
	}
	return p.pace
}

// isCounting reports whether the talk waits only for the time p.due.
func (p *pacer) isCounting(v *lesson.View) bool {
	return p.canContinue(v) && p.paceOf(v.Step) != lessonfile.PaceManual
}

// canContinue reports whether the talk is not paused, and does not wait for the cluster.
func (p *pacer) canContinue(v *lesson.View) bool {
	if p.paused || !v.InProgress() || v.Step != p.step {
		return false
	}
	step := v.Steps[v.Step]
	return p.showsResult || step.Do != ""
}

// view returns the display state of the talk.
func (p *pacer) view(v *lesson.View) *lesson.TalkView {
	talk := &lesson.TalkView{Paused: p.paused}
	if p.isCounting(v) {
		talk.NextAt = p.due
	} else {
		talk.Manual = p.canContinue(v)
	}
	return talk
}

// playTalk performs the actions of a talk and advances its steps, until the talk ends or ctx is cancelled.
func (c *Course) playTalk(ctx context.Context, run *lessonRun) {
	for sleep.For(ctx, lesson.PollInterval) {
		v := run.View()
		if !v.InProgress() {
			return
		}
		c.mu.Lock()
		due := run.talk.observe(v, time.Now())
		c.mu.Unlock()
		switch {
		case !due:
		case v.Steps[v.Step].Ready:
			run.Next()
		default:
			_ = c.Act(ctx) // the view reports a failure
		}
	}
}

// TogglePause pauses or resumes a talk. The cluster keeps running, and [Course.Act] and [Course.Next] still work. It
// does nothing if the current lesson is not a talk.
func (c *Course) TogglePause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if run := c.mu.current; run != nil && run.talk != nil {
		run.talk.paused = !run.talk.paused
	}
}
