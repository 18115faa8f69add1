package batontest

import (
	"cmp"
	"os"
	"strconv"
	"testing"
)

// Seed returns the value of BATON_SEED, or 1 if the variable is empty, and logs it. Seed fails the
// test if the value is not an unsigned 64-bit decimal number. The default makes an ordinary test run
// repeatable. The script .ci/nightly runs the tests with new seeds.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("BATON_SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("invalid BATON_SEED: %v", err)
	}
	t.Logf("BATON_SEED=%d", seed)
	return seed
}
