package selector

import (
	"cmp"
	"math"
	"strconv"
	"strings"
)

type kind uint8

const (
	null kind = iota
	boolean
	whole
	floating
	text
)

// A Value is the value of a property or an expression. The zero value is null.
type Value struct {
	kind kind
	n    int64 // integer value, or 1 for true
	f    float64
	s    string
	// typed is true if the sender declared the type. A typed string is never converted.
	typed bool
	// single is true for a float32. A string that is compared with it is rounded to a float32.
	single bool
}

// Null is the value of a missing property and of an unknown condition.
var Null = Value{}

// String returns a string value.
func String(s string) Value { return Value{kind: text, s: s} }

// Int returns an integer value.
func Int(n int64) Value { return Value{kind: whole, n: n} }

// Float returns a floating-point value.
func Float(f float64) Value { return Value{kind: floating, f: f} }

// Float32 returns a floating-point value that equals the string of its shortest decimal form.
func Float32(f float32) Value { return Value{kind: floating, f: float64(f), single: true} }

// Bool returns a boolean value.
func Bool(b bool) Value {
	if b {
		return Value{kind: boolean, n: 1}
	}
	return Value{kind: boolean}
}

// Typed marks v as a JMS property with a declared type, which disables string conversion.
func Typed(v Value) Value {
	v.typed = true
	return v
}

// parseDecimal parses a decimal string as a number. It returns Null if that fails.
func parseDecimal(s string) Value {
	s = strings.TrimSpace(s)
	if s == "" || strings.Trim(s, "0123456789+-.eE") != "" {
		return Null // ParseFloat would also accept Inf and hexadecimal
	}
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		return Int(n)
	}
	if f, err := strconv.ParseFloat(s, 64); err == nil {
		return Float(f)
	}
	return Null
}

// toNumber returns a number unchanged and parses an untyped string. Any other value becomes Null.
func (v Value) toNumber() Value {
	switch v.kind {
	case whole, floating:
		return v
	case text:
		if !v.typed {
			return parseDecimal(v.s)
		}
	}
	return Null
}

func (v Value) toFloat() float64 {
	if v.kind == whole {
		return float64(v.n)
	}
	return v.f
}

// toBool returns a boolean unchanged and parses an untyped "true" or "false". Any other value becomes
// Null.
func (v Value) toBool() Value {
	switch {
	case v.kind == boolean:
		return v
	case v.typed:
		return Null
	case v.kind == text && strings.EqualFold(v.s, "true"):
		return Bool(true)
	case v.kind == text && strings.EqualFold(v.s, "false"):
		return Bool(false)
	}
	return Null
}

// toCondition is like toBool. As in ActiveMQ, a value that is neither null nor a boolean is false.
func (v Value) toCondition() Value {
	if v.kind == null {
		return Null
	}
	return Bool(v.toBool().isTrue())
}

func (v Value) isTrue() bool { return v.kind == boolean && v.n == 1 }

func (v Value) logicalNot() Value {
	if v.kind == boolean {
		return Bool(v.n == 0)
	}
	return Null
}

// compareValues orders two non-null values. The boolean result is false if their types differ even after
// string conversion. It is also false for NaN. A string is converted only if neither value has a declared
// type.
func compareValues(a, b Value) (order int, compatible bool) {
	if a.kind == text && b.kind == text {
		return strings.Compare(a.s, b.s), true
	}
	hasText := a.kind == text || b.kind == text
	if hasText && (a.typed || b.typed) {
		return 0, false
	}
	if a.kind == boolean || b.kind == boolean {
		a, b = a.toBool(), b.toBool()
		return cmp.Compare(a.n, b.n), a.kind == boolean && b.kind == boolean
	}

	return compareAsNumbers(a, b)
}

// compareAsNumbers converts two values to numbers and orders them. It compares a string with a single-precision
// number in single precision. compatible is false if a value is NaN or cannot be converted.
func compareAsNumbers(a, b Value) (order int, compatible bool) {
	singlePrecision := (a.single && b.kind == text) || (b.single && a.kind == text)
	a, b = a.toNumber(), b.toNumber()
	if a.kind == null || b.kind == null {
		return 0, false
	}
	if a.kind == whole && b.kind == whole {
		return cmp.Compare(a.n, b.n), true
	}
	x, y := a.toFloat(), b.toFloat()
	if singlePrecision {
		x = float64(float32(x))
		y = float64(float32(y))
	}
	return cmp.Compare(x, y), !math.IsNaN(x) && !math.IsNaN(y)
}

// evalArithmetic applies an arithmetic operator to two results of toNumber. It returns Null if either is
// null.
func evalArithmetic(op byte, a, b Value) Value {
	switch {
	case a.kind == null || b.kind == null:
		return Null
	case a.kind == whole && b.kind == whole && op != '/': // ActiveMQ never truncates a quotient
		return evalInteger(op, a.n, b.n)
	}
	x, y := a.toFloat(), b.toFloat()
	switch op {
	case '+':
		return Float(x + y)
	case '-':
		return Float(x - y)
	case '*':
		return Float(x * y)
	case '/':
		return Float(x / y)
	}
	return Float(math.Mod(x, y))
}

// evalInteger applies +, -, * or % to two integers. Overflow wraps as in Java, and the remainder
// of a division by zero is Null.
func evalInteger(op byte, x, y int64) Value {
	switch op {
	case '+':
		return Int(x + y)
	case '-':
		return Int(x - y)
	case '*':
		return Int(x * y)
	}
	if y == 0 {
		return Null
	}
	return Int(x % y)
}
