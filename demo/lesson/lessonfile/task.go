package lessonfile

import (
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"baton/demo/fault"
)

// This file reads the keys that say who performs the action of a step, and how the step is presented.

// rejectKeys records an error for each of the named keys that a step has. what describes that step.
func (p *parser) rejectKeys(keys map[string]*yaml.Node, what, advice string, names ...string) {
	for _, name := range names {
		if keys[name] != nil {
			p.failf(keys[name].Line, "%s has no %q: %s", what, name, advice)
		}
	}
}

// task reads the keys of a task into s. The solution becomes the action of the step.
func (p *parser) task(s *Step, keys map[string]*yaml.Node) {
	n := keys["task"]
	if n == nil {
		p.rejectKeys(keys, `a step without "task"`, `add "task", or remove this key`, "solution", "max-actions")
		return
	}
	s.Task = p.template(n, nil)
	s.ActionsMax = p.number(keys["max-actions"], "max-actions", 1, ActionsMax)
	p.rejectKeys(keys, "a task", `the learner acts, so write the action in "solution"`, "do")
	p.rejectKeys(keys, "a task", "move it to an earlier step", "names", "question")
	if keys["expect"] == nil || (keys["expect"].Kind == yaml.SequenceNode && len(keys["expect"].Content) == 0) {
		p.failf(n.Line, `a task needs "expect", which says when it is done, as in expect: [in sync]`)
	}
	if keys["solution"] == nil && keys["do"] == nil {
		p.failf(n.Line, `a task needs "solution", which is one action, as in solution: start-all`)
	}
	if keys["solution"] == nil {
		return
	}
	s.Do = p.action(keys["solution"], "solution", nil)
	if slices.Contains(s.Do.Targets, fault.FollowerNode) {
		p.failf(s.Do.Line, `"follower" could be any node in a solution: name one in an earlier step, as in names: {mate: follower}`)
	}
}

// picture returns the value of the key "show" of a step.
func (p *parser) picture(keys map[string]*yaml.Node) Picture {
	n := keys["show"]
	word := p.scalar(n)
	if word == "" || !p.oneOf(n.Line, "picture", word, namesOf(Pictures)) {
		return ""
	}
	if Picture(word) == ShowReplay {
		p.rejectKeys(keys, "a step with a replay", "the replay is its action, so give it a step of its own", "do", "task", "expect")
		if !p.expectsElection {
			p.failf(n.Line, `there is no failover to replay: an earlier step must expect "new leader"`)
		}
	}
	return Picture(word)
}

// stepPace returns the value of the key "pace" of a step.
func (p *parser) stepPace(n *yaml.Node) (pace time.Duration) {
	if n != nil && !p.isTalk {
		p.failf(n.Line, `the "pace" of a step replaces that of the file: add one at the top level, as in pace: 6s`)
	}
	word := p.scalar(n)
	switch {
	case word == "":
		return 0
	case word == "manual":
		return PaceManual
	case word[0] < '0' || word[0] > '9':
		p.failf(n.Line, `invalid pace %s: use "manual", or a duration such as 6s`, quote(word))
		return 0
	}
	return p.parseDuration(n.Line, word)
}
