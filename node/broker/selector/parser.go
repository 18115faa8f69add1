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
type typed struct {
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
		return nil, p.invalid(0, "it has %d bytes, at most %d", len(text), TextMax)
	}
	if !utf8.ValidString(text) {
		return nil, p.invalid(0, "it is not UTF-8")
	}
	if err := p.advance(); err != nil {
		return nil, err
	}
	e, err := p.or()
	if err != nil {
		return nil, err
	}
	if p.next.class != classEnd {
		return nil, p.invalid(p.next.at, "expected AND, OR or the end")
	}
	root, err := p.condition(e)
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
func (p *parser) accept(c class, word string) (bool, error) {
	if p.next.class != c || p.next.word != word {
		return false, nil
	}
	return true, p.advance()
}

func (p *parser) keyword(word string) (bool, error) { return p.accept(classKeyword, word) }

// expectToken is like acceptToken, but returns an error if the token does not match.
func (p *parser) expect(c class, word string) error {
	ok, err := p.accept(c, word)
	if err == nil && !ok {
		err = p.invalid(p.next.at, "expected %s", word)
	}
	return err
}

// parseNested calls parse one nesting level deeper. It fails beyond DepthMax.
func (p *parser) within(parse func() (typed, error)) (typed, error) {
	if p.depth++; p.depth > DepthMax {
		return typed{}, p.invalid(p.next.at, "nested more than %d deep", DepthMax)
	}
	defer func() { p.depth-- }()
	return parse()
}

// asCondition converts e to a boolean expression. It fails if e is a string or a number.
func (p *parser) condition(e typed) (expression, error) {
	switch e.kind {
	case truth:
		return e.expression, nil
	case null:
		f := e.expression
		return func(m Properties) Value { return f(m).truth() }, nil
	}
	return nil, p.invalid(e.at, "expected a condition, found a string or number")
}

func (p *parser) or() (typed, error) {
	return p.chain("OR", func() (typed, error) {
		return p.chain("AND", p.not, allOf)
	}, anyOf)
}

// parseLogical parses operands separated by the keyword word, and combines them with join.
func (p *parser) chain(word string, operand func() (typed, error), join func([]expression) expression) (typed, error) {
	first, err := operand()
	if err != nil || p.next.class != classKeyword || p.next.word != word {
		return first, err
	}
	var all []expression
	for e := first; ; {
		f, err := p.condition(e)
		if err != nil {
			return typed{}, err
		}
		all = append(all, f)
		more, err := p.keyword(word)
		if err != nil {
			return typed{}, err
		}
		if !more {
			return typed{expression: join(all), kind: truth, at: first.at}, nil
		}
		if e, err = operand(); err != nil {
			return typed{}, err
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

func (p *parser) not() (typed, error) {
	at := p.next.at
	is, err := p.keyword("NOT")
	if err != nil || !is {
		if err == nil {
			return p.test()
		}
		return typed{}, err
	}
	e, err := p.within(p.not)
	if err != nil {
		return typed{}, err
	}
	f, err := p.condition(e)
	return typed{expression: func(m Properties) Value { return f(m).not() }, kind: truth, at: at}, err
}

func (p *parser) sum() (typed, error) { return p.series("+-", p.product) }

func (p *parser) product() (typed, error) { return p.series("*/%", p.sign) }

// parseArithmetic parses operands separated by left-associative operators of equal precedence.
func (p *parser) series(operators string, operand func() (typed, error)) (typed, error) {
	left, err := operand()
	for err == nil && p.next.class == classOperator && len(p.next.word) == 1 && strings.Contains(operators, p.next.word) {
		op := p.next.word[0]
		if err = p.advance(); err != nil {
			break
		}
		var right typed
		if right, err = operand(); err != nil {
			break
		}
		for _, e := range []typed{left, right} {
			if err = p.numeric(e); err != nil {
				return typed{}, err
			}
		}
		a, b := left.expression, right.expression
		left = typed{expression: func(m Properties) Value { return arithmetic(op, a(m), b(m)) }, kind: floating, at: left.at}
	}
	return left, err
}

// requireNumeric returns an error if e is statically a string or a boolean.
func (p *parser) numeric(e typed) error {
	if e.kind == text || e.kind == truth {
		return p.invalid(e.at, "expected a number")
	}
	return nil
}

func (p *parser) sign() (typed, error) {
	at := p.next.at
	if p.next.class != classOperator || p.next.word != "+" && p.next.word != "-" {
		return p.primary()
	}
	minus := p.next.word == "-"
	if err := p.advance(); err != nil {
		return typed{}, err
	}
	e, err := p.within(p.sign)
	if err != nil {
		return typed{}, err
	}
	if err := p.numeric(e); err != nil {
		return typed{}, err
	}
	f := e.expression
	return typed{kind: floating, at: at, expression: func(m Properties) Value {
		if minus {
			return arithmetic('-', Int(0), f(m))
		}
		return f(m).number()
	}}, nil
}

func constant(v Value) expression { return func(Properties) Value { return v } }

func (p *parser) primary() (typed, error) {
	t := p.next
	if err := p.advance(); err != nil {
		return typed{}, err
	}
	switch {
	case t.class == classIdentifier:
		name := t.word
		return typed{expression: func(m Properties) Value { return m.Property(name) }, name: name, at: t.at}, nil
	case t.class == classString:
		return typed{expression: constant(String(t.word)), kind: text, at: t.at}, nil
	case t.class == classNumber:
		return typed{expression: constant(t.value), kind: floating, at: t.at}, nil
	case t.class == classKeyword && (t.word == "TRUE" || t.word == "FALSE"):
		return typed{expression: constant(Bool(t.word == "TRUE")), kind: truth, at: t.at}, nil
	case t.class == classOperator && t.word == "(":
		e, err := p.within(p.or)
		if err != nil {
			return typed{}, err
		}
		return e, p.expect(classOperator, ")")
	}
	return typed{}, p.invalid(t.at, "expected an identifier, a string, a number, TRUE, FALSE or a bracket")
}
