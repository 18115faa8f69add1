package activemq

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// objectName is a JMX object name or name pattern.
type objectName struct {
	domain         string
	keys           map[string]string
	order          []string // the keys as they were written; nil if their order is sorted
	allowsMoreKeys bool     // the pattern contains the element "*"
}

// parseName parses a JMX object name or pattern of the form "domain:key=value,...". The element "*" allows
// additional keys.
func parseName(text string) (objectName, error) {
	domain, list, ok := strings.Cut(text, ":")
	n := objectName{domain: domain, keys: map[string]string{}}
	if !ok || list == "" {
		//lint:ignore ST1005 The text matches Jolokia.
		return n, fmt.Errorf("Invalid object name. Key properties cannot be empty")
	}
	for part := range strings.SplitSeq(list, ",") {
		if part == "*" {
			n.allowsMoreKeys = true
			continue
		}
		key, value, ok := strings.Cut(part, "=")
		if !ok || key == "" || value == "" {
			//lint:ignore ST1005 The text matches Jolokia.
			return n, fmt.Errorf("Invalid object name. Invalid key property %q", part)
		}
		n.keys[key] = value
		n.order = append(n.order, key)
	}
	return n, nil
}

// keyProperties formats the keys in sorted order, as Jolokia does.
func (n objectName) keyProperties() string { return n.formatKeys(slices.Sorted(maps.Keys(n.keys))) }

func (n objectName) formatKeys(keys []string) string {
	var parts []string
	for _, key := range keys {
		parts = append(parts, key+"="+n.keys[key])
	}
	if n.allowsMoreKeys {
		parts = append(parts, "*")
	}
	return strings.Join(parts, ",")
}

func (n objectName) String() string { return n.domain + ":" + n.keyProperties() }

// format returns the name as Jolokia's option canonicalNaming selects. A pattern is always sorted.
func (n objectName) format(canonical bool) string {
	if canonical || n.order == nil || n.isPattern() {
		return n.String()
	}
	return n.domain + ":" + n.formatKeys(n.order)
}

func (n objectName) isPattern() bool {
	return n.allowsMoreKeys || strings.ContainsAny(n.String(), "*?")
}

// matchesName reports whether an object name matches this pattern.
func (n objectName) matchesName(name objectName) bool {
	if !matchGlob(n.domain, name.domain) {
		return false
	}
	if len(name.keys) > len(n.keys) && !n.allowsMoreKeys {
		return false
	}
	for key, pattern := range n.keys {
		value, ok := name.keys[key]
		if !ok || !matchGlob(pattern, value) {
			return false
		}
	}
	return true
}

// matchGlob reports whether text matches pattern, in which * matches any text and ? matches any
// byte.
func matchGlob(pattern, text string) bool {
	var p, t int // next byte of the pattern and of the text
	star := -1   // index of the last * in the pattern
	starEnd := 0 // end of the text that this * matches
	for t < len(text) {
		inPattern := p < len(pattern)
		switch {
		case inPattern && pattern[p] == '*':
			star = p
			starEnd = t
			p++
		case inPattern && (pattern[p] == '?' || pattern[p] == text[t]):
			p++
			t++
		case star >= 0: // backtrack, and let the last * match one more byte
			starEnd++
			p = star + 1
			t = starEnd
		default:
			return false
		}
	}
	return strings.Trim(pattern[p:], "*") == ""
}

// encodeNamePart escapes text for use in an MBean name, as ActiveMQ does.
var encodeNamePart = strings.NewReplacer(":", "_", ",", "_", "'", "_", `"`, "_", "?", "&qe;", "=", "&amp;", "*", "&ast;").Replace
