package batontest

import (
	"encoding/hex"
	"strings"
	"testing"
)

// Hex joins the parts and decodes them as hexadecimal digits. It ignores spaces, which can separate the
// fields of a format. Any other character fails the test.
func Hex(t testing.TB, parts ...string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.ReplaceAll(strings.Join(parts, ""), " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}
