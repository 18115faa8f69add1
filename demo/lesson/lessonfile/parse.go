package lessonfile

import (
	"cmp"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"baton/demo/fault"
	"baton/node/broker/policy"
	"baton/node/pkg/strictyaml"
)

// Parse checks the content of a lesson file, and returns the lesson. The text can be UTF-8, or UTF-16 with a byte
// order mark. The error has one line of the form "PATH: line N: cause" for each mistake, and contains no control characters.
func Parse(path string, content []byte) (*File, error) {
	p := &parser{}
	var f *File
	if root := p.readTree(content); root != nil {
		f = p.file(root)
	}
	if err := p.joinErrors(path); err != nil {
		return nil, err
	}
	return f, nil
}

// parser holds the errors of a file, and what its keys have defined so far.
type parser struct {
	errs, warned []strictyaml.LineError
	fixedTexts   []*yaml.Node // texts in which placeholders are not expanded

	rate, normalRate int // messages per second after the steps so far, and at the start

	nodes    int
	queues   []string // queues of the load
	policies policy.Table
	names    []string
	done     []fault.Verb // actions of the steps so far
	repairs  []Action     // actions that would undo the faults of the steps so far

	isTalk              bool
	setsElectionTimeout bool
	expectsElection     bool // a step so far expects "new leader"
}

func (p *parser) file(root *yaml.Node) *File {
	keys := p.fields(root, "a lesson", FileKeys)
	if keys == nil {
		return nil
	}
	for _, required := range []string{"title", "steps"} {
		if keys[required] == nil {
			p.failf(root.Line, "the lesson needs the key %q: %s", required, templateAdvice)
		}
	}
	f := &File{
		Title:   p.title(keys["title"]),
		About:   p.title(keys["about"]),
		Rule:    p.text(keys["rule"]),
		Pace:    p.duration(keys["pace"]),
		Cluster: p.cluster(keys["cluster"]),
	}
	p.isTalk = keys["pace"] != nil
	if f.Rule != "" {
		p.checkRows(keys["rule"].Line, "the rule", ruleRows(f.Rule))
	}
	for _, n := range p.list(keys["steps"], "steps", 1, StepsMax) {
		f.Steps = append(f.Steps, p.step(n))
	}
	for _, s := range f.Steps {
		f.Warnings = append(f.Warnings, p.warnings(s)...)
		f.Warnings = append(f.Warnings, p.pictureWarnings(s)...)
	}
	p.warnOfFixedTexts()
	f.Warnings = append(f.Warnings, p.sortedWarnings()...)
	f.LeavesFaults = len(p.repairs) > 0
	return f
}

// warnings says why a step cannot pass. Such a step is valid, because a lesson can be meant to fail.
func (p *parser) warnings(s Step) (warnings []string) {
	var least time.Duration
	for _, c := range s.Expect {
		least += c.For
		if c.Form == FormState && c.Word == "leader" && slices.Contains(c.Nodes, All) && p.nodes > 1 {
			warnings = append(warnings, fmt.Sprintf(`line %d: "all is leader" cannot pass on %d nodes: name one node`, c.Line, p.nodes))
		}
	}
	if timeout := cmp.Or(s.Timeout, DefaultTimeout); least > timeout {
		warnings = slices.Insert(warnings, 0, fmt.Sprintf("line %d: the step waits for at least %s, but its timeout is %s, "+
			`so it fails in a headless run or a talk: raise "timeout"`, s.Line, least, timeout))
	}
	return warnings
}

func (p *parser) title(n *yaml.Node) string {
	text := p.text(n)
	if length := utf8.RuneCountInString(text); length > TitleMax {
		p.failf(n.Line, "the text has %d characters: use at most %d", length, TitleMax)
	}
	return text
}

func (p *parser) step(n *yaml.Node) Step {
	keys := p.fields(n, "a step", StepKeys)
	if keys == nil {
		return Step{}
	}
	if keys["title"] == nil {
		p.failf(n.Line, `the step needs the key "title"`)
	}
	s := Step{
		Line:         n.Line,
		Title:        p.text(keys["title"]),
		Queue:        p.scalar(keys["queue"]),
		Timeout:      p.duration(keys["timeout"]),
		Names:        p.defineNames(keys["names"]),
		FollowsFault: len(p.repairs) > 0,
		Show:         p.picture(keys),
		Pace:         p.stepPace(keys["pace"]),
	}
	if s.Queue != "" {
		p.checkQueue(keys["queue"].Line, s.Queue)
	}
	s.Text = p.template(keys["text"], s.Names)
	s.Hint = p.template(keys["hint"], s.Names)
	s.Question = p.template(keys["question"], s.Names)
	s.Choices = p.choices(keys["question"], keys["choices"], s.Names)
	s.Do = p.action(keys["do"], "do", s.Names)
	p.task(&s, keys)
	s.Explain = p.template(keys["explain"], nil)
	for _, item := range p.list(keys["expect"], "expect", 0, ConditionsMax) {
		c := p.condition(item, s.Do)
		p.expectsElection = p.expectsElection || c.Form == FormNewLeader
		s.Expect = append(s.Expect, c)
	}
	for _, item := range p.list(keys["never"], "never", 0, ConditionsMax) {
		c := p.condition(item, s.Do)
		if c.Form == FormOutage {
			p.failf(c.Line, `"outage" is invalid in "never": move it to "expect", with the opposite comparison`)
		}
		s.Never = append(s.Never, c)
	}
	if len(s.Never) > 0 && len(s.Expect) == 0 {
		p.failf(keys["never"].Line, `"never" applies until the last expectation, but the step has none: add one, as in expect: [wait 5s]`)
	}
	p.checkRows(n.Line, "the step", stepRows(s))
	p.keepLineBreaks(&s, keys)
	return s
}

// choices returns the answers to a question. The step's own names are in later.
func (p *parser) choices(question, list *yaml.Node, later []Name) (choices []Choice) {
	if (question == nil) != (list == nil) {
		p.failf(cmp.Or(question, list).Line, `a step needs both "question" and "choices", or neither`)
	}
	errorsBefore := len(p.errs)
	rights := 0
	for _, item := range p.list(list, "choices", ChoicesMin, ChoicesMax) {
		keys := p.fields(item, "a choice", ChoiceKeys)
		isRight := keys["right"] != nil
		switch {
		case keys == nil:
		case isRight == (keys["wrong"] != nil):
			p.failf(item.Line, `a choice needs either "right" or "wrong"`)
		case isRight && keys["why"] != nil:
			p.failf(keys["why"].Line, `"why" belongs to a wrong choice: explain the right one in "explain"`)
		}
		if isRight {
			rights++
		}
		c := Choice{Text: p.template(cmp.Or(keys["right"], keys["wrong"]), later), Right: isRight, Why: p.template(keys["why"], later)}
		if c.Text != "" && slices.ContainsFunc(choices, func(other Choice) bool { return other.Text == c.Text }) {
			p.failf(item.Line, "the choice %s appears twice", quote(c.Text))
		}
		choices = append(choices, c)
	}
	if list != nil && rights != 1 && len(p.errs) == errorsBefore {
		p.failf(list.Line, "a question needs exactly one right choice, but has %d", rights)
	}
	return choices
}
