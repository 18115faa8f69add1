package shovel

import (
	"context"
	"io"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// The reader of a blocked pipe may never read what the pipe holds.
func TestBlockedOutputConfirmsNoCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		defer r.Close()
		go io.CopyN(io.Discard, r, 3)
		ctx, cancel := context.WithTimeout(t.Context(), shutdownGrace)
		defer cancel()
		target := WriterTarget[int]{Out: w, Format: func(int) ([]byte, error) { return []byte("x"), nil }}
		n, err := target.Store(ctx, make([]Copy[int], 10))
		require.ErrorContains(t, err, "the output is blocked")
		require.Zero(t, n)
	})
}
