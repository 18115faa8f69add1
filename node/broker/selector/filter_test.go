package selector

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type propertyMap map[string]Value

func (m propertyMap) Property(name string) Value { return m[name] }

func passesFilter(f *Filter, p Properties) bool {
	key, verdict := new(Allowance).KeyOf(f.Shape, p)
	return verdict == Match && slices.Contains(f.Keys, key)
}

// A filter never excludes a match, for any combination of types.
func TestFilterIncludesEveryMatch(t *testing.T) {
	values := []Value{
		Null, Bool(true), Bool(false), Float(1), Float(1.5), Float(math.Copysign(0, -1)),
		Float(math.NaN()), Float(1 << 53), Int(1<<53 + 1), Int(1 << 53), Int(0), Int(1), Int(-1),
	}
	for _, s := range []string{
		"", "x", "1", "1.0", " 1", "01", "-1", "1.5", "-0.0", "TRUE", "true", "false",
		"9007199254740993", "9007199254740992.0",
	} {
		values = append(values, String(s))
	}
	for _, v := range values {
		values = append(values, Typed(v))
	}
	texts := []string{
		"a",
		"a IN ('1', 'x', 'true')",
		"a = 1 OR a = 1.5",
		"a = 1 AND a = '1.0'",
		"(a = 'x' AND b = 1) OR (b = 1 AND a = '1')",
	}
	for _, c := range []string{
		"'x'", "''", "'1'", "'1.0'", "'true'", "1", "1.0", "-1", "0", "1.5", "2 - 1", "TRUE",
		"FALSE", "9007199254740993",
	} {
		texts = append(texts, "a = "+c, c+" = a", "b > 0 AND (a = "+c+" AND b = 1)")
	}
	for _, text := range texts {
		texts = append(texts, ConvertPrefix+text)
	}
	for _, text := range texts {
		s, err := Parse(text)
		require.NoError(t, err)
		require.NotNil(t, s.Filter(), text)
		matches := 0
		for _, v := range values {
			if p := (propertyMap{"a": v, "b": Int(1)}); s.Matches(p) {
				matches++
				require.True(t, passesFilter(s.Filter(), p), "%s excludes %+v", text, v)
			}
		}
		require.NotZero(t, matches, text)
		require.False(t, passesFilter(s.Filter(), propertyMap{"a": String("other"), "b": Int(1)}), text)
	}
}

func TestSelectorsWithoutFilter(t *testing.T) {
	for _, text := range []string{
		"a <> 1", "NOT a = 1", "a NOT IN ('x')", "a = b", "a = 1 OR b = 1", "a = 1 OR a > 5",
		"a + 1 = 2", "(a = 1) = FALSE", "1 = 1", "a = 1 / 0", "a = 1e20", "JMSRedelivered",
		"JMSXDeliveryCount = 2",
	} {
		s, err := Parse(text)
		require.NoError(t, err)
		require.Nil(t, s.Filter(), text)
	}
}

// Keys need memory for as long as the subscription exists, so padding must not buy more of them.
func TestCombinationsOfListsAreBounded(t *testing.T) {
	text := "z = 1"
	for i := range 13 {
		text += fmt.Sprintf(" AND p%d IN ('a', 'b')", i)
	}
	s, err := Parse(text + strings.Repeat(" ", TextMax-len(text)))
	require.NoError(t, err)
	require.LessOrEqual(t, len(s.Filter().Keys), 256)
}
