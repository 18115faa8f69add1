package selector

import (
	"strings"
	"unicode/utf8"
)

// Limits on selectors.
const (
	TextMax  = 8 << 10 // maximum length in bytes
	DepthMax = 64      // maximum nesting of parentheses, NOT and signs
)

// Properties provides the properties of one message.
type Properties interface {
	// Property returns the named property, or Null if it is missing.
	Property(name string) Value
}

// An expression computes a value from a message's properties.
type expression func(Properties) Value

// A typedExpr is an expression with its static type. The kind null means that the type is known
// only at evaluation.
type typedExpr struct {
	expression
	kind kind
	name string // property name if the expression is a bare identifier
	at   int
}

// A Selector is a compiled message selector. It is safe for concurrent use.
type Selector struct {
	text string
	root expression
}

// Parse compiles a selector. Errors wrap ErrInvalid and give the position.
func Parse(text string) (*Selector, error) {
	p := &parser{text: text}
	if len(text) > TextMax {
		return nil, p.errorAt(0, "the selector has %d bytes, limit %d", len(text), TextMax)
	}
	if !utf8.ValidString(text) {
		return nil, p.errorAt(0, "the selector is not valid UTF-8")
	}
	if err := p.nextToken(); err != nil {
		return nil, err
	}
	e, err := p.parseOr()
	if err != nil {
		return nil, err
	}
	if p.next.class != classEnd {
		return nil, p.errorAt(p.next.at, "expected AND, OR or the end of the selector")
	}
	root, err := p.asCondition(e)
	if err != nil {
		return nil, err
	}
	return &Selector{text, root}, nil
}

// String returns the source text of the selector.
func (s *Selector) String() string { return s.text }

// Matches reports whether the selector evaluates to true for a message.
func (s *Selector) Matches(p Properties) bool { return s.root(p).isTrue() }

// parser is a recursive-descent parser with one token of lookahead.
type parser struct {
	text  string
	at    int   // byte offset after the lookahead token
	next  token // lookahead token
	depth int
}

// acceptToken consumes the next token if it matches, and reports whether it did.
func (p *parser) acceptToken(c class, word string) (bool, error) {
	if p.next.class != c || p.next.word != word {
		return false, nil
	}
	return true, p.nextToken()
}

func (p *parser) acceptKeyword(word string) (bool, error) { return p.acceptToken(classKeyword, word) }

// expectToken is like acceptToken, but returns an error if the token does not match.
func (p *parser) expectToken(c class, word string) error {
	ok, err := p.acceptToken(c, word)
	if err == nil && !ok {
		err = p.errorAt(p.next.at, "expected %s", word)
	}
	return err
}

// parseNested calls parse one nesting level deeper. It fails beyond DepthMax.
func (p *parser) parseNested(parse func() (typedExpr, error)) (typedExpr, error) {
	if p.depth++; p.depth > DepthMax {
		return typedExpr{}, p.errorAt(p.next.at, "the expression is nested more than %d levels deep", DepthMax)
	}
	defer func() { p.depth-- }()
	return parse()
}

// asCondition converts e to a boolean expression. It fails if e is a string or a number.
func (p *parser) asCondition(e typedExpr) (expression, error) {
	switch e.kind {
	case boolean:
		return e.expression, nil
	case null:
		f := e.expression
		return func(m Properties) Value { return f(m).toBool() }, nil
	}
	return nil, p.errorAt(e.at, "expected a condition, found a string or number")
}

func (p *parser) parseOr() (typedExpr, error) {
	return p.parseLogical("OR", func() (typedExpr, error) {
		return p.parseLogical("AND", p.parseNot, allOf)
	}, anyOf)
}

// parseLogical parses operands separated by the keyword word, and combines them with join.
func (p *parser) parseLogical(word string, operand func() (typedExpr, error), join func([]expression) expression) (typedExpr, error) {
	first, err := operand()
	if err != nil || p.next.class != classKeyword || p.next.word != word {
		return first, err
	}
	var all []expression
	for e := first; ; {
		f, err := p.asCondition(e)
		if err != nil {
			return typedExpr{}, err
		}
		all = append(all, f)
		more, err := p.acceptKeyword(word)
		if err != nil {
			return typedExpr{}, err
		}
		if !more {
			return typedExpr{expression: join(all), kind: boolean, at: first.at}, nil
		}
		if e, err = operand(); err != nil {
			return typedExpr{}, err
		}
	}
}

