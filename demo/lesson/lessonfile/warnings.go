package lessonfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"baton/node/pkg/strictyaml"
)

// This file finds the parts of a valid file that will not do what their author probably expects.

func (p *parser) warnf(line int, format string, args ...any) {
	p.warned = append(p.warned, strictyaml.LineError{Line: line, Err: fmt.Errorf(format, args...)})
}

// sortedWarnings returns the results of warnf in the order of their lines. An alias does not repeat a warning.
func (p *parser) sortedWarnings() (warnings []string) {
	slices.SortStableFunc(p.warned, func(a, b strictyaml.LineError) int { return cmp.Compare(a.Line, b.Line) })
	for _, w := range p.warned {
		if !slices.Contains(warnings, w.Error()) {
			warnings = append(warnings, w.Error())
		}
	}
	return warnings
}

// noteValue examines the value of any key.
func (p *parser) noteValue(key string, n *yaml.Node) {
	if slices.Contains([]string{"title", "about", "rule"}, key) {
		p.fixedTexts = append(p.fixedTexts, n)
	}
	isMultiline := n.Style == yaml.LiteralStyle && strings.Contains(strings.TrimSpace(n.Value), "\n")
	if isMultiline && !slices.Contains([]string{"text", "task", "hint", "explain"}, key) {
		p.warnf(n.Line, `%s is shown without its line breaks: only "text", "task", "hint" and "explain" keep them`, quote(key))
	}
}

// warnOfFixedTexts finds placeholders in the texts that are not expanded. All names must be defined.
func (p *parser) warnOfFixedTexts() {
	valid := slices.Concat(p.names, namesOf(Placeholders))
	for _, n := range p.fixedTexts {
		for _, match := range placeholderLike.FindAllString(n.Value, -1) {
			if match == "$$" || slices.Contains(valid, strings.ToLower(strings.Trim(match, "${} "))) {
				p.warnf(n.Line, `%s is shown as it is written, because "title", "about" and "rule" have no placeholders: `+
					`reword the text`, quote(match))
			}
		}
	}
}

// noteRate follows the send rate through the actions.
func (p *parser) noteRate(a Action) {
	switch a.Verb {
	case "normal-load":
		p.rate = p.normalRate
	case "stop-producers":
		p.rate = 0
	case "double-rate":
		p.rate *= 2
		if p.rate > RateMax {
			p.warnf(a.Line, "double-rate raises the rate to %d messages per second, above the limit of %d, "+
				"so the lesson can fail on a slow machine: lower cluster.rate", p.rate, RateMax)
		}
	}
}

// keepLineBreaks restores the line breaks of the texts of a step, if the step then still fits the screen.
func (p *parser) keepLineBreaks(s *Step, keys map[string]*yaml.Node) {
	broken := *s
	broken.Text = lines(keys["text"])
	broken.Task = lines(keys["task"])
	broken.Hint = lines(keys["hint"])
	broken.Explain = lines(keys["explain"])
	if rows := stepRows(broken); rows > paneRows {
		p.warnf(s.Line, "the step is shown without its line breaks, because they need %d rows, and a terminal of 80x24 has %d: "+
			"shorten the step, or split it", rows, paneRows)
		return
	}
	*s = broken
}

// lines is like [parser.scalar], but keeps the line breaks within the text.
func lines(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	var kept []string
	for line := range strings.Lines(n.Value) {
		kept = append(kept, joinWords(line))
	}
	return strings.Trim(strings.Join(kept, "\n"), "\n")
}
