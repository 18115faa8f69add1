package report

import (
	"slices"

	"baton/demo/runreport"
	"baton/tui/data"
)

// lessonsOf returns the handouts for the earlier lessons and the current lesson, in order.
// A handout has only the steps that were reached. The last handout also gets the audience's scores.
func lessonsOf(l *data.Lesson) []runreport.Lesson {
	if l == nil {
		return nil
	}
	var handouts []runreport.Lesson
	for _, view := range append(slices.Clip(l.Earlier), *l) {
		if view.Name == "" {
			continue
		}
		handouts = append(handouts, handoutOf(&view))
	}
	if len(handouts) == 0 {
		return nil
	}

	omitRepetitions(handouts)
	last := &handouts[len(handouts)-1]
	for _, s := range l.Scores {
		last.Scores = append(last.Scores, runreport.Score{Name: s.Name, Right: s.Right, Asked: s.Asked})
	}
	return handouts
}

// scoresOf returns the scores of a workshop's participant. It returns nil outside a workshop.
func scoresOf(l *data.Lesson) (scores runreport.LessonScores) {
	if l == nil {
		return nil
	}
	for _, total := range l.Totals {
		scores = append(scores, runreport.LessonScore(total))
	}
	return scores
}

// omitRepetitions clears each paragraph that has appeared before, in the same or in an earlier handout.
func omitRepetitions(handouts []runreport.Lesson) {
	seen := map[string]bool{}
	keepFirst := func(paragraph *string) {
		if seen[*paragraph] {
			*paragraph = ""
		}
		seen[*paragraph] = true
	}
	for i := range handouts {
		for j := range handouts[i].Steps {
			step := &handouts[i].Steps[j]
			keepFirst(&step.Story)
			for k := range step.WhyWrong {
				keepFirst(&step.WhyWrong[k])
			}
			keepFirst(&step.Explanation)
		}
		keepFirst(&handouts[i].Rule)
	}
}

// handoutOf returns the handout for one lesson, with the steps that were reached.
func handoutOf(l *data.Lesson) runreport.Lesson {
	handout := runreport.Lesson{Name: l.Name, Title: l.Title, Failed: l.Failed, Steps: []runreport.LessonStep{}}
	if l.Step >= len(l.Steps) {
		handout.Rule = l.Rule
	}
	reached := max(0, min(l.Step+1, len(l.Steps)))
	for i, s := range l.Steps[:reached] {
		step := stepOf(s)
		step.Explanation = l.OwnExplanation(i)
		if s.Repair {
			step.Wrong = l.WrongActions
		}
		handout.Steps = append(handout.Steps, step)
	}
	return handout
}

// stepOf converts a lesson step for the handout, without its explanation. It lists only the checks that passed.
func stepOf(s data.LessonStep) runreport.LessonStep {
	choice := func(i int) string {
		if s.Ask == "" || i < 0 || i >= len(s.Choices) {
			return ""
		}
		return s.Choices[i]
	}
	out := runreport.LessonStep{
		Title:    s.Title,
		Story:    s.Story,
		Question: s.Ask,
		Choices:  s.Choices,
		WhyWrong: slices.Clone(s.WhyWrong),
		Guess:    choice(s.Guess),
		Answer:   choice(s.Right),
		Audience: s.Tally,
		Action:   s.Action,
		Observed: []string{},
		Results:  s.Results,
	}
	if task := s.Task; task != nil {
		out.Task = task.Text
		switch {
		case task.Lost != "":
			out.TaskResult = "No point, because " + task.Lost + "."
		case s.Ready:
			out.TaskResult = "Solved."
		}
	}
	for _, c := range s.Checks {
		if c.OK {
			out.Observed = append(out.Observed, c.Text)
		}
	}
	return out
}
