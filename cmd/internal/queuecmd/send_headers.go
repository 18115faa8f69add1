package queuecmd

import (
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// headerFlag is the value of --header, a non-nil map from names to values.
type headerFlag map[string]string

func (headerFlag) Type() string   { return "name=value" }
func (headerFlag) String() string { return "" }

// Set adds headers. A text with one equals sign is one header, whose value may contain commas, quotes and line breaks.
// Any other text is CSV, with a header in each field.
func (h headerFlag) Set(text string) error {
	pairs := []string{text}
	if strings.Count(text, "=") > 1 || strings.HasPrefix(text, `"`) {
		r := csv.NewReader(strings.NewReader(text))
		r.FieldsPerRecord = -1
		lines, err := r.ReadAll()
		if err != nil {
			return fmt.Errorf(`%w; write the header as "name=value", and double each quote in it`, err)
		}
		pairs = slices.Concat(lines...)
	}
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if !ok {
			return errors.New(`use name=value, or "name=value" if the value has an equals sign and a comma or a line break`)
		}
		h[name] = value
	}
	return nil
}
