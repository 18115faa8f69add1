package lessonfile

import (
	"bytes"
	"cmp"
	"errors"
	"regexp"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"baton/node/pkg/bytesize"
	"baton/node/pkg/escape"
	"baton/node/pkg/strictyaml"
	"baton/node/pkg/textfile"
)

// readTree returns the YAML tree of a file without aliases and merge keys, or nil after an error that prevents
// further checks.
func (p *parser) readTree(content []byte) *yaml.Node {
	if len(content) > SizeMax {
		p.failf(1, "the file is larger than the limit of %s", bytesize.Format(SizeMax))
		return nil
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(textfile.Decode(content)))
	lines := strings.SplitAfter(text, "\n")
	for i, line := range lines {
		if !utf8.ValidString(line) {
			p.failf(i+1, "the text is not UTF-8: save the file in that encoding")
			return nil
		}
		p.rejectControls(i+1, line)
	}
	if len(p.errs) > 0 {
		return nil
	}
	doc, err := strictyaml.Parse([]byte(text))
	if err != nil {
		p.explainSyntaxError(lines, err)
		return nil
	}
	if doc == nil {
		p.failf(1, "the file is empty: %s", templateAdvice)
		return nil
	}
	e := expander{parser: p, open: map[*yaml.Node]bool{}, used: map[*yaml.Node]bool{}}
	root := e.expand(doc.Content[0], 0)
	if e.size > ExpandedMax {
		return nil
	}
	for _, n := range e.anchoredTexts {
		if !e.used[n] {
			p.failf(n.Line, "YAML reads %s as an anchor: put the text in quotes", quote("&"+n.Anchor))
		}
	}
	return root
}

const templateAdvice = "print an example with: baton lesson show transfer"

// rejectControls records an error if text can control a terminal, or can reorder or hide text.
func (p *parser) rejectControls(line int, text string) {
	for _, r := range text {
		if escape.IsUnsafe(r) && r != '\n' && r != '\t' {
			p.failf(line, "the text contains the control character %U: remove it", r)
			return
		}
	}
}

var linePrefix = regexp.MustCompile(`^line \d+: `)

// explainSyntaxError records an error of [strictyaml.Parse]. The YAML library often names the line on which the
// enclosing value begins, so this function searches for the first line with which the error appears.
func (p *parser) explainSyntaxError(lines []string, err error) {
	if e, ok := errors.AsType[strictyaml.LineError](err); ok {
		line := lines[min(e.Line, len(lines))-1]
		if p.explainBareKey(e, line) {
			return
		}
		advice := ""
		if strings.ContainsAny(line, "#!*") {
			advice = " (put a text in quotes if it starts with #, ! or *)"
		}
		p.failf(e.Line, "%w%s", e.Err, advice)
		return
	}
	cause := linePrefix.ReplaceAllString(err.Error(), "")
	i := sort.Search(len(lines)-1, func(i int) bool {
		_, err := strictyaml.Parse([]byte(strings.Join(lines[:i+1], "")))
		return err != nil && strings.HasSuffix(err.Error(), cause)
	})
	if j := slices.IndexFunc(lines[:i+1], hasWrongColon); j >= 0 {
		p.failf(j+1, `a key must end with an ordinary colon and an ordinary space, as in "title: "`)
		return
	}
	indentation := lines[i][:len(lines[i])-len(strings.TrimLeft(lines[i], " \t-"))]
	switch {
	case strings.Contains(indentation, "\t"):
		p.failf(i+1, "YAML does not allow a tab in the indentation: use spaces")
	case strings.HasPrefix(cause, "mapping values are not allowed"):
		p.failf(i+1, `YAML reads ": " as the end of a key: put a text with a colon in quotes, or correct the indentation`)
	default:
		p.failf(i+1, "invalid YAML (%s): check the indentation, the brackets and the quotes; "+
			"a text that starts with punctuation needs quotes around all of it", cause)
	}
}

