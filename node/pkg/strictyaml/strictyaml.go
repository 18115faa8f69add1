// Package strictyaml decodes configuration files with yaml/v3 and rejects the input that the
// library would ignore: unknown keys, null and blank values, custom tags and additional documents.
//
// Anchors, aliases and merge keys have their standard meaning. Errors start with the line number,
// if it is known, and contain no Go type names.
package strictyaml

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Unmarshal decodes a file into the struct that v points to. An empty file leaves the fields at
// their zero values.
func Unmarshal(text []byte, v any) error {
	doc, err := Parse(text)
	if doc == nil { // the file is invalid or empty
		return err
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true)
	return translateError(d.Decode(v), text)
}

// Parse returns the document node of a file, or nil if the file has only comments and blank lines.
func Parse(text []byte) (*yaml.Node, error) {
	doc, err := parseDocument(text)
	if err != nil {
		return nil, cmp.Or(checkPlaceholderQuotes(text), err)
	}
	return doc, nil
}

// placeholder matches the placeholders in the names of route targets and dead-letter queues.
var placeholder = regexp.MustCompile(`\{(name|subscription)\}`)

// checkPlaceholderQuotes returns an error for the first placeholder that needs quotes, given an
// invalid file. It returns nil if the file is also invalid without its placeholders.
func checkPlaceholderQuotes(text []byte) error {
	matches := placeholder.FindAllIndex(text, -1)
	// failsUpTo reports whether the file is invalid if it keeps only the placeholders before the offset end.
	failsUpTo := func(end int) bool {
		rest := placeholder.ReplaceAll(text[end:], []byte("$1"))
		_, err := parseDocument(slices.Concat(text[:end], rest))
		return err != nil
	}
	// Find the first placeholder that makes the file invalid.
	i := sort.Search(len(matches), func(i int) bool { return failsUpTo(matches[i][1]) })
	if i == len(matches) || failsUpTo(0) {
		return nil
	}
	start, end := matches[i][0], matches[i][1]
	line := 1 + bytes.Count(text[:start], []byte("\n"))
	return Errorf(line, "YAML reads the braces of %s as a mapping: put the whole value in quotes", text[start:end])
}

// parseDocument returns the only document of a file after checking it with checkNode. It returns nil if
// the document is empty.
func parseDocument(text []byte) (*yaml.Node, error) {
	var first *yaml.Node
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for count := 0; ; count++ {
		doc := new(yaml.Node)
		err := decoder.Decode(doc)
		switch {
		case errors.Is(err, io.EOF):
			return first, nil
		case err != nil:
			return nil, translateError(err, text)
		case isEmpty(doc.Content[0]): // for example after a trailing "---"
			continue
		case count > 0:
			return nil, Errorf(doc.Line, "the file must contain only one YAML document")
		default:
			if err := checkNode(doc.Content[0], "the document"); err != nil {
				return nil, err
			}
			first = doc
		}
	}
}

func isEmpty(n *yaml.Node) bool { return n.ShortTag() == "!!null" && n.Value == "" }

func isBlank(n *yaml.Node) bool {
	return n.ShortTag() == "!!null" || n.Kind == yaml.ScalarNode && strings.TrimSpace(n.Value) == ""
}

// A NoValueError is the cause of a [LineError] for a key whose value is null or blank.
type NoValueError struct{ Key string }

func (e NoValueError) Error() string {
	return fmt.Sprintf("%q has no value: set one, or remove it", e.Key)
}

