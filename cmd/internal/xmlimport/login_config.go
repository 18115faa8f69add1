package xmlimport

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// loginToken matches a comment, a quoted string, a word or any other character of a JAAS login
// configuration.
var loginToken = regexp.MustCompile(`(?s)//[^\n]*|/\*.*?\*/|"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|[^\s{};="/]+|\S`)

var (
	loginEscapes = strings.NewReplacer(`\\`, `\`, `\"`, `"`)
	controlFlags = []string{"required", "requisite", "sufficient", "optional"}
)

// loginScanner reads the tokens of a JAAS login configuration. After an error, all reads fail.
type loginScanner struct {
	text string // unread input, which starts with the next token
	next string // empty at the end of the input
	line int
	err  error
}

// advance consumes the next token, and skips the spaces and comments after it.
func (s *loginScanner) advance() {
	for {
		consumed := len(s.next) // s.text starts with s.next
		match := loginToken.FindStringIndex(s.text[consumed:])
		if match == nil {
			s.next = ""
			s.text = ""
			return
		}
		start := consumed + match[0]
		end := consumed + match[1]
		s.line += strings.Count(s.text[:start], "\n")
		s.next = s.text[start:end]
		s.text = s.text[start:]
		isComment := strings.HasPrefix(s.next, "//") || strings.HasPrefix(s.next, "/*")
		if !isComment {
			return
		}
	}
}

// fail records a syntax error. The error does not quote the input, which may contain passwords.
func (s *loginScanner) fail(expected string) {
	s.err = cmp.Or(s.err, fmt.Errorf("line %d: expected %s", s.line, expected))
}

// accept consumes the next token if it equals token.
func (s *loginScanner) accept(token string) bool {
	if s.next != token {
		return false
	}
	s.advance()
	return true
}

func (s *loginScanner) expect(token string) {
	if !s.accept(token) {
		s.fail(`"` + token + `"`)
	}
}

// readWord consumes a word or a quoted string.
// At any other token, it records an error that names what was expected, and returns "".
func (s *loginScanner) readWord(expected string) string {
	word := s.next
	switch {
	case isQuoted(word):
		word = loginEscapes.Replace(word[1 : len(word)-1])
	case word == "" || strings.ContainsAny(word, `{};="/`):
		s.fail(expected)
		return ""
	}
	s.advance()
	return word
}

// isQuoted reports whether a word is enclosed in single or double quotes.
func isQuoted(word string) bool {
	if len(word) < 2 {
		return false
	}
	first := word[0]
	last := word[len(word)-1]
	return first == last && (first == '"' || first == '\'')
}

// parseLoginConfig parses the syntax of javax.security.auth.login.Configuration:
//
//	domain { ModuleClass flag option=value ...; ... };
//
// The result is a document of domains, which contain modules, which contain options. The value of a
// module is its control flag in lower case.
func parseLoginConfig(path string, data []byte) (*node, error) {
	document := &node{file: path}
	s := &loginScanner{text: string(data), line: 1}
	addSetting := func(parent *node, expected string) *node {
		n := parent.add(&node{kind: Setting, line: s.line})
		n.name = s.readWord(expected)
		return n
	}
	s.advance()
	for s.next != "" && s.err == nil {
		domain := addSetting(document, "the name of a login configuration")
		s.expect("{")
		for s.err == nil && !s.accept("}") {
			module := addSetting(domain, `a login module or "}"`)
			module.value = strings.ToLower(s.next)
			if !slices.Contains(controlFlags, module.value) {
				s.fail("required, requisite, sufficient or optional")
			}
			s.advance()
			for s.err == nil && !s.accept(";") {
				option := addSetting(module, `an option or ";"`)
				s.expect("=")
				option.value = s.readWord("a value; put it in double quotes")
			}
		}
		s.expect(";")
	}
	return document, s.err
}
