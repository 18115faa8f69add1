package lessonfile

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"baton/demo/fault"
	"baton/node/health"
	"baton/node/pkg/bytesize"
)

// condition converts an item of "expect" or "never" in a step with the given action. The item is "WORDS" or
// "WORDS: text", and the words can end with "for DURATION".
func (p *parser) condition(item *yaml.Node, do Action) Condition {
	c := Condition{Line: item.Line}
	switch {
	case item.Kind == yaml.ScalarNode:
		c.Words = p.scalar(item)
	case item.Kind == yaml.MappingNode && len(item.Content) == 2:
		c.Words = p.scalar(item.Content[0])
		c.Text = p.template(item.Content[1], nil)
	default:
		p.failf(item.Line, `an expectation is "WORDS" or "WORDS: text": start each one with "- "`)
		return c
	}
	isInWords := func(queue string) bool {
		return strings.ContainsFunc(queue, isFullWidth) && strings.Contains(c.Words, queue)
	}
	if !slices.ContainsFunc(p.knownQueues(), isInWords) && p.rejectFullWidth(c.Line, c.Words) { // a policy can name any queue
		return c
	}
	words := splitWords(c.Words)
	c.Text = cmp.Or(c.Text, p.withPlaceholders(words))
	i := p.indexOfFor(words)
	if i > 0 {
		c.For = p.parseDuration(c.Line, strings.Join(words[i+1:], " "))
		words = words[:i]
	}
	p.parseWords(&c, words)
	switch {
	case c.Form == FormSameLeader && i < 0:
		p.failf(c.Line, `"same leader" is true before any fault takes effect: add a time, as in: same leader for 5s`)
	case c.Form == FormOutage && i > 0:
		p.failf(c.Line, `"outage" takes no "for": write outage < 2s`)
	case c.Form == FormWait && i > 0:
		p.failf(c.Line, `"wait" takes no "for": write wait 5s`)
	case slices.Contains(c.Nodes, fault.FollowerNode) && (Step{Do: do}).Count(fault.FollowerNode) != 1:
		p.failf(c.Line, `"follower" could be any node here: name one, as in names: {mate: follower}`)
	}
	return c
}

// indexOfFor returns the index of the keyword "for", or -1. A queue can have that name too. No duration follows the
// name of a queue.
func (p *parser) indexOfFor(words []string) int {
	for i, word := range words {
		if word != "for" {
			continue
		}
		endsName := i+1 == len(words) || words[i+1] == "for" || strings.ContainsAny(words[i+1][:1], "<=>!")
		if !endsName || !slices.Contains(p.knownQueues(), word) {
			return i
		}
	}
	return -1
}

// withPlaceholders returns the words of an expectation as a text in which the learner sees node IDs instead of names.
func (p *parser) withPlaceholders(words []string) string {
	var text []string
	for i, word := range words {
		parts := fault.Members(word)
		isState := i > 0 && words[i-1] == "is"
		isCounter := i == 0 && slices.Contains(counterNames(), word) && !slices.Contains(words, "is")
		for j, part := range parts {
			if slices.Contains(p.names, part) && !isState && !isCounter {
				parts[j] = "$" + part
			}
		}
		text = append(text, strings.Join(parts, "+"))
	}
	return strings.Join(text, " ")
}

// fixedForms lists the forms without a variable word.
var fixedForms = []Form{
	FormInSync, FormNewLeader, FormSameLeader, FormNoLeader, FormSendsConfirmed, FormSendsBlocked, FormZooKeeperDown,
}

var comparison = regexp.MustCompile(`^([^ <=>!]+)(?: ([^<=>!]+?))? ?([<=>!]+) ?(.*)$`)

// parseWords sets the form of c, and the fields that this form uses.
func (p *parser) parseWords(c *Condition, w []string) {
	phrase := strings.Join(w, " ")
	switch m := comparison.FindStringSubmatch(phrase); {
	case slices.Contains(fixedForms, Form(phrase)):
		c.Form = Form(phrase)
	case m != nil && m[1] == "outage":
		p.parseOutage(c, m[2], m[3], m[4])
	case m != nil && (!strings.Contains(m[2], " ") || slices.Contains(counterNames(), m[1])):
		c.Form = FormCounter
		p.parseCounter(c, m[1], m[2])
		p.parseBound(c, m[3], m[4])
	case len(w) == 3 && w[1] == "is" && w[0] != ZooKeeper:
		c.Form, c.Nodes, c.Word = FormState, p.group(c.Line, w[0], All), w[2]
		p.oneOf(c.Line, "state", c.Word, namesOf(States))
	case len(w) >= 2 && w[0] == "wait":
		c.Form, c.For = FormWait, p.parseDuration(c.Line, strings.Join(w[1:], " "))
	case len(w) == 4 && w[0] == "client" && w[2] == "on":
		c.Form, c.Word, c.Nodes = FormClient, w[1], w[3:]
		p.oneOf(c.Line, "client", c.Word, []string{ClientWithHeartbeats, ClientWithoutHeartbeats})
		p.oneOf(c.Line, "node", w[3], p.nodeWords())
		if !slices.ContainsFunc(p.done, func(v fault.Verb) bool { return v.Name == ConnectIdle }) {
			p.failf(c.Line, "the client does not exist yet: connect it first with do: %s", ConnectIdle)
		}
	case (len(w) == 2 || len(w) == 3) && w[0] == "problem":
		c.Form = FormProblem
		p.parseProblem(c, w[1:])
	case (len(w) == 3 || len(w) == 4) && w[0] == "no" && w[1] == "problem":
		c.Form = FormNoProblem
		p.parseProblem(c, w[2:])
	case len(w) > 1 && strings.EqualFold(w[0], ZooKeeper) && (slices.Contains(w, "not") || nearest("down", w[1:]) == ""):
		p.failf(c.Line, `unknown expectation %s: use "all is connected" if ZooKeeper must run, or else %q`,
			quote(phrase), FormZooKeeperDown)
	default:
		p.failf(c.Line, "unknown expectation %s: %s", quote(phrase), advise(phrase, similarPhrases(w), namesOf(Forms)))
	}
}