// checkNode rejects null and blank values, custom tags, complex keys and invalid merges in a YAML subtree.
// Errors refer to the subtree by the given name.
func checkNode(n *yaml.Node, name string) error {
	tag := n.ShortTag()
	switch {
	case isBlank(n):
		return Errorf(n.Line, "%s has no value: set one, or remove it", name)
	case !strings.HasPrefix(tag, "!!"), tag == "!!binary":
		return Errorf(n.Line, "the YAML tag %s is not supported", tag)
	}
	for i, child := range n.Content {
		isKey := i%2 == 0 // the content of a mapping alternates between keys and values
		var err error
		switch {
		case n.Kind == yaml.SequenceNode:
			err = checkNode(child, "a list item")
		case isKey && child.Kind != yaml.ScalarNode:
			err = Errorf(child.Line, "a key must be plain text")
		case isKey:
			err = checkNode(child, "a key")
		default:
			key := n.Content[i-1]
			err = checkMappingValue(key, child)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkMappingValue is like checkNode for the value of a key.
func checkMappingValue(key, value *yaml.Node) error {
	if key.ShortTag() == "!!merge" && !isMergeable(value) {
		return Errorf(value.Line, "the merge key << needs a mapping or a list of mappings")
	}
	if isBlank(value) {
		return LineError{value.Line, NoValueError{key.Value}}
	}
	return checkNode(value, fmt.Sprintf("%q", key.Value))
}

// isMergeable reports whether n is a mapping or a list of mappings.
func isMergeable(n *yaml.Node) bool {
	if n.Kind != yaml.SequenceNode {
		return isMapping(n)
	}
	for _, item := range n.Content {
		if !isMapping(item) {
			return false
		}
	}
	return true
}

// isMapping reports whether n is a mapping or an alias of one.
func isMapping(n *yaml.Node) bool { return cmp.Or(n.Alias, n).Kind == yaml.MappingNode }

// translations replace the messages of yaml/v3 that name Go types. They also drop the quoted
// value, which could be a secret.
var translations = []struct {
	pattern *regexp.Regexp
	text    string
}{
	{regexp.MustCompile(`(?s)field (.*) not found in type .*`), `unknown key "$1"`},
	{regexp.MustCompile(`(?s)mapping key (.*) already defined at (.*)`), `duplicate key $1, first used on $2`},
	{regexp.MustCompile(`(?s)cannot unmarshal .* into \[\].*`), `expected a list`},
	{regexp.MustCompile(`(?s)cannot unmarshal .*`), `expected a mapping (key: value)`},
}

var anchorError = regexp.MustCompile(`anchor '(.*)'`)

// translateError rewrites a yaml/v3 error for users, given the content of the file.
func translateError(err error, text []byte) error {
	if err == nil {
		return nil
	}
	message := strings.TrimPrefix(err.Error(), "yaml: ")
	if m := anchorError.FindStringSubmatch(message); m != nil { // yaml/v3 reports these errors without a line number
		alias := "*" + m[1]
		before, _, found := bytes.Cut(text, []byte(alias))
		if found {
			line := 1 + bytes.Count(before, []byte("\n"))
			return Errorf(line, "%s", message)
		}
	}
	if typeErr, ok := errors.AsType[*yaml.TypeError](err); ok {
		message = typeErr.Errors[0]
		for _, t := range translations {
			message = t.pattern.ReplaceAllString(message, t.text)
		}
	}
	return errors.New(message)
}

// LineError is an error at one line of a file.
type LineError struct {
	Line int // starts at 1
	Err  error
}

func (e LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e LineError) Unwrap() error { return e.Err }

// Errorf returns a [LineError] with a formatted text.
func Errorf(line int, format string, args ...any) error {
	return LineError{line, fmt.Errorf(format, args...)}
}

// Scalar is the text of a single value. Callers parse the text themselves, because yaml/v3 would
// truncate 1.5 to an integer and read 010 as octal.
type Scalar struct {
	Text string
	Line int // line in the file; 0 if the key is absent
}

func (s *Scalar) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.ScalarNode {
		return Errorf(n.Line, "expected a single value, not a list or a mapping")
	}
	*s = Scalar{n.Value, n.Line}
	return nil
}

// Set parses s and stores the result in dst. It leaves dst unchanged if the key is absent.
func Set[T any](dst *T, s Scalar, parse func(string) (T, error)) (err error) {
	if s.Line == 0 {
		return nil
	}
	*dst, err = parse(s.Text)
	if err != nil {
		return Errorf(s.Line, "%w", err)
	}
	return nil
}

// ParseBool accepts only "true" and "false", in any letter case.
func ParseBool(text string) (bool, error) {
	keyword := strings.ToLower(text)
	if keyword != "true" && keyword != "false" {
		return false, fmt.Errorf("invalid value %q: use true or false", text)
	}
	return keyword == "true", nil
}

// Mapping is a decoded struct together with its position in the file.
type Mapping[T any] struct {
	Fields T
	Line   int // first line of the mapping; 0 if the key is absent
}

// UnmarshalYAML decodes the mapping. It has the callback signature because [yaml.Node.Decode]
// would accept unknown keys.
func (m *Mapping[T]) UnmarshalYAML(decode func(any) error) error {
	lineErr := decode((*lineNumber)(&m.Line))
	fieldsErr := decode(&m.Fields)
	return cmp.Or(lineErr, fieldsErr)
}

// A lineNumber decodes any YAML node as the number of its first line.
type lineNumber int

func (l *lineNumber) UnmarshalYAML(n *yaml.Node) error {
	*l = lineNumber(n.Line)
	return nil
}
