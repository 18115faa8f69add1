package report

import (
	"baton/demo/runreport"
	"baton/tui/data"
)

// lessonsOf returns the handouts for the earlier lessons and the current lesson, in order.
func lessonsOf(l *data.Lesson) []runreport.Lesson {
	if l == nil {
		return nil
	}
	var out []runreport.Lesson
	for _, e := range append(l.Earlier[:len(l.Earlier):len(l.Earlier)], *l) {
		if e.Name == "" {
			continue
		}
		h := runreport.Lesson{Name: e.Name, Title: e.Title, Failed: e.Failed, Steps: []runreport.LessonStep{}}
		for _, s := range e.Steps[:max(0, min(e.Step+1, len(e.Steps)))] {
			step := stepOf(s)
			if s.Repair {
				step.Wrong = e.WrongActions
			}
			h.Steps = append(h.Steps, step)
		}
		out = append(out, h)
	}
	if len(out) > 0 {
		for _, s := range l.Scores {
			out[len(out)-1].Scores = append(out[len(out)-1].Scores, runreport.Score{
				Name:  s.Name,
				Right: s.Right,
				Asked: s.Asked,
			})
		}
	}
	return out
}

func stepOf(s data.LessonStep) runreport.LessonStep {
	choice := func(i int) string {
		if s.Ask == "" || i < 0 || i >= len(s.Choices) {
			return ""
		}
		return s.Choices[i]
	}
	out := runreport.LessonStep{
		Title:       s.Title,
		Story:       s.Story,
		Question:    s.Ask,
		Choices:     s.Choices,
		Guess:       choice(s.Guess),
		Answer:      choice(s.Right),
		Audience:    s.Tally,
		Did:         s.Did,
		Showed:      []string{},
		Explanation: s.Explain,
	}
	for _, c := range s.Checks {
		if c.OK {
			out.Showed = append(out.Showed, c.Text)
		}
	}
	return out
}
