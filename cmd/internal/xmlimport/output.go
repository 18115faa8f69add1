package xmlimport

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"baton/node/broker/route"
	"baton/node/pkg/strictyaml"
)

// Names of the output files.
const (
	ConfigName = "baton.yaml"
	ReportName = "report.txt"
)

const configHeader = `# Imported from ActiveMQ; ` + ReportName + ` explains each setting.
# "baton cluster init --from" adds the ID, addresses and certificates of each node.
`

// File is one output file. It may contain secrets, so only its owner should be able to read it.
type File struct {
	Name    string // base name
	Content []byte
}

// output collects the content of the output directory.
type output struct {
	config mapping // top-level keys of baton.yaml
	files  []File  // other files
}

// addFile adds a file, and sets the configuration key that names it.
func (o *output) addFile(key, name string, content []byte) {
	o.config.set(key, name)
	o.files = append(o.files, File{name, content})
}

// encode returns all output files.
func (o *output) encode(report Report) ([]File, error) {
	config := bytes.NewBufferString(configHeader)
	encoder := yaml.NewEncoder(config)
	encoder.SetIndent(2)
	if err := encoder.Encode(o.config); err != nil {
		return nil, fmt.Errorf("cannot encode %s: %w", ConfigName, err)
	}
	configFile := File{ConfigName, config.Bytes()}
	reportFile := File{ReportName, []byte(report.String())}
	return slices.Concat([]File{configFile}, o.files, []File{reportFile}), nil
}

// mapping is a YAML mapping that keeps the order of its keys.
type mapping []pair

type pair struct {
	key   string
	value any
}

// set adds a key or replaces its value.
func (m *mapping) set(key string, value any) {
	i := slices.IndexFunc(*m, func(p pair) bool { return p.key == key })
	if i >= 0 {
		(*m)[i].value = value
		return
	}
	*m = append(*m, pair{key, value})
}

// get returns the value of a key, or nil.
func (m mapping) get(key string) any {
	for _, p := range m {
		if p.key == key {
			return p.value
		}
	}
	return nil
}

// checkSection passes a part of the configuration to one of Baton's parsers. The error has no line
// numbers, because the operator never sees this text.
func checkSection(section mapping, parse func(text []byte) error) error {
	text, err := yaml.Marshal(section)
	if err != nil {
		return err
	}
	err = parse(text)
	if cycle, ok := errors.AsType[route.CycleError](err); ok {
		cycle.OmitLines = true
		return cycle
	}
	if lineErr, ok := errors.AsType[strictyaml.LineError](err); ok {
		return lineErr.Err
	}
	return err
}

// MarshalYAML implements [yaml.Marshaler].
func (m mapping) MarshalYAML() (any, error) {
	n := &yaml.Node{Kind: yaml.MappingNode}
	for _, p := range m {
		var value yaml.Node
		if err := value.Encode(p.value); err != nil {
			return nil, err
		}
		n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: p.key}, &value)
	}
	return n, nil
}
