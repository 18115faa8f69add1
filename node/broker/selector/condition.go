package selector

// parsePredicate parses a comparison, an IS, BETWEEN, IN or LIKE test, or a bare operand.
func (p *parser) parsePredicate() (typedExpr, error) {
	left, err := p.parseSum()
	if err != nil {
		return typedExpr{}, err
	}
	if p.next.class == classOperator {
		return p.parseComparison(left)
	}
	is, err := p.acceptKeyword("IS")
	if err != nil {
		return typedExpr{}, err
	}
	if is {
		return p.parseIsNull(left)
	}
	not, err := p.acceptKeyword("NOT")
	if err != nil {
		return typedExpr{}, err
	}
	at := p.next.at
	var e expression
	switch {
	case p.next.class != classKeyword:
	case p.next.word == "BETWEEN":
		e, err = p.parseBetween(left)
	case p.next.word == "IN":
		e, err = p.parseIn(left)
	case p.next.word == "LIKE":
		e, err = p.parseLikeTest(left)
	}
	switch {
	case err != nil:
		return typedExpr{}, err
	case e == nil && not:
		return typedExpr{}, p.errorAt(at, "expected BETWEEN, IN or LIKE")
	case e == nil:
		return left, nil
	case not:
		f := e
		e = func(m Properties) Value { return f(m).logicalNot() }
	}
	return typedExpr{expression: e, kind: boolean, at: left.at}, nil
}

// comparators maps each comparison operator to its test on the result of compareValues.
var comparators = map[string]func(order int) bool{
	"=":  func(o int) bool { return o == 0 },
	"<>": func(o int) bool { return o != 0 },
	"<":  func(o int) bool { return o < 0 },
	">":  func(o int) bool { return o > 0 },
	"<=": func(o int) bool { return o <= 0 },
	">=": func(o int) bool { return o >= 0 },
}

func (p *parser) parseComparison(left typedExpr) (typedExpr, error) {
	op := p.next.word
	accepts := comparators[op]
	if accepts == nil {
		return left, nil
	}
	if err := p.nextToken(); err != nil {
		return typedExpr{}, err
	}
	right, err := p.parseSum()
	if err != nil {
		return typedExpr{}, err
	}
	if op != "=" && op != "<>" {
		for _, e := range []typedExpr{left, right} {
			if err := p.requireNumeric(e); err != nil {
				return typedExpr{}, err
			}
		}
	}
	unequal := op == "<>"
	a, b := left.expression, right.expression
	return typedExpr{kind: boolean, at: left.at, expression: func(m Properties) Value {
		return evalComparison(a(m), b(m), accepts, unequal)
	}}, nil
}

// evalComparison returns Null if either value is null. Values of incompatible types are unequal and
// unordered.
func evalComparison(x, y Value, accepts func(int) bool, unequal bool) Value {
	if x.kind == null || y.kind == null {
		return Null
	}
	order, alike := compareValues(x, y)
	if !alike {
		return Bool(unequal)
	}
	return Bool(accepts(order))
}

func (p *parser) parseIsNull(left typedExpr) (typedExpr, error) {
	not, err := p.acceptKeyword("NOT")
	if err != nil {
		return typedExpr{}, err
	}
	if err := p.expectToken(classKeyword, "NULL"); err != nil {
		return typedExpr{}, err
	}
	if left.name == "" {
		return typedExpr{}, p.errorAt(left.at, "expected an identifier before IS")
	}
	f := left.expression
	return typedExpr{kind: boolean, at: left.at, expression: func(m Properties) Value {
		return Bool((f(m).kind == null) != not)
	}}, nil
}

func (p *parser) parseBetween(left typedExpr) (expression, error) {
	if err := p.nextToken(); err != nil {
		return nil, err
	}
	low, err := p.parseSum()
	if err != nil {
		return nil, err
	}
	if err := p.expectToken(classKeyword, "AND"); err != nil {
		return nil, err
	}
	high, err := p.parseSum()
	if err != nil {
		return nil, err
	}
	for _, e := range []typedExpr{left, low, high} {
		if err := p.requireNumeric(e); err != nil {
			return nil, err
		}
	}
	x, a, b := left.expression, low.expression, high.expression
	return allOf([]expression{
		func(m Properties) Value { return evalComparison(x(m), a(m), comparators[">="], false) },
		func(m Properties) Value { return evalComparison(x(m), b(m), comparators["<="], false) },
	}), nil
}

func (p *parser) parseIn(left typedExpr) (expression, error) {
	if left.name == "" {
		return nil, p.errorAt(left.at, "expected an identifier before IN")
	}
	if err := p.nextToken(); err != nil {
		return nil, err
	}
	if err := p.expectToken(classOperator, "("); err != nil {
		return nil, err
	}
	set := map[string]bool{}
	for more := true; more; {
		s, err := p.parseString()
		if err != nil {
			return nil, err
		}
		set[s] = true
		if more, err = p.acceptToken(classOperator, ","); err != nil {
			return nil, err
		}
	}
	f := left.expression
	return func(m Properties) Value {
		switch v := f(m); v.kind {
		case null:
			return Null
		case text:
			return Bool(set[v.s])
		}
		return Bool(false)
	}, p.expectToken(classOperator, ")")
}

// parseString parses a string literal.
func (p *parser) parseString() (string, error) {
	if p.next.class != classString {
		return "", p.errorAt(p.next.at, "expected a string in single quotes")
	}
	s := p.next.word
	return s, p.nextToken()
}

func (p *parser) parseLikeTest(left typedExpr) (expression, error) {
	if left.name == "" {
		return nil, p.errorAt(left.at, "expected an identifier before LIKE")
	}
	if err := p.nextToken(); err != nil {
		return nil, err
	}
	at := p.next.at
	s, err := p.parseString()
	if err != nil {
		return nil, err
	}
	escape := rune(-1)
	escaped, err := p.acceptKeyword("ESCAPE")
	if err != nil {
		return nil, err
	}
	if escaped {
		at := p.next.at
		e, err := p.parseString()
		if err != nil {
			return nil, err
		}
		r := []rune(e)
		if len(r) != 1 {
			return nil, p.errorAt(at, "expected one character after ESCAPE")
		}
		escape = r[0]
	}
	pattern, ok := parseLike(s, escape)
	if !ok {
		return nil, p.errorAt(at, "the pattern ends with an incomplete escape sequence")
	}
	f := left.expression
	return func(m Properties) Value {
		switch v := f(m); v.kind {
		case null:
			return Null
		case text:
			return Bool(pattern.matchString(v.s))
		}
		return Bool(false)
	}, nil
}
