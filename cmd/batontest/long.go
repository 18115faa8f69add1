package batontest

import (
	"os"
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

// Exhaustive skips the test unless [ExhaustiveEnabled] is true. The argument explains why the test is slow.
func Exhaustive(t testing.TB, why string) {
	t.Helper()
	if !ExhaustiveEnabled() {
		t.Skipf("%s: runs with BATON_TESTS=all BATON_EXHAUSTIVE=1", why)
	}
}
