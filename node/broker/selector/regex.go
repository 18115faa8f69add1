package selector

import (
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
)

// parseExtension parses ActiveMQ's extensions that start with an identifier. It supports only
// REGEX. ok is false if the identifier is a property.
func (p *parser) parseExtension(name token) (_ typedExpr, ok bool) {
	switch word := strings.ToUpper(name.word); {
	case p.next.class == classString && (word == "XPATH" || word == "XQUERY"):
		p.failAt(name.at, "XPATH and XQUERY are not supported; put the value in a property")
	case !p.acceptToken(classOperator, "("):
		return typedExpr{}, false
	case word == "REGEX":
		return typedExpr{expression: p.parseRegexArguments(), kind: boolean, at: name.at}, true
	default:
		p.failAt(name.at, "the only supported function is REGEX")
	}
	return typedExpr{}, true
}

// parseRegexArguments parses the rest of a call of REGEX. The condition is true if any part of the
// operand matches, and false for a null operand.
func (p *parser) parseRegexArguments() expression {
	at := p.next.at
	re := p.compileRegex(at, p.parseString())
	p.expectToken(classOperator, ",")
	operand := p.parseNested(p.parseSum).expression
	p.expectToken(classOperator, ")")
	return func(m Properties) Value {
		v := operand(m)
		switch v.kind {
		case null:
			return Bool(false)
		case boolean:
			v.s = strconv.FormatBool(v.isTrue())
		case whole:
			v.s = strconv.FormatInt(v.n, 10)
		case floating:
			v.s = strconv.FormatFloat(v.f, 'f', -1, 64)
		}
		return Bool(re.MatchString(v.s))
	}
}

// compileRegex compiles a pattern. Repetitions count towards [TextMax] with their expanded size, so
// the cost of a match has the same bound as that of LIKE.
func (p *parser) compileRegex(at int, pattern string) *regexp.Regexp {
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		p.failAt(at, "the regular expression is not supported: %v", err)
		return nil
	}
	if p.regexSize += regexSize(tree); p.regexSize > TextMax {
		p.failLimit(at, "the regular expressions are too large: more than %d elements after expanding the repetitions", TextMax)
		return nil
	}
	return regexp.MustCompile(pattern) // the pattern has been parsed
}

// regexSize returns the number of elements in an expression, with repetitions expanded.
func regexSize(re *syntax.Regexp) int {
	size := 0
	for _, sub := range re.Sub {
		size += regexSize(sub)
	}
	if re.Op == syntax.OpLiteral {
		return len(re.Rune)
	}
	return 1 + size*max(re.Min, re.Max, 1)
}
