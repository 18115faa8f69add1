package runner

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"baton/demo/cluster"
	"baton/demo/lesson"
	"baton/demo/load"
	"baton/node/pkg/sleep"
)

// Config configures [Play].
type Config struct {
	Cluster  cluster.Config
	Load     load.Config
	Progress func(string)
	// Watch, if not nil, is called after the cluster and the load have started. The returned
	// function is called before they stop.
	Watch func(*cluster.Cluster, *lesson.Session) (stop func(), err error)
}

// Outcome is the result of a headless lesson.
type Outcome struct {
	Name   string        `json:"lesson"`
	Title  string        `json:"title"`
	Passed bool          `json:"passed"`
	Failed string        `json:"failed,omitempty"`
	Steps  []StepOutcome `json:"steps"`
	TookMS int64         `json:"took_ms"`
}

// StepOutcome is the result of one step.
type StepOutcome struct {
	Title   string         `json:"title"`
	Did     string         `json:"action,omitempty"`
	Checks  []CheckOutcome `json:"checks"`
	Answer  string         `json:"answer,omitempty"` // text of the correct choice
	Explain string         `json:"explanation,omitempty"`
}

// CheckOutcome is the result of one check.
type CheckOutcome struct {
	Text   string `json:"text"`
	Passed bool   `json:"passed"`
}

// Err returns nil if all steps passed, and an error that wraps [lesson.ErrFailed] otherwise.
func (o Outcome) Err() error {
	if o.Passed {
		return nil
	}
	return fmt.Errorf("%w: %s: %s", lesson.ErrFailed, o.Name, o.Failed)
}

// Text formats the outcome for a terminal.
func (o Outcome) Text() string {
	var b strings.Builder
	verdict := "PASSED"
	if !o.Passed {
		verdict = "FAILED: " + o.Failed
	}
	fmt.Fprintf(&b, "%s: %s  %s\n", o.Name, o.Title, verdict)
	for i, s := range o.Steps {
		fmt.Fprintf(&b, "\n%d  %s", i+1, s.Title)
		if s.Did != "" {
			fmt.Fprintf(&b, "  (%s)", s.Did)
		}
		b.WriteString("\n")
		for _, c := range s.Checks {
			mark := "ok  "
			if !c.Passed {
				mark = "FAIL"
			}
			fmt.Fprintf(&b, "   %s %s\n", mark, c.Text)
		}
		if s.Answer != "" {
			fmt.Fprintf(&b, "   Correct answer: %s\n", s.Answer)
		}
		if s.Explain != "" {
			fmt.Fprintf(&b, "   %s\n", s.Explain)
		}
	}
	return b.String()
}

// DefaultRate is the default load of a lesson in messages per second.
const DefaultRate = 300

// Prepare adjusts the cluster and load configurations to the requirements of a lesson.
func Prepare(l lesson.Lesson, c *cluster.Config, ld *load.Config) {
	if ld.Rate <= 0 {
		ld.Rate = DefaultRate
	}
	if l.Sync != "" { // keep messages in the queues, because prefetched messages cannot be lost
		c.Sync, ld.Prefetch = l.Sync, 1
	}
	ld.Window = max(ld.Window, l.SendWindow)
	if l.Policies != "" {
		c.Policies = l.Policies
	}
}

// Play launches a cluster and runs a lesson without a learner. An error means that the lesson could
// not run to its end. Use [Outcome.Err] for the result.
func Play(ctx context.Context, l lesson.Lesson, cfg Config) (Outcome, error) {
	Prepare(l, &cfg.Cluster, &cfg.Load)
	if err := errors.Join(cfg.Cluster.Validate(), cfg.Load.Validate()); err != nil {
		return Outcome{}, err
	}
	if cfg.Progress == nil {
		cfg.Progress = func(string) {}
	}
	begun := time.Now()
	cfg.Progress("starting the cluster")
	c, err := cluster.Launch(ctx, cfg.Cluster)
	if err != nil {
		return Outcome{}, err
	}
	o, err := playOnCluster(ctx, l, cfg, c)
	o.TookMS = time.Since(begun).Milliseconds()
	return o, errors.Join(err, c.Close())
}

func playOnCluster(ctx context.Context, l lesson.Lesson, cfg Config, c *cluster.Cluster) (Outcome, error) {
	if _, err := c.StartLoad(cfg.Load); err != nil {
		return Outcome{}, err
	}
	s := lesson.NewSession(l, &liveCluster{cluster: c}, true)
	if cfg.Watch != nil {
		stop, err := cfg.Watch(c, s)
		if err != nil {
			return Outcome{}, fmt.Errorf("watch the lesson: %w", err)
		}
		defer stop()
	}
	shown := -1
	for !s.Finished() {
		if v := s.View(); v.Step != shown && v.Step < len(v.Steps) {
			shown = v.Step
			cfg.Progress(fmt.Sprintf("step %d of %d: %s", shown+1, len(v.Steps), v.Steps[shown].Title))
		}
		s.Poll(ctx)
		if !sleep.For(ctx, lesson.PollInterval) {
			return outcomeOf(l, s), ctx.Err()
		}
	}
	return outcomeOf(l, s), nil
}

func outcomeOf(l lesson.Lesson, s *lesson.Session) Outcome {
	v := s.View()
	o := Outcome{Name: l.Name, Title: l.Title, Failed: v.Failed, Passed: v.Failed == "" && v.Step == len(v.Steps)}
	if !o.Passed && o.Failed == "" {
		o.Failed = "interrupted"
	}
	for _, st := range v.Steps {
		so := StepOutcome{Title: st.Title, Did: st.Did, Explain: st.Explain, Checks: []CheckOutcome{}}
		for _, c := range st.Checks {
			so.Checks = append(so.Checks, CheckOutcome{c.Text, c.OK})
		}
		if st.Right >= 0 && st.Right < len(st.Choices) {
			so.Answer = st.Choices[st.Right]
		}
		o.Steps = append(o.Steps, so)
	}
	return o
}
