package consolecmd

import (
	"slices"
	"strings"
	"sync"
	"time"

	"baton/tui/data"
	"baton/tui/report"
)

// ownRuns collects the reports of the lessons that had their own cluster, which the report of the demo does not cover.
// The zero value is ready to use. It is safe for concurrent use.
type ownRuns struct {
	mu      sync.Mutex
	reports []func() string // Markdown, oldest first
}

// watch adds the cluster of a lesson. snapshot returns its latest state. The caller must call end before the
// cluster stops.
func (o *ownRuns) watch(title string, snapshot func() *data.Snapshot) (end func()) {
	began := time.Now()
	render := func() string {
		s := snapshot()
		r := report.New(s, s.Events, began)
		r.Cluster = `the cluster of the lesson "` + title + `"`
		r.Lessons = nil // the report of the demo has the steps and the scores
		r.Scores = nil
		if r.Messages != nil {
			r.Messages.Since = "the start of the lesson"
		}
		return "\n" + r.Markdown()
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	i := len(o.reports)
	o.reports = append(o.reports, render)
	return func() {
		final := render()
		o.mu.Lock()
		defer o.mu.Unlock()
		o.reports[i] = func() string { return final }
	}
}

// markdown returns all reports.
func (o *ownRuns) markdown() string {
	o.mu.Lock()
	reports := slices.Clone(o.reports)
	o.mu.Unlock()
	var text strings.Builder
	for _, render := range reports {
		text.WriteString(render())
	}
	return text.String()
}

// handout returns the report of the demo since began with the steps of all lessons, and then the reports of the
// lessons' own clusters.
func (d *demoCourse) handout(began time.Time) string {
	s := d.demo.Snapshot()
	r := report.New(s, s.Events, began)
	own := d.ownRuns.markdown()
	if own != "" {
		r.Note = "The figures of this run omit the lessons that had their own cluster. Their runs follow at the end."
	}
	return r.Markdown() + own
}
