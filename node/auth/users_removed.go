package auth

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"baton/node/auth/revocation"
	"baton/store/strictyaml"
)

// removalPattern matches the line that records the removal of a user. The line is a YAML comment,
// because nodes of earlier versions reject a users file with an unknown key.
var removalPattern = regexp.MustCompile(`(?m)^[ \t]*# baton:removed (\S+) (\S+).*\n?`)

// parseRemovals returns the latest removal time of each user name.
func parseRemovals(text []byte) (map[string]time.Time, error) {
	removed := map[string]time.Time{}
	for _, m := range removalPattern.FindAllSubmatchIndex(text, -1) {
		name := string(text[m[2]:m[3]])
		at, err := time.Parse(time.RFC3339Nano, string(text[m[4]:m[5]]))
		if err != nil {
			return nil, strictyaml.Errorf(1+bytes.Count(text[:m[0]], []byte("\n")), "invalid removal time of user %s: use a time such as 2026-01-31T12:00:00Z", name)
		}
		if at.After(removed[name]) {
			removed[name] = at
		}
	}
	return removed, nil
}

// RecordRemoval returns the content of a users file with the time at which a user was removed. If
// the name is added again, its earlier certificates stay invalid. The file keeps one line per name.
func RecordRemoval(text []byte, name string, at time.Time) ([]byte, error) {
	removed, err := parseRemovals(text)
	if err != nil {
		return nil, err
	}
	if at.After(removed[name]) {
		removed[name] = at
	}
	return appendRemovals(removalPattern.ReplaceAll(text, nil), removed), nil
}

func appendRemovals(text []byte, removed map[string]time.Time) []byte {
	for _, name := range slices.Sorted(maps.Keys(removed)) {
		if !bytes.HasSuffix(text, []byte("\n")) {
			text = append(text, '\n')
		}
		text = fmt.Appendf(text, "# baton:removed %s %s (keep this line: it invalidates older certificates)\n", name, removed[name].UTC().Format(time.RFC3339Nano))
	}
	return text
}

// Knows reports whether the file contains the user or records the user's removal.
func (u *Users) Knows(name string) bool { return u.Find(name) != nil || !u.removed[name].IsZero() }

// CheckCertificate returns an error if a user certificate belongs to an earlier user with the same
// name. The error text is safe to send to the client.
func (u *Users) CheckCertificate(c revocation.Certificate) error {
	if at, ok := u.removed[c.Name]; ok && u.Find(c.Name) != nil && !c.Issued.After(at) {
		return fmt.Errorf("the certificate was revoked at %s, when user %s was removed; issue a new one with baton cert issue", at.UTC().Format(time.RFC3339), c.Name)
	}
	return nil
}
