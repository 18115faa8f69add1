package auth

import (
	"context"
	"crypto/sha256"
	"testing"
	"time"

	"baton/node/pkg/sleep"
)

// FakePBKDF2 replaces PBKDF2 for the rest of the test. The replacement sleeps for perHash, scaled by
// the iteration count, so the test must hash only in a synctest bubble.
func FakePBKDF2(t *testing.T, perHash time.Duration) {
	original := deriveKey
	t.Cleanup(func() { deriveKey = original })
	deriveKey = func(passcode, salt string, rounds int) string {
		sleep.For(context.Background(), perHash*time.Duration(rounds)/roundsNew)
		sum := sha256.Sum256([]byte(salt + passcode))
		return string(sum[:])
	}
}
