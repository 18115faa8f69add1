package strictyaml

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"baton/node/pkg/textfile"
)

// Setting is an entry of a mapping whose keys the caller looks up, such as flag names.
type Setting struct {
	Key  string
	Line int // line of the key

	value *yaml.Node
}

// Settings returns the top-level entries of a file, including merged ones, ordered by line. The
// caller must reject unknown keys.
func Settings(text []byte) ([]Setting, error) {
	doc, err := Parse(text)
	if doc == nil { // the file is invalid or empty
		return nil, err
	}
	return decodeSettings(doc.Content[0], text)
}

// SettingsOf is like [Settings] for a nested mapping in a file that [Unmarshal] has accepted. It
// returns an error if n is neither a mapping nor an alias of one.
func SettingsOf(n *yaml.Node) ([]Setting, error) {
	return decodeSettings(cmp.Or(n.Alias, n), nil)
}

// decodeSettings returns the entries of a mapping. The text of the file may be nil.
func decodeSettings(mapping *yaml.Node, text []byte) ([]Setting, error) {
	var values map[string]yaml.Node
	if err := mapping.Decode(&values); err != nil {
		return nil, translateError(err, text)
	}
	keyLines := map[string]int{} // a list or mapping starts on the line after its key
	for pair := range slices.Chunk(mapping.Content, 2) {
		keyLines[pair[0].Value] = pair[0].Line
	}
	var settings []Setting
	for _, key := range slices.Sorted(maps.Keys(values)) {
		n := values[key]
		settings = append(settings, Setting{
			Key:   key,
			Line:  cmp.Or(keyLines[key], n.Line), // a merged key is not in keyLines
			value: cmp.Or(n.Alias, &n),
		})
	}
	slices.SortStableFunc(settings, func(a, b Setting) int { return a.Line - b.Line })
	return settings, nil
}

// Nested returns the entries of the value, which must be a mapping.
func (s Setting) Nested() ([]Setting, error) { return SettingsOf(s.value) }

// Scalar returns the value, which must be neither a list nor a mapping.
func (s Setting) Scalar() (Scalar, error) {
	var value Scalar
	err := value.UnmarshalYAML(s.value)
	return value, err
}

// Text returns the value in command-line syntax. A list or a text with several lines becomes
// "a,b", and a mapping becomes "a=1,b=2". Nested lists and mappings are errors.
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
		return textfile.JoinLines(s.value.Value), nil
	}
	return strings.Join(parts, ","), translateError(err, nil)
}
