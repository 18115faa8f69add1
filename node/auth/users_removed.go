package auth

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"baton/node/auth/revocation"
	"baton/node/pkg/strictyaml"
)

// removalComment matches a removal that is written as a YAML comment.
var removalComment = regexp.MustCompile(`#[ \t]*baton:removed\b`)

// checkRemovalComments rejects a removal that is written as a comment. Ignoring the comment would
// make the certificates of the removed user valid again.
func checkRemovalComments(text []byte) error {
	at := removalComment.FindIndex(text)
	if at == nil {
		return nil
	}
	line := 1 + bytes.Count(text[:at[0]], []byte("\n"))
	return strictyaml.Errorf(line,
		`the comment "# baton:removed NAME TIME" is not supported, and ignoring it would make the removed user's certificates valid again; `+
			`replace it with the entry "NAME: TIME" under the top-level key "removed"`)
}

// parseRemovals parses the value of the key "removed", which maps user names to removal times.
func parseRemovals(entries map[string]strictyaml.Scalar) (map[string]time.Time, error) {
	removed := map[string]time.Time{}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		value := entries[name]
		if err := CheckName(name); err != nil {
			return nil, strictyaml.Errorf(value.Line, "%w", errName)
		}
		at, err := time.Parse(time.RFC3339Nano, value.Text)
		if err != nil {
			return nil, strictyaml.Errorf(value.Line, "invalid removal time: use a time such as 2026-01-31T12:00:00Z")
		}
		removed[name] = at
	}
	return removed, nil
}

// RecordRemoval returns the content of a users file with the time at which a user was removed. If
// the name is added again, its earlier certificates stay invalid. The file keeps the latest time of
// each name. Comments are kept. RecordRemoval fails if [Parse] would reject the input or the result.
func RecordRemoval(text []byte, name string, at time.Time) ([]byte, error) {
	before, err := Parse(text)
	if err != nil {
		return nil, err
	}
	if !at.After(before.removed[name]) {
		return text, nil
	}
	before.removed[name] = at

	doc, _ := strictyaml.Parse(text) // Parse has already validated the text
	entries := ensureValue(doc.Content[0], "removed")
	if entries.Kind != yaml.MappingNode { // the value is new or an alias
		*entries = yaml.Node{Kind: yaml.MappingNode}
	}
	for _, name := range slices.Sorted(maps.Keys(before.removed)) {
		v := ensureValue(entries, name)
		v.Kind = yaml.ScalarNode
		v.Tag = ""
		v.Alias = nil
		v.Value = before.removed[name].UTC().Format(time.RFC3339Nano)
	}
	repairAliases(doc, map[*yaml.Node]bool{})
	out, err := encodeYAML(doc)
	if err == nil {
		_, err = Parse(out)
	}
	return out, err
}

// ensureValue returns the value of a key in a YAML mapping. It appends the key if it is missing.
func ensureValue(mapping *yaml.Node, key string) *yaml.Node {
	k := keyIndex(mapping, key)
	if k < 0 {
		k = len(mapping.Content)
		mapping.Content = append(mapping.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: key}, &yaml.Node{})
	}
	return mapping.Content[k+1] // keys and values alternate
}

// Knows reports whether the file contains the user or records the user's removal.
func (u *Users) Knows(name string) bool { return u.Find(name) != nil || !u.removed[name].IsZero() }

// IsRemoved reports whether the file records the user's removal, and does not contain the user.
func (u *Users) IsRemoved(name string) bool { return u.Find(name) == nil && !u.removed[name].IsZero() }

// CheckCertificate returns an error if a user certificate belongs to an earlier user with the same
// name. The error text is safe to send to the client.
func (u *Users) CheckCertificate(c revocation.Certificate) error {
	removedAt, wasRemoved := u.removed[c.Name]
	addedAgain := wasRemoved && u.Find(c.Name) != nil
	if !addedAgain || c.Issued.After(removedAt) {
		return nil
	}
	return fmt.Errorf("the certificate was revoked at %s, when user %s was removed; issue a new one with baton cert issue",
		removedAt.UTC().Format(time.RFC3339), c.Name)
}
