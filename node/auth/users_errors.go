package auth

import (
	"errors"
	"regexp"
	"strings"
)

// An error in the users file reaches logs and viewers. A password can be anywhere in an invalid file, so an error
// names the line, but quotes only valid user names.

// Errors for invalid values.
var (
	errName        = errors.New("invalid user name: " + nameRule)
	errRole        = errors.New("unknown role: use view, operate or admin")
	errDestination = errors.New("invalid destination: use a single /queue/ or /topic/ name, which may contain wildcards")
	errBool        = errors.New("invalid value: use true or false")
	errAddresses   = errors.New("invalid address range: use an IP address or a range such as 10.0.0.0/8 or fd00::/8")
)

// failWith returns a parser that replaces each error of parse with replacement.
func failWith[T any](parse func(string) (T, error), replacement error) func(string) (T, error) {
	return func(text string) (T, error) {
		value, err := parse(text)
		if err != nil {
			return value, replacement
		}
		return value, nil
	}
}

// yamlProblems are the parts of the errors of package strictyaml that withoutQuotations keeps.
var yamlProblems = []string{
	"unknown key",
	"duplicate key",
	"no value: set one, or remove it",
	"expected a list",
	"expected a mapping (key: value)",
	"expected a single value, not a list or a mapping",
	"the file must contain only one YAML document",
}

var linePrefix = regexp.MustCompile(`^line \d+: `)

// withoutQuotations reduces an error of package strictyaml to its line number and a constant text.
func withoutQuotations(err error) error {
	line := linePrefix.FindString(err.Error())
	for _, problem := range yamlProblems {
		if strings.Contains(err.Error(), problem) {
			return errors.New(line + problem)
		}
	}
	return errors.New(line + "invalid YAML: check the indentation, and put values with special characters in quotes")
}
