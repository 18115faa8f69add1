package policy

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/broker/destination"
	"baton/node/pkg/bytesize"
	"baton/node/pkg/strictyaml"
)

// valueType converts between the text in the configuration file and a value of type T.
type valueType[T any] struct {
	parse  func(string) (T, error)
	format func(T) string
}

// The types of the values of a rule.
var (
	actionType = valueType[Action]{
		parse:  enumParser("action", DisconnectSlowest, DropOldest, Block, Disconnect),
		format: formatPlain[Action],
	}
	boolType       = valueType[bool]{parse: strictyaml.ParseBool, format: formatPlain[bool]}
	countType      = valueType[int64]{parse: parseCount, format: formatPlain[int64]}
	durationType   = valueType[time.Duration]{parse: parseDuration, format: time.Duration.String}
	keepType       = valueType[Keep]{parse: parseKeep, format: formatKeep}
	multiplierType = valueType[float64]{parse: parseMultiplier, format: formatPlain[float64]}
	nackType       = valueType[string]{parse: enumParser("nack", NackRedeliver, NackDeadLetter), format: formatPlain[string]}
	poisonAckType  = valueType[bool]{parse: parsePoisonAck, format: formatPoisonAck}
	queueNameType  = valueType[string]{parse: parseQueueName, format: formatPlain[string]}
	sizeType       = valueType[int64]{parse: bytesize.Parse, format: bytesize.Format}
	waitType       = valueType[time.Duration]{parse: parseWait, format: formatWait}
)

// intType returns the type of a 32-bit integer with a lower bound. Its errors name the key.
func intType(key string, lowest int64) valueType[int] {
	parse := func(text string) (int, error) {
		v, err := strconv.ParseInt(text, 10, 32)
		if err != nil || v < lowest {
			return 0, fmt.Errorf("%s is %q: use an integer from %d to %d", key, text, lowest, math.MaxInt32)
		}
		return int(v), nil
	}
	return valueType[int]{parse: parse, format: strconv.Itoa}
}

// withAuto returns a type that also accepts the text "auto", which stands for the given value.
func withAuto[T comparable](t valueType[T], auto T) valueType[T] {
	parse := func(text string) (T, error) {
		if strings.EqualFold(text, "auto") {
			return auto, nil
		}
		return t.parse(text)
	}
	format := func(v T) string {
		if v == auto {
			return "auto"
		}
		return t.format(v)
	}
	return valueType[T]{parse: parse, format: format}
}

// field writes and reads one field of a [Policy] as text.
type field struct {
	parse  func(*Policy, strictyaml.Scalar) error
	format func(*Policy) string
}

// bind returns the field whose address the given function returns.
func bind[T any](t valueType[T], address func(*Policy) *T) field {
	return field{
		parse:  func(p *Policy, value strictyaml.Scalar) error { return strictyaml.Set(address(p), value, t.parse) },
		format: func(p *Policy) string { return t.format(*address(p)) },
	}
}

func formatPlain[T any](v T) string { return fmt.Sprint(v) }

func parseQueueName(text string) (string, error) {
	hasWildcards, err := destination.CheckName(text)
	if err != nil || hasWildcards {
		return "", fmt.Errorf("invalid queue %q: use the name of a single queue", text)
	}
	return text, nil
}

// parsePoisonAck reports whether the value of poison-ack selects redelivery.
func parsePoisonAck(text string) (bool, error) {
	parse := enumParser("poison-ack", NackRedeliver, NackDeadLetter)
	action, err := parse(text)
	return action == NackRedeliver, err
}

func formatPoisonAck(redeliver bool) string {
	if redeliver {
		return NackRedeliver
	}
	return NackDeadLetter
}

func parseKeep(text string) (Keep, error) {
	keep, err := strictyaml.ParseBool(text)
	if keep {
		return KeepAll, err
	}
	return KeepNone, err
}

func formatKeep(k Keep) string { return strconv.FormatBool(k == KeepAll) }

func parseMultiplier(text string) (float64, error) {
	v, err := strconv.ParseFloat(text, 64)
	inRange := v >= 1 && v <= 1000 // false for NaN
	if err != nil || !inRange {
		return 0, fmt.Errorf("invalid multiplier %q: use a number from 1 to 1000", text)
	}
	return v, nil
}

func parseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("invalid duration %q: use a value such as 500ms, 10s, 5m or 24h", text)
	}
	return d, nil
}

func parseWait(text string) (time.Duration, error) {
	if strings.EqualFold(text, "unlimited") {
		return Unlimited, nil
	}
	d, err := parseDuration(text)
	if err != nil {
		return 0, fmt.Errorf("%w, or unlimited", err)
	}
	return d, nil
}

func formatWait(d time.Duration) string {
	if d == Unlimited {
		return "unlimited"
	}
	return d.String()
}

func parseCount(text string) (int64, error) {
	v, err := strconv.ParseInt(text, 10, 64)
	if err != nil || v < 0 {
		return 0, fmt.Errorf("invalid number %q: use a non-negative integer", text)
	}
	return v, nil
}

// enumParser returns a parser that accepts only the given values, in any letter case. Its errors name the key.
func enumParser[T ~string](key string, values ...T) func(string) (T, error) {
	return func(text string) (T, error) {
		keyword := T(strings.ToLower(text))
		if !slices.Contains(values, keyword) {
			quoted := strings.Trim(fmt.Sprintf("%q", values), "[]")
			return "", fmt.Errorf("unknown %s %q: use one of %s", key, text, quoted)
		}
		return keyword, nil
	}
}