// similarPhrases returns the fixed forms, and the other forms with the variable words taken from w.
func similarPhrases(w []string) (phrases []string) {
	for _, f := range fixedForms {
		phrases = append(phrases, string(f))
	}
	if len(w) < 2 {
		return phrases
	}
	last := w[len(w)-1]
	if d, _ := time.ParseDuration(last); d > 0 && len(w) > 2 && !slices.Contains(w, "for") {
		return []string{strings.Join(w[:len(w)-1], " ") + " for " + last}
	}
	if slices.Contains(namesOf(States), last) && w[0] != ZooKeeper && w[0] != "no" && len(w) <= 3 &&
		nearest(strings.Join(w, " "), phrases) == "" {
		return []string{w[0] + " is " + last}
	}
	keyword := nearest(w[0], []string{"wait", "problem", "client"})
	switch {
	case keyword == "client" && len(w) >= 3:
		phrases = append(phrases, "client "+w[1]+" on "+last)
	case keyword != "" && keyword != w[0]:
		phrases = append(phrases, keyword+" "+strings.Join(w[1:], " "))
	case w[0] == "no" && len(w) > 2 && w[1] != "problem":
		phrases = append(phrases, "no problem "+strings.Join(w[2:], " "))
	}
	return phrases
}

// parseOutage reads the comparison of an outage with a duration.
func (p *parser) parseOutage(c *Condition, argument, operator, bound string) {
	c.Form = FormOutage
	c.Order = map[string]int{"<": -1, ">": 1}[operator]
	c.Bound = p.parseDuration(c.Line, bound)
	if argument != "" || c.Order == 0 {
		p.failf(c.Line, "compare an outage as in: outage < 2s, or: outage > 2s")
	}
	if !p.setsElectionTimeout {
		p.failf(c.Line, `"outage" needs "election-timeout" under "cluster", because a workshop's default is longer than a demo's`)
	}
}

// parseProblem reads a kind, which the name of a node or a queue may follow.
func (p *parser) parseProblem(c *Condition, w []string) {
	c.Word = w[0]
	p.oneOf(c.Line, "problem", c.Word, ProblemKinds())
	if len(w) == 1 || !p.oneOf(c.Line, "node or queue", w[1], slices.Concat(p.nodeWords(), p.knownQueues())) {
		return
	}
	if slices.Contains(p.knownQueues(), w[1]) {
		c.Queue = w[1]
	} else {
		c.Nodes = w[1:]
	}
}

// ProblemKinds returns the kinds of [FormProblem].
func ProblemKinds() (kinds []string) {
	for _, k := range health.Kinds {
		kinds = append(kinds, string(k))
	}
	return kinds
}

func counterNames() (names []string) {
	for _, syntax := range namesOf(Counters) {
		name, _, _ := strings.Cut(syntax, " ")
		names = append(names, name)
	}
	return names
}

// parseCounter reads a counter and its argument, which may be empty.
func (p *parser) parseCounter(c *Condition, name, argument string) {
	c.Word = name
	if !p.oneOf(c.Line, "counter", name, append(counterNames(), "outage")) { // the caller has handled "outage"
		return
	}
	syntax := Counters[slices.Index(counterNames(), name)].Name
	switch _, parameter, _ := strings.Cut(syntax, " "); {
	case argument == "" && (parameter == "" || strings.HasPrefix(parameter, "[")):
	case argument == "" || parameter == "":
		p.failf(c.Line, "write this counter as in: %s > N", syntax)
	case parameter == "NODE":
		c.Nodes = []string{argument}
		p.oneOf(c.Line, "node", argument, p.nodeWords())
	default:
		c.Queue = argument
		p.checkQueue(c.Line, argument)
	}
}

// parseBound reads the operator and the number of a comparison.
func (p *parser) parseBound(c *Condition, operator, number string) {
	operators := []string{"<", "=", ">"}
	p.oneOf(c.Line, "comparison", operator, operators)
	c.Order = slices.Index(operators, operator) - 1
	n, err := strconv.ParseUint(number, 10, 63)
	if size, sizeErr := bytesize.Parse(number); err != nil && sizeErr == nil && c.Word == "lag" && size >= 0 {
		n, err = uint64(size), nil
	}
	c.Number = n
	switch {
	case err != nil:
		p.failf(c.Line, "invalid number %s: use digits, or for lag a size such as 256KiB", quote(number))
	case operator == "<" && n == 0:
		p.failf(c.Line, "no counter is ever below 0: use = 0")
	}
}
