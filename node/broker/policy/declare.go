package policy

import (
	"slices"

	"go.yaml.in/yaml/v3"

	"baton/node/broker/destination"
	"baton/node/pkg/strictyaml"
)

// ParseDeclared returns the distinct queues and topics under the "declare" key of a node
// configuration file. The caller checks the other top-level keys. Errors start with the line number.
func ParseDeclared(text []byte) (list []destination.Destination, err error) {
	var file struct {
		Declare []strictyaml.Scalar
		Other   map[string]yaml.Node `yaml:",inline"`
	}
	if err := strictyaml.Unmarshal(text, &file); err != nil {
		return nil, err
	}
	for _, item := range file.Declare {
		d, err := ParseMatch(item.Text)
		if err != nil || d.Pattern {
			return nil, strictyaml.Errorf(item.Line,
				"cannot declare %q: use one valid /queue/ or /topic/ name without wildcards, such as /queue/orders", item.Text)
		}
		if !slices.Contains(list, d) {
			list = append(list, d)
		}
	}
	return list, nil
}
