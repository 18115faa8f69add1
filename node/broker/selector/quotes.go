package selector

import (
	"fmt"
	"regexp"
	"unicode/utf8"
)

// CheckQuotes returns ErrInvalid if s has text in double quotes that is probably meant as a string, as in
// region = "eu". Such a selector reads a missing property, and matches nothing. A nil s is valid.
//
// Call CheckQuotes for each new selector of a client. [Parse] accepts the text, because a stored selector
// must keep its meaning.
func (s *Selector) CheckQuotes() error {
	if s == nil || s.misquotedAt == 0 {
		return nil
	}
	return fmt.Errorf(`%w (at character %d: double quotes enclose a property name; put a string in single quotes, as in region = 'eu', `+
		`or put the name in parentheses, as in region = ("home-region"))`, ErrInvalid, s.misquotedAt)
}

// compoundName matches the usual names that need double quotes, such as order-type and app.id.
var compoundName = regexp.MustCompile(`^[\pL_$][\pL\pN_$]*([-.][\pL\pN_$]+)+$`)

// noteMisquoted records the first operand of a comparison that has double quotes in place of single quotes.
//
// A quoted operand is a name if the other operand is a constant. On the right, it must otherwise be a compound
// name, and must not be tested for equality with a name without quotes: region = "eu-west" means a string.
func (p *parser) noteMisquoted(left, right typedExpr, isEquality bool) {
	if p.misquotedAt != 0 || left.constant || right.constant {
		return
	}
	isBare := func(e typedExpr) bool { return isEquality && e.name != "" && p.text[e.at] != '"' }
	switch {
	case right.quoted && (isBare(left) || !compoundName.MatchString(right.name)):
		p.misquotedAt = p.position(right.at)
	case left.quoted && isBare(right) && !compoundName.MatchString(left.name):
		p.misquotedAt = p.position(left.at)
	}
}

// position converts a byte offset to the number of its character, starting at 1.
func (p *parser) position(at int) int { return utf8.RuneCountInString(p.text[:at]) + 1 }
