package shovel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"baton/store/sysdep"
)

// WriterTarget is a [Target] that writes each copy to Out. If Out is a regular file, a copy
// counts as stored only after the file is synced. If Out is a pipe on Linux, a copy counts only after
// the reader has taken all its bytes.
type WriterTarget[M any] struct {
	Out    io.Writer
	Format func(M) ([]byte, error) // returns the bytes to write for a message
	Warn   func(text string)       // receives warnings for the user, on another goroutine; may be nil

	warned atomic.Bool // warnOfStall has warned
}

// Store implements [Target]. If ctx ends during a blocked write, Store returns immediately, and the
// target must not be used again.
func (t *WriterTarget[M]) Store(ctx context.Context, copies []Copy[M]) (n int, err error) {
	if f, isFile := t.Out.(*os.File); isFile && sysdep.CanWatchPipe(f) {
		n, err = t.storeInPipe(ctx, f, copies)
	} else {
		n, err = t.storeAndSync(ctx, copies)
	}
	if err != nil {
		err = fmt.Errorf("cannot print a message, which %s: %w", copies[n].describeFate(), err)
	}
	return n, err
}

// storeAndSync writes the copies, and syncs a regular file. It confirms no copy if ctx ends first.
func (t *WriterTarget[M]) storeAndSync(ctx context.Context, copies []Copy[M]) (int, error) {
	type outcome struct {
		n   int
		err error
	}
	done := make(chan outcome, 1)
	go func() {
		n, err := t.writeCopies(t.Out, copies)
		if syncErr := syncRegularFile(t.Out); syncErr != nil {
			n, err = 0, syncErr
		}
		done <- outcome{n, err}
	}()
	select {
	case o := <-done:
		return o.n, o.err
	case <-ctx.Done():
		return 0, fmt.Errorf("the output is blocked: %w", ctx.Err())
	}
}

// writeCopies formats and writes the copies in order, and returns how many were written.
func (t *WriterTarget[M]) writeCopies(out io.Writer, copies []Copy[M]) (int, error) {
	for i, c := range copies {
		b, err := t.Format(c.Message)
		if err != nil {
			return i, err
		}
		written, err := out.Write(b)
		if err != nil {
			return i, errors.Join(err, removePartialWrite(out, written))
		}
	}
	return len(copies), nil
}

// removePartialWrite truncates a regular file by the n bytes of a failed write. A repeated command would otherwise
// append its first message to an incomplete line. It does nothing for any other writer.
func removePartialWrite(w io.Writer, n int) error {
	f, ok := regularFile(w)
	if !ok || n == 0 {
		return nil
	}
	end, err := f.Seek(int64(-n), io.SeekCurrent)
	if err != nil {
		return err
	}
	return f.Truncate(end)
}

// syncRegularFile syncs w if it is a regular file, and does nothing otherwise.
func syncRegularFile(w io.Writer) error {
	f, ok := regularFile(w)
	if !ok {
		return nil
	}
	return f.Sync()
}

func regularFile(w io.Writer) (*os.File, bool) {
	f, ok := w.(*os.File)
	if !ok {
		return nil, false
	}
	info, err := f.Stat()
	return f, err == nil && info.Mode().IsRegular()
}
