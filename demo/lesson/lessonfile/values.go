package lessonfile

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// The methods in this file convert YAML nodes to values. A node is nil if its key is absent. They return the
// zero value for such a node, and after an error.

// fields returns the values of a mapping by key. It rejects unknown and duplicate keys.
func (p *parser) fields(n *yaml.Node, what string, keys []Word) map[string]*yaml.Node {
	if n == nil {
		return nil
	}
	if n.Kind != yaml.MappingNode {
		p.failf(n.Line, "%s must be a mapping (key: value) with the keys %s", what, strings.Join(namesOf(keys), ", "))
		return nil
	}
	values := map[string]*yaml.Node{}
	lines := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0]
		if first := lines[key.Value]; first != 0 {
			p.failf(key.Line, "duplicate key %s, first used on line %d", quote(key.Value), first)
			continue
		}
		lines[key.Value] = key.Line
		if place := otherPlace(key.Value, keys); place != "" {
			p.failf(key.Line, "the key %s belongs %s: move it there, or correct its indentation", quote(key.Value), place)
		} else if p.oneOf(key.Line, "key", key.Value, namesOf(keys)) {
			values[key.Value] = pair[1]
			p.noteValue(key.Value, pair[1])
		} else if meant := nearest(key.Value, namesOf(keys)); meant != "" && values[meant] == nil {
			values[meant] = pair[1] // one typing error must not cause further errors
		}
	}
	return values
}

// otherPlace says where a key belongs that is in a mapping with the given keys. It returns "" if the key is valid
// there or nowhere, if it is one typing error away from a valid key, or if the mapping is part of a policy.
func otherPlace(key string, keys []Word) string {
	tables := [][]Word{FileKeys, ClusterKeys, StepKeys, ChoiceKeys}
	places := []string{"at the top level", `under "cluster"`, "in a step", `in an item of "choices"`}
	i := slices.IndexFunc(tables, func(table []Word) bool { return slices.Contains(namesOf(table), key) })
	isPolicy := !slices.ContainsFunc(tables, func(table []Word) bool { return slices.Equal(table, keys) })
	isNear := func(valid Word) bool { return distance([]rune(key), []rune(valid.Name)) <= 1 }
	if i < 0 || isPolicy || slices.ContainsFunc(keys, isNear) {
		return ""
	}
	return places[i]
}

// list returns the items of a list, of which there must be low to high.
func (p *parser) list(n *yaml.Node, key string, low, high int) []*yaml.Node {
	if n == nil {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		p.failf(n.Line, `%q must be a list: put it in [brackets], or start each item with "- " on its own line`, key)
		return nil
	}
	if count := len(n.Content); count < low || count > high {
		p.failf(n.Line, "%q must have %d to %d items, but has %d", key, low, high, count)
	}
	return n.Content[:min(len(n.Content), high)]
}

// scalar returns a single value as one line. Numbers and booleans stay as they are written.
func (p *parser) scalar(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	if n.Kind != yaml.ScalarNode {
		p.failf(n.Line, `expected a single value: put a text in quotes if it starts with a bracket or contains ": "`)
		return ""
	}
	return joinWords(n.Value)
}

// joinWords returns the words of a text with one space between them.
func joinWords(text string) string {
	isBlank := func(r rune) bool { return r == ' ' || r == '\t' || r == '\n' }
	return strings.Join(strings.FieldsFunc(text, isBlank), " ")
}

// cutText matches a comment that is probably the rest of a text, as in "Node #2 crashes".
var cutText = regexp.MustCompile(`^#+([^# \t]| \d)`)

// text returns a text for the learner.
func (p *parser) text(n *yaml.Node) string {
	if n != nil && n.Style == 0 && cutText.MatchString(n.LineComment) {
		p.failf(n.Line, "YAML reads %s as a comment: put the text in quotes", quote(n.LineComment))
	}
	return p.scalar(n)
}

// number returns a decimal integer from low to high.
func (p *parser) number(n *yaml.Node, key string, low, high int) int {
	text := p.scalar(n)
	if text == "" {
		return 0
	}
	value, err := strconv.Atoi(text)
	if err != nil || value < low || value > high {
		p.failf(n.Line, "invalid value %s for %s: use a whole number from %d to %d", quote(text), key, low, high)
		return 0
	}
	return value
}

func (p *parser) duration(n *yaml.Node) time.Duration {
	text := p.scalar(n)
	if text == "" {
		return 0
	}
	return p.parseDuration(n.Line, text)
}

func (p *parser) parseDuration(line int, text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 || d > DurationMax {
		p.failf(line, "invalid duration %s: use a positive number with a unit, such as 5s or 2m, up to %.0fh",
			quote(text), DurationMax.Hours())
		return 0
	}
	return d
}

var placeholder = regexp.MustCompile(`\$(\$|[a-z]+)`)

// Expand replaces each placeholder of a text with the result of value, which receives it without the dollar sign.
// It does not expand those results again.
func Expand(text string, value func(word string) string) string {
	return strings.TrimSpace(placeholder.ReplaceAllStringFunc(text, func(match string) string {
		if match == "$$" {
			return "$"
		}
		return value(match[1:])
	}))
}

// placeholderLike matches a placeholder, also with braces or capital letters. Its group is the word, unless
// [Expand] replaces the match.
var placeholderLike = regexp.MustCompile(`\$(?:\$|[a-z]+|(?:\{+ *)?([A-Za-z]+)(?: *\}+)?)`)

// template returns a text with placeholders. It rejects the names in later, which have no node yet when
// the text appears.
func (p *parser) template(n *yaml.Node, later []Name) string {
	text := p.text(n)
	valid := slices.Concat(p.names, namesOf(Placeholders))
	Expand(text, func(word string) string {
		switch {
		case slices.ContainsFunc(later, func(name Name) bool { return name.Word == word }):
			p.failf(n.Line, `$%s has no node before this step's action: use it in "expect", in "explain" or in a later step`, word)
		case !slices.Contains(valid, word):
			var written []string
			for _, w := range valid {
				written = append(written, "$"+w)
			}
			p.failf(n.Line, "unknown placeholder %s: %s ($$ is a dollar sign)", quote("$"+word), advise("$"+word, written, written))
		}
		return ""
	})
	for _, m := range placeholderLike.FindAllStringSubmatch(text, -1) {
		if word := strings.ToLower(m[1]); slices.Contains(valid, word) {
			p.failf(n.Line, "unknown placeholder %s: did you mean %s? ($$ is a dollar sign)", quote(m[0]), quote("$"+word))
		} else if word != "" {
			p.warnf(n.Line, "%s is no placeholder, and is shown as it is written: correct it, or write $$ for the dollar sign", quote(m[0]))
		}
	}
	for _, word := range valid {
		if strings.Contains(text, "＄"+word) {
			p.warnf(n.Line, "%s has a full-width dollar sign, and is shown as it is written: use %s", quote("＄"+word), quote("$"+word))
		}
	}
	return text
}
