package strictyaml

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Setting is a top-level entry of a file whose keys are flag names.
type Setting struct {
	Key  string
	Line int // line of the key

	value *yaml.Node
}

// Settings returns the top-level entries of a file, including merged ones, ordered by line. The
// caller must reject unknown keys.
func Settings(text []byte) ([]Setting, error) {
	doc, err := Parse(text)
	if doc == nil {
		return nil, err
	}
	var values map[string]yaml.Node
	if err := doc.Decode(&values); err != nil {
		return nil, translateError(err, text)
	}
	keyLines := map[string]int{} // a list or mapping starts on the line after its key
	for pair := range slices.Chunk(doc.Content[0].Content, 2) {
		keyLines[pair[0].Value] = pair[0].Line
	}
	var settings []Setting
	for _, key := range slices.Sorted(maps.Keys(values)) {
		n := values[key]
		settings = append(settings, Setting{key, cmp.Or(keyLines[key], n.Line), cmp.Or(n.Alias, &n)})
	}
	slices.SortStableFunc(settings, func(a, b Setting) int { return a.Line - b.Line })
	return settings, nil
}

// Empty reports whether the key has nothing after its colon.
func (s Setting) Empty() bool { return isEmpty(s.value) }

// Text returns the value in command-line syntax. A list becomes "a,b" and a mapping becomes
// "a=1,b=2". Nested lists and mappings are errors.
func (s Setting) Text() (string, error) {
	var parts []string
	var err error
	switch s.value.Kind {
	case yaml.SequenceNode:
		var items []Scalar
		err = s.value.Decode(&items)
		for _, item := range items {
			parts = append(parts, item.Text)
		}
	case yaml.MappingNode:
		var pairs map[string]Scalar
		err = s.value.Decode(&pairs)
		for _, key := range slices.Sorted(maps.Keys(pairs)) {
			parts = append(parts, key+"="+pairs[key].Text)
		}
	default:
		return s.value.Value, nil
	}
	return strings.Join(parts, ","), translateError(err, nil)
}