// allOf returns the three-valued AND of the expressions.
func allOf(all []expression) expression {
	return func(m Properties) Value {
		result := Bool(true)
		for _, f := range all {
			if v := f(m); v.isFalse() {
				return v
			} else if v.kind == null {
				result = Null
			}
		}
		return result
	}
}

// anyOf returns the three-valued OR of the expressions.
func anyOf(all []expression) expression {
	return func(m Properties) Value {
		result := Bool(false)
		for _, f := range all {
			if v := f(m); v.isTrue() {
				return v
			} else if v.kind == null {
				result = Null
			}
		}
		return result
	}
}

func (p *parser) parseNot() (typedExpr, error) {
	at := p.next.at
	is, err := p.acceptKeyword("NOT")
	if err != nil || !is {
		if err == nil {
			return p.parsePredicate()
		}
		return typedExpr{}, err
	}
	e, err := p.parseNested(p.parseNot)
	if err != nil {
		return typedExpr{}, err
	}
	f, err := p.asCondition(e)
	return typedExpr{expression: func(m Properties) Value { return f(m).logicalNot() }, kind: boolean, at: at}, err
}

func (p *parser) parseSum() (typedExpr, error) { return p.parseArithmetic("+-", p.parseProduct) }

func (p *parser) parseProduct() (typedExpr, error) { return p.parseArithmetic("*/%", p.parseUnary) }

// parseArithmetic parses operands separated by left-associative operators of equal precedence.
func (p *parser) parseArithmetic(operators string, operand func() (typedExpr, error)) (typedExpr, error) {
	left, err := operand()
	for err == nil && p.next.class == classOperator && len(p.next.word) == 1 && strings.Contains(operators, p.next.word) {
		op := p.next.word[0]
		if err = p.nextToken(); err != nil {
			break
		}
		var right typedExpr
		if right, err = operand(); err != nil {
			break
		}
		for _, e := range []typedExpr{left, right} {
			if err = p.requireNumeric(e); err != nil {
				return typedExpr{}, err
			}
		}
		a, b := left.expression, right.expression
		left = typedExpr{expression: func(m Properties) Value { return evalArithmetic(op, a(m), b(m)) }, kind: floating, at: left.at}
	}
	return left, err
}

// requireNumeric returns an error if e is statically a string or a boolean.
func (p *parser) requireNumeric(e typedExpr) error {
	if e.kind == text || e.kind == boolean {
		return p.errorAt(e.at, "expected a number")
	}
	return nil
}

func (p *parser) parseUnary() (typedExpr, error) {
	at := p.next.at
	if p.next.class != classOperator || p.next.word != "+" && p.next.word != "-" {
		return p.parsePrimary()
	}
	minus := p.next.word == "-"
	if err := p.nextToken(); err != nil {
		return typedExpr{}, err
	}
	e, err := p.parseNested(p.parseUnary)
	if err != nil {
		return typedExpr{}, err
	}
	if err := p.requireNumeric(e); err != nil {
		return typedExpr{}, err
	}
	f := e.expression
	return typedExpr{kind: floating, at: at, expression: func(m Properties) Value {
		if minus {
			return evalArithmetic('-', Int(0), f(m))
		}
		return f(m).toNumber()
	}}, nil
}

func constantExpr(v Value) expression { return func(Properties) Value { return v } }

func (p *parser) parsePrimary() (typedExpr, error) {
	t := p.next
	if err := p.nextToken(); err != nil {
		return typedExpr{}, err
	}
	switch {
	case t.class == classIdentifier:
		name := t.word
		return typedExpr{expression: func(m Properties) Value { return m.Property(name) }, name: name, at: t.at}, nil
	case t.class == classString:
		return typedExpr{expression: constantExpr(String(t.word)), kind: text, at: t.at}, nil
	case t.class == classNumber:
		return typedExpr{expression: constantExpr(t.value), kind: floating, at: t.at}, nil
	case t.class == classKeyword && (t.word == "TRUE" || t.word == "FALSE"):
		return typedExpr{expression: constantExpr(Bool(t.word == "TRUE")), kind: boolean, at: t.at}, nil
	case t.class == classOperator && t.word == "(":
		e, err := p.parseNested(p.parseOr)
		if err != nil {
			return typedExpr{}, err
		}
		return e, p.expectToken(classOperator, ")")
	}
	return typedExpr{}, p.errorAt(t.at, "expected an identifier, a string, a number, TRUE, FALSE or a parenthesis")
}
