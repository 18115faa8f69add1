// Package longtest skips slow tests. They run only with BATON_TESTS=all and without -short.
package longtest

import (
	"os"
	"testing"
)

// Wanted reports whether slow tests are enabled.
func Wanted() bool { return !testing.Short() && os.Getenv("BATON_TESTS") == "all" }

// Stride returns the step for a loop over test cases: 1 if slow tests are enabled, or n to run a
// sample.
func Stride(n int) int {
	if Wanted() {
		return 1
	}
	return n
}

// Skip skips the test unless slow tests are enabled. The argument explains why the test is slow.
func Skip(t testing.TB, why string) {
	t.Helper()
	if !Wanted() {
		t.Skipf("%s: runs with BATON_TESTS=all", why)
	}
}
