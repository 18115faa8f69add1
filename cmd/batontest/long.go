package batontest

import (
	"maps"
	"os"
	"slices"
	"testing"
)

// LongEnabled reports whether slow tests are enabled. They run only with BATON_TESTS=all and without
// -short.
func LongEnabled() bool { return !testing.Short() && os.Getenv("BATON_TESTS") == "all" }

// Stride returns the step for a loop over test cases: 1 if slow tests are enabled, or n to run a
// sample.
func Stride(n int) int {
	if LongEnabled() {
		return 1
	}
	return n
}

// Sample returns a new slice with all cases if slow tests are enabled. Otherwise the slice has every nth
// case, starting with the first. n must be positive.
func Sample[T any](cases []T, n int) []T {
	var sample []T
	for i := 0; i < len(cases); i += Stride(n) {
		sample = append(sample, cases[i])
	}
	return sample
}

// SampleMap is like [Sample] for named cases. It selects them in the order of their names.
func SampleMap[T any](cases map[string]T, n int) map[string]T {
	sample := map[string]T{}
	for _, name := range Sample(slices.Sorted(maps.Keys(cases)), n) {
		sample[name] = cases[name]
	}
	return sample
}

// Long skips the test unless slow tests are enabled. The argument explains why the test is slow.
func Long(t testing.TB, why string) {
	t.Helper()
	if !LongEnabled() {
		t.Skipf("%s: runs with BATON_TESTS=all", why)
	}
}

// ExhaustiveEnabled reports whether the longest variants of the slow tests are enabled. They also need
// BATON_EXHAUSTIVE=1, which .ci/nightly sets.
func ExhaustiveEnabled() bool { return LongEnabled() && os.Getenv("BATON_EXHAUSTIVE") == "1" }

// ExhaustiveStride is like [Stride], but returns 1 only if [ExhaustiveEnabled] is true.
func ExhaustiveStride(n int) int {
	if ExhaustiveEnabled() {
		return 1
	}
	return n
}

// Exhaustive skips the test unless [ExhaustiveEnabled] is true. The argument explains why the test is slow.
func Exhaustive(t testing.TB, why string) {
	t.Helper()
	if !ExhaustiveEnabled() {
		t.Skipf("%s: runs with BATON_TESTS=all BATON_EXHAUSTIVE=1", why)
	}
}
