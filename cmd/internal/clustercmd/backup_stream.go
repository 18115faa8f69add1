package clustercmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/pkg/atomicfile"
)

// backupBuffer is the size of the buffers for reading and writing a backup, in bytes.
const backupBuffer = 1 << 20

// isWritableStream reports whether name is a FIFO, a character device, or an inherited file
// descriptor without content.
func isWritableStream(name string) bool {
	info, err := os.Stat(name)
	if err != nil {
		return false
	}
	if info.Mode()&(fs.ModeNamedPipe|fs.ModeCharDevice) != 0 {
		return true
	}
	return filepath.Dir(name) == "/dev/fd" && info.Size() == 0
}

// interruptible runs f, but returns early if ctx ends. Opening, reading and writing a pipe can block
// indefinitely. After an early return, f runs until the process exits.
func interruptible[T any](ctx context.Context, f func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := f()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var zero T
		return zero, context.Cause(ctx)
	}
}

// openOutputStream returns the stream to which an archive is written, or nil if name is a new file. If
// the stream is standard output, the command's other output is redirected to standard error.
func openOutputStream(cmd *cobra.Command, name, description string) (stream io.Writer, err error) {
	_, statErr := os.Lstat(name)
	switch {
	case cli.NamesStream(name, cmd.OutOrStdout()):
		stream = cmd.OutOrStdout()
		cmd.SetOut(cmd.ErrOrStderr())
	case errors.Is(statErr, fs.ErrNotExist):
		return nil, nil
	case isWritableStream(name):
		stream, err = interruptible(cmd.Context(), func() (*os.File, error) { return os.OpenFile(name, os.O_WRONLY, 0) })
		if err != nil {
			return nil, err
		}
	case statErr != nil:
		return nil, statErr
	default:
		return nil, cli.UsageError("%s already exists: choose another file name", name)
	}
	if cli.IsTerminal(stream) {
		return nil, cli.UsageError(
			"refusing to write %s to a terminal: redirect the output to a file or a pipe, and run kubectl exec or docker exec without -t",
			description)
	}
	cli.IgnoreSIGPIPE()
	return stream, nil
}

// writeOutput calls `write` with the stream from [openOutputStream] or, if that is nil, with a new
// file. The file appears only when it is complete.
func writeOutput(ctx context.Context, name string, stream io.Writer, write func(io.Writer) error) error {
	if stream != nil {
		_, err := interruptible(ctx, func() (any, error) { return nil, write(stream) })
		if err != nil {
			return err
		}
		return syncIfRegular(stream)
	}
	err := atomicfile.Write(name, func(f *os.File) error { return write(f) })
	if errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%w; use the file name - to write to standard output", syscall.EROFS)
	}
	return err
}

// syncIfRegular flushes a stream to the disk if it was redirected to a file.
func syncIfRegular(stream io.Writer) error {
	f, ok := stream.(*os.File)
	if !ok {
		return nil
	}
	info, err := f.Stat()
	isRegular := err == nil && info.Mode().IsRegular()
	if !isRegular {
		return nil
	}
	return f.Sync()
}

// interruptibleReader is a reader whose reads fail when ctx ends.
type interruptibleReader struct {
	ctx  context.Context
	from io.Reader
}

func (r interruptibleReader) Read(b []byte) (int, error) {
	if err := context.Cause(r.ctx); err != nil {
		return 0, err // an earlier read may still be using its buffer
	}
	return interruptible(r.ctx, func() (int, error) { return r.from.Read(b) })
}

// readBackup calls `read` with the content of a backup file, a FIFO or standard input.
func readBackup(cmd *cobra.Command, name string, read func(io.Reader) error) error {
	ctx := cmd.Context()
	from := cmd.InOrStdin()
	if !cli.NamesStream(name, from) {
		if err := cli.CheckInputFile(name); err != nil {
			return err
		}
		f, err := interruptible(ctx, func() (*os.File, error) { return os.Open(name) })
		if err != nil {
			return err
		}
		defer f.Close()
		from = f
	}
	if cli.IsTerminal(from) {
		return cli.UsageError(
			"refusing to read a backup from a terminal: " +
				"redirect the input from a file or a pipe, and run kubectl exec or docker exec with -i but without -t",
		)
	}
	err := readNonEmpty(interruptibleReader{ctx, from}, name, read)
	if err != nil {
		return fmt.Errorf("%s: %w", describeFile(name, "standard input"), err)
	}
	return nil
}

// readNonEmpty calls `read` with the buffered content of the named backup. It fails if the input is empty.
func readNonEmpty(from io.Reader, name string, read func(io.Reader) error) error {
	buffered := bufio.NewReaderSize(from, backupBuffer)
	_, err := buffered.Peek(1)
	switch {
	case errors.Is(err, io.EOF) && name == cli.StandardStream:
		return errors.New(
			"not a Baton backup: the input is empty; check the command that writes it, and run kubectl exec or docker exec with -i",
		)
	case errors.Is(err, io.EOF):
		return errors.New("not a Baton backup: the input is empty")
	case err != nil:
		return err
	}
	return explainTruncation(read(buffered))
}

// describeFile returns the name of a file for messages, or `stream` if the name is "-".
func describeFile(name, stream string) string {
	if name == cli.StandardStream {
		return stream
	}
	return name
}

// missingDirs returns dir and those of its parents that do not exist, innermost first.
func missingDirs(dir string) (missing []string) {
	for dir = filepath.Clean(dir); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, dir)
	}
	return missing
}
