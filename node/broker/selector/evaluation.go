package selector

import (
	"math"
	"strings"
)

// Costs of the parts of an evaluation, in steps. A step is about one nanosecond in the worst case.
const (
	operatorSteps     = 20
	likeSteps         = 3      // per character comparison of LIKE
	regexSteps        = 10     // per instruction of a regular expression and byte of its operand
	parseSteps        = 8      // per byte of a string that is converted to a number
	slowFloatSteps    = 50_000 // a floating-point conversion or remainder with very many digits
	comparedPerStep   = 8      // bytes that are compared or hashed in one step
	ordinaryNumberMax = 24     // length in bytes of the longest float64 in its shortest form
)

// CostedProperties are Properties whose lookups can be expensive.
type CostedProperties interface {
	Properties
	// LookupSteps estimates the duration of Property(name) in nanoseconds.
	LookupSteps(name string) int
}

// An evaluation evaluates expressions on one message and counts their steps. Once it has stopped, all
// results are meaningless.
type evaluation struct {
	properties Properties
	costs      CostedProperties // nil if lookups are cheap
	left       int64            // steps that may still be spent
	stopped    bool
	// wait blocks until the evaluation may spend another quantumSteps. It returns false to stop the
	// evaluation. If wait is nil, the evaluation stops when no steps are left.
	wait func() bool
}

// begin prepares e for a message and a number of steps.
func (e *evaluation) begin(p Properties, steps int64) {
	e.properties = p
	e.costs, _ = p.(CostedProperties)
	e.left = steps
	e.stopped = false
}

func unlimitedEvaluation(p Properties) *evaluation {
	return &evaluation{properties: p, left: math.MaxInt64}
}

// spend accounts for work that is about to be done. If it returns false, the caller must skip that work. It
// blocks if no steps are left and the evaluation can wait for more.
func (e *evaluation) spend(steps int) bool {
	if int64(steps) > e.left || e.stopped {
		return e.extend(steps)
	}
	e.left -= int64(steps)
	return true
}

// extend waits for another quantumSteps and spends steps of them. If it cannot get them, it stops the
// evaluation and returns false.
func (e *evaluation) extend(steps int) bool {
	if e.stopped || e.wait == nil || !e.wait() {
		e.stopped = true
		return false
	}
	e.left = max(quantumSteps-int64(steps), 0)
	return true
}

// property returns a property of the message. If convert is set, the result has no declared type. It spends
// the steps of the lookup, and returns Null if the evaluation stops.
func (e *evaluation) property(name string, convert bool) Value {
	steps := operatorSteps
	if e.costs != nil {
		steps += e.costs.LookupSteps(name)
	}
	if !e.spend(steps) {
		return Null
	}
	v := e.properties.Property(name)
	v.typed = v.typed && !convert
	return v
}

// number returns v.toNumber() and spends its steps. It returns Null if the evaluation stops.
func (e *evaluation) number(v Value) Value {
	if !e.spend(operatorSteps + conversionSteps(v)) {
		return Null
	}
	return v.toNumber()
}

// conversionSteps returns the cost of v.toNumber().
func conversionSteps(v Value) int {
	isParsed := v.kind == text && !v.typed
	if !isParsed {
		return 0
	}
	steps := len(v.s) * parseSteps
	if len(v.s) > ordinaryNumberMax || hasLongExponent(v.s) {
		steps += slowFloatSteps
	}
	return steps
}

// hasLongExponent reports whether s could be a number whose exponent has three or more digits.
func hasLongExponent(s string) bool {
	const longExponentDigits = 3
	for i := 1; i < len(s)-longExponentDigits; i++ {
		isE := s[i] == 'e' || s[i] == 'E'
		mayFollowMantissa := s[i-1] <= '9' // includes the digits and the period
		if isE && mayFollowMantissa {
			exponent := strings.TrimLeft(s[i+1:], "+-")
			return len(exponent) >= longExponentDigits
		}
	}
	return false
}

// comparisonSteps returns the cost of compareValues(a, b).
func comparisonSteps(a, b Value) int {
	if a.kind == text && b.kind == text {
		return operatorSteps + min(len(a.s), len(b.s))/comparedPerStep
	}
	return operatorSteps + conversionSteps(a) + conversionSteps(b)
}

// arithmetic converts a and b to numbers, applies evalArithmetic and spends the steps. It returns Null
// if the evaluation stops.
func (e *evaluation) arithmetic(op byte, a, b Value) Value {
	a, b = e.number(a), e.number(b)
	if op == '%' && (a.kind == floating || b.kind == floating) {
		// math.Mod iterates once per bit of the quotient.
		_, dividendExponent := math.Frexp(a.toFloat())
		_, divisorExponent := math.Frexp(b.toFloat())
		quotientBits := max(dividendExponent-divisorExponent, 0)
		if !e.spend(quotientBits * operatorSteps) {
			return Null
		}
	}
	return evalArithmetic(op, a, b)
}