// explainBareKey records an error and returns true if e is about words in braces that YAML reads as a key although
// they have no colon. The words are in the given line.
func (p *parser) explainBareKey(e strictyaml.LineError, line string) bool {
	bare, ok := errors.AsType[strictyaml.NoValueError](e)
	key := bare.Key
	if !ok || strings.Contains(line, key+":") {
		return false
	}
	if before, _, _ := strings.CutLast(line, key); !strings.Contains(key, "：") && strings.HasSuffix(strings.TrimSpace(before), ",") {
		p.failf(e.Line, "YAML reads %s as a key, because a comma ends a value in braces: put a text with a comma in quotes", quote(key))
		return true
	}
	return p.rejectFullWidth(e.Line, key)
}

// wrongColon matches a word with a full-width colon, or with a colon that no ordinary space follows.
var wrongColon = regexp.MustCompile(`^[ -]*([a-z]+)(：|:\S)`)

func hasWrongColon(line string) bool {
	m := wrongColon.FindStringSubmatch(line)
	return m != nil && slices.Contains(namesOf(slices.Concat(FileKeys, ClusterKeys, StepKeys, ChoiceKeys)), m[1])
}

// expander copies a YAML tree, and replaces its aliases and merge keys.
type expander struct {
	*parser
	size          int                 // nodes and bytes of text that were copied
	open          map[*yaml.Node]bool // nodes whose copy is in progress
	used          map[*yaml.Node]bool // nodes that an alias refers to
	anchoredTexts []*yaml.Node
}

// expand returns the copy of n, which is incomplete if e.size exceeds ExpandedMax. aliasLine is the line of the
// outermost alias that is being expanded, or 0.
func (e *expander) expand(n *yaml.Node, aliasLine int) *yaml.Node {
	if n.Alias != nil && e.open[n.Alias] {
		e.failf(n.Line, "the alias *%s is part of its own anchor", n.Value)
		e.size += ExpandedMax
		return n
	}
	if n.Alias != nil {
		e.used[n.Alias] = true
		return e.expand(n.Alias, cmp.Or(aliasLine, n.Line))
	}
	c := &yaml.Node{Kind: n.Kind, Style: n.Style, Tag: n.Tag, Value: n.Value, Line: n.Line, LineComment: n.LineComment}
	if e.size > ExpandedMax {
		return c
	}
	e.size += 1 + len(n.Value)
	if e.size > ExpandedMax {
		e.failf(cmp.Or(aliasLine, n.Line), "the aliases expand the file to more than %s", bytesize.Format(ExpandedMax))
		return c
	}
	if aliasLine == 0 {
		e.checkNode(n)
	}
	e.open[n] = true
	for _, child := range n.Content {
		c.Content = append(c.Content, e.expand(child, aliasLine))
	}
	delete(e.open, n)
	if c.Kind == yaml.MappingNode && e.size <= ExpandedMax {
		c.Content = mergeKeys(c.Content)
	}
	return c
}

// checkNode rejects what is valid YAML, but changes a text unnoticed.
func (e *expander) checkNode(n *yaml.Node) {
	if n.Style&yaml.TaggedStyle != 0 {
		e.failf(n.Line, "the YAML tag %s is not supported", n.Tag)
	}
	if n.Kind == yaml.ScalarNode && n.Style == 0 && n.Anchor != "" {
		e.anchoredTexts = append(e.anchoredTexts, n)
	}
	e.rejectControls(n.Line, n.Value) // double quotes allow escape sequences
}

// mergeKeys replaces the key << in the content of a mapping with the entries that the mapping lacks.
func mergeKeys(content []*yaml.Node) (merged []*yaml.Node) {
	var sources []*yaml.Node
	has := map[string]bool{}
	for pair := range slices.Chunk(content, 2) {
		switch key, value := pair[0], pair[1]; {
		case key.ShortTag() != "!!merge":
			merged = append(merged, pair...)
			has[key.Value] = true
		case value.Kind == yaml.SequenceNode:
			sources = append(sources, value.Content...)
		default:
			sources = append(sources, value)
		}
	}
	for _, source := range sources {
		for pair := range slices.Chunk(source.Content, 2) {
			if !has[pair[0].Value] {
				merged = append(merged, pair...)
				has[pair[0].Value] = true
			}
		}
	}
	return merged
}

// marshalRules returns a node configuration that consists of destination policies.
func marshalRules(rules []*yaml.Node) (string, error) {
	var b bytes.Buffer
	err := yaml.NewEncoder(&b).Encode(map[string]any{"destinations": rules})
	return b.String(), err
}
