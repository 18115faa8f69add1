package selector_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker/limit"
	"baton/node/broker/selector"
)

func mustParse(t *testing.T, text string) *selector.Selector {
	s, err := selector.Parse(text)
	require.NoError(t, err)
	return s
}

func TestExpensiveEvaluationIsLeftToTheEvaluator(t *testing.T) {
	long := strings.Repeat("a", 20_000)
	m := message{
		"p": selector.String(long + "b"),
		"n": selector.String(strings.Repeat("0", 100_000) + "1"),
	}
	client := selector.NewThrottle(1).NewClient()
	for text, want := range map[string]bool{
		"REGEX('a{0,20}b', p)":                          true,
		"NOT REGEX('a{0,20}b', p)":                      false,
		"REGEX('a{0,20}$', p) AND REGEX('[ab]{9}c', p)": false,
		"p LIKE '%" + long[:100] + "b'":                 true,
		"p NOT LIKE '%" + long[:100] + "c'":             true,
		"n = 1":                                         true,
		"-n < 0":                                        true,
		strings.Repeat("1e308 % 3e-308 < 0 OR ", 100) + "TRUE":  true,
		strings.Repeat("'4.9e-324' = 1 OR ", 100) + "p IS NULL": false,
	} {
		s := mustParse(t, text)
		require.Equal(t, selector.Undecided, new(selector.Allowance).Evaluate(s, m), text)
		got, err := client.NewEvaluator(nil, s).Matches(m)
		require.NoError(t, err)
		require.Equal(t, want, got, text)
	}
}

func TestOrdinarySelectorsAreDecidedAfterAnExpensiveOne(t *testing.T) {
	m := message{
		"p":  selector.String(strings.Repeat("a", 1<<20)),
		"id": selector.String("eu-1234"),
	}
	var a selector.Allowance
	require.Equal(t, selector.Undecided, a.Evaluate(mustParse(t, "REGEX('a{0,20}b', p)"), m))
	for text, want := range map[string]selector.Verdict{
		"p = 'x'":                         selector.NoMatch,
		"p LIKE 'a%'":                     selector.Match,
		"REGEX('^b', p)":                  selector.NoMatch,
		"REGEX('^(eu|us)-[0-9]{4}$', id)": selector.Match,
		"id IN ('x', 'eu-1234')":          selector.Match,
	} {
		require.Equal(t, want, a.Evaluate(mustParse(t, text), m), text)
	}
}

func TestSetKeepsValuesWhoseKeyIsExpensive(t *testing.T) {
	var set selector.Set[int]
	set.Add(1, mustParse(t, "n = 1"))
	m := message{"n": selector.String(strings.Repeat("0", 100_000) + "1")}
	require.Equal(t, []int{1}, set.AppendCandidates(nil, m, new(selector.Allowance)))
}

// pausingMessage has the long property p. A lookup of another property blocks until resume is closed.
type pausingMessage struct{ resume chan struct{} }

func (m pausingMessage) Property(name string) selector.Value {
	if name != "p" {
		<-m.resume
	}
	return selector.String(strings.Repeat("a", 100_000))
}

func TestThrottleDelaysOnlyExpensiveEvaluations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		throttle := selector.NewThrottle(1)
		m := pausingMessage{resume: make(chan struct{})}
		defer close(m.resume)
		first := throttle.NewClient().NewEvaluator(nil, mustParse(t, "p LIKE '%b' OR pause"))
		go first.Matches(m)
		synctest.Wait()

		ctx, cancel := context.WithCancel(t.Context())
		client := throttle.NewClient()
		second := client.NewEvaluator(ctx.Done(), mustParse(t, "p LIKE '%b'"))
		ended := make(chan error, 1)
		go func() {
			_, err := second.Matches(m)
			ended <- err
		}()
		synctest.Wait()
		require.Empty(t, ended)

		matches, err := client.NewEvaluator(ctx.Done(), mustParse(t, "p LIKE 'a%'")).Matches(m)
		require.NoError(t, err)
		require.True(t, matches)
		cancel()
		require.ErrorIs(t, <-ended, selector.ErrCanceled)
	})
}

func TestLargeRegularExpressionsAreRefused(t *testing.T) {
	for _, pattern := range []string{
		strings.Repeat(`\pL`, 2400),
		strings.Repeat("a{0,1000}", 8),
		`^\pL{900}$`,
		"(?i)" + strings.Repeat(`[B-\x{1e942}]`, 10),
	} {
		_, err := selector.Parse("REGEX('" + pattern + "', p)")
		require.ErrorAs(t, err, new(*limit.Error), "%.40s", pattern)
	}
}

func TestSizeCoversTheHeap(t *testing.T) {
	batontest.Exhaustive(t, "measures the process's heap")
	join := func(format, separator string, n int) string {
		parts := make([]string, n)
		for i := range parts {
			parts[i] = fmt.Sprintf(format, i)
		}
		return strings.Join(parts, separator)
	}
	texts := []string{
		"tenant = 'a'",
		"type = 'order' AND region IN ('eu', 'us') AND price > 100",
		"a" + strings.Repeat(" OR a", 1600),
		"a" + strings.Repeat("+-a", 2700) + " = 1",
		"a IN (" + join("'%d'", ",", 900) + ")",
		join("p%d IN ('a','b')", " AND ", 300),
		join("p%d = '1'", " AND ", 500),
		join("a NOT BETWEEN b AND %d", " OR ", 250),
		join("a LIKE '%d'", " OR ", 400),
		join("REGEX('%d', a)", " OR ", 300),
		"a LIKE '" + strings.Repeat("x", 8000) + "'",
		"REGEX('^(eu|us)-[0-9]{4}$', a)",
		"REGEX('a{1000}b{0,1000}', a)",
		`REGEX('^\pL{20}$', a)`,
		`REGEX('` + strings.Repeat(`\pL`, 50) + `', a)`,
		"REGEX('^" + join(`\x{1%03d}?`, "", 100) + "$', a)",
		"REGEX('" + strings.Repeat(`(\w)`, 500) + "', a)",
	}
	for _, text := range texts {
		const copies = 50
		sets := make([]selector.Set[*selector.Selector], copies)
		var counted int64
		heap := batontest.MeasureHeap(t)
		for i := range sets {
			s := mustParse(t, text)
			sets[i].Add(s, s)
			counted += s.Size() + s.Filter().IndexSize()
		}
		const noise = 8 << 10
		heap.RequireGrowthBelow(counted+noise, fmt.Sprintf("%.30s", text))
		runtime.KeepAlive(sets)
	}
}
