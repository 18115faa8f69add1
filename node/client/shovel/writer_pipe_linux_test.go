package shovel

import (
	"context"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

// newPipeTarget returns the reading end of a pipe, and a target that writes each message to the pipe.
func newPipeTarget(t *testing.T) (*os.File, *WriterTarget[string]) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() {
		r.Close()
		w.Close()
	})
	return r, &WriterTarget[string]{Out: w, Format: func(m string) ([]byte, error) { return []byte(m), nil }}
}

func copiesOfSize(count, size int) []Copy[string] {
	copies := make([]Copy[string], count)
	for i := range copies {
		copies[i].Message = strings.Repeat("x", size)
	}
	return copies
}

func TestPipeConfirmsOnlyWhatItsReaderTook(t *testing.T) {
	const count = 10
	for _, size := range []int{2, 10_000, 200_000} { // the pipe holds all copies, some, or a part of one
		for read, want := range map[int]int{0: 0, 3*size - 1: 2, 3 * size: 3, count*size - 1: count - 1, count * size: count} {
			r, target := newPipeTarget(t)
			go func() {
				io.CopyN(io.Discard, r, int64(read))
				r.Close()
			}()
			n, err := target.Store(t.Context(), copiesOfSize(count, size))
			require.Equal(t, want, n, "after %d bytes of copies of %d bytes", read, size)
			if want == count {
				require.NoError(t, err)
			} else {
				require.ErrorIs(t, err, syscall.EPIPE)
				require.ErrorContains(t, err, "stays in the queue")
			}
		}
	}
}

func TestInterruptedPipeConfirmsWhatItsReaderTook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, target := newPipeTarget(t)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, func() {
			io.CopyN(io.Discard, r, 7)
			cancel()
		})
		n, err := target.Store(ctx, copiesOfSize(10, 2))
		require.ErrorIs(t, err, context.Canceled)
		require.Equal(t, 3, n)
	})
}

func TestPipeWarnsOnceOfAReaderThatTakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, target := newPipeTarget(t)
		warnings := make(chan time.Duration, 10)
		began := time.Now()
		target.Warn = func(string) { warnings <- time.Since(began) }
		const brief = pipeStall - time.Second
		go func() {
			for _, pause := range []time.Duration{brief, brief, 2 * pipeStall, 2 * pipeStall} {
				batontest.AdvanceClock(pause)
				io.CopyN(io.Discard, r, 1)
			}
		}()
		n, err := target.Store(t.Context(), copiesOfSize(4, 1))
		require.NoError(t, err)
		require.Equal(t, 4, n)
		require.Len(t, warnings, 1)
		require.Equal(t, 2*brief+pipeStall, (<-warnings).Truncate(time.Second))
	})
}
