package shovel

import (
	"context"
	"fmt"
	"io"
	"os"
)

// WriterTarget is a [Target] that writes each copy to Out. If Out is a regular file, a copy
// counts as stored only after the file is synced.
type WriterTarget[M any] struct {
	Out    io.Writer
	Format func(M) ([]byte, error) // returns the bytes to write for a message
}

// Store implements [Target]. If ctx ends during a blocked write, Store returns immediately, and the
// target must not be used again.
func (t WriterTarget[M]) Store(ctx context.Context, copies []Copy[M]) (int, error) {
	type outcome struct {
		n   int
		err error
	}
	done := make(chan outcome, 1)
	go func() {
		n, err := t.writeCopies(copies)
		if syncErr := syncRegularFile(t.Out); syncErr != nil {
			n, err = 0, syncErr
		}
		done <- outcome{n, err}
	}()
	var o outcome
	select {
	case o = <-done:
	case <-ctx.Done():
		o.err = fmt.Errorf("the output is blocked: %w", ctx.Err())
	}
	if o.err != nil {
		o.err = fmt.Errorf("cannot print a message, which %s: %w", copies[o.n].describeFate(), o.err)
	}
	return o.n, o.err
}

// writeCopies formats and writes the copies in order, and returns how many were written.
func (t WriterTarget[M]) writeCopies(copies []Copy[M]) (int, error) {
	for i, c := range copies {
		b, err := t.Format(c.Message)
		if err != nil {
			return i, err
		}
		if _, err := t.Out.Write(b); err != nil {
			return i, err
		}
	}
	return len(copies), nil
}

// syncRegularFile syncs w if it is a regular file, and does nothing otherwise.
func syncRegularFile(w io.Writer) error {
	f, ok := w.(*os.File)
	if !ok {
		return nil
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	return f.Sync()
}
