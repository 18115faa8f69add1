package shovel

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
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
		target := &WriterTarget[int]{Out: w, Format: func(int) ([]byte, error) { return []byte("x"), nil }}
		n, err := target.Store(ctx, make([]Copy[int], 10))
		require.ErrorContains(t, err, "the output is blocked")
		require.Zero(t, n)
	})
}

func createOutput(t *testing.T) *os.File {
	f, err := os.Create(filepath.Join(t.TempDir(), "out"))
	require.NoError(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

func TestBlockedFileConfirmsNoUnsyncedCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), shutdownGrace)
		defer cancel()
		format := func(blocks bool) ([]byte, error) {
			if blocks {
				<-t.Context().Done()
			}
			return []byte("x"), nil
		}
		n, err := (&WriterTarget[bool]{Out: createOutput(t), Format: format}).Store(ctx, []Copy[bool]{{}, {Message: true}})
		require.ErrorContains(t, err, "the output is blocked")
		require.Zero(t, n)
	})
}

func TestOutputEndsAtACopyWithoutAFormat(t *testing.T) {
	r, pipe, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	defer pipe.Close()
	go io.Copy(io.Discard, r)
	for _, out := range []*os.File{pipe, createOutput(t)} {
		target := &WriterTarget[error]{Out: out, Format: func(err error) ([]byte, error) { return []byte("x"), err }}
		n, err := target.Store(t.Context(), make([]Copy[error], 2))
		require.NoError(t, err)
		require.Equal(t, 2, n)
		n, err = target.Store(t.Context(), []Copy[error]{{}, {Message: errors.New("no format")}, {}})
		require.ErrorContains(t, err, "stays in the queue: no format")
		require.Equal(t, 1, n)
	}
}

func TestOnlyThePartialWriteIsRemoved(t *testing.T) {
	f := createOutput(t)
	_, err := f.WriteString("whole\npart")
	require.NoError(t, err)
	require.NoError(t, removePartialWrite(f, len("part")))
	require.Error(t, removePartialWrite(f, 100))
	require.NoError(t, removePartialWrite(io.Discard, 1))
	text, err := os.ReadFile(f.Name())
	require.NoError(t, err)
	require.Equal(t, "whole\n", string(text))
}
