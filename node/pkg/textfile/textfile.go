// Package textfile reads the text files that users supply, with a limit on the memory that it uses.
//
// Text that starts with a byte order mark is converted from UTF-8 or UTF-16 to UTF-8 without the mark.
// All other bytes stay as they are.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"regexp"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"baton/node/pkg/bytesize"
)

// SizeMax is the maximum size of a file that is read as a whole, in bytes.
const SizeMax = 16 << 20

// ErrTooLarge means that a file exceeds [SizeMax].
var ErrTooLarge = fmt.Errorf("the file is too large (limit %s); check that it is the right file", bytesize.Format(SizeMax))

// Read returns the text of a file. It returns the errors of [ReadRaw].
func Read(path string) ([]byte, error) {
	content, err := ReadRaw(path)
	if err != nil {
		return nil, err
	}
	return Decode(content), nil
}

// ReadRaw is like [os.ReadFile], but fails with [ErrTooLarge] after [SizeMax] bytes. It is for a format whose parser
// handles the byte order mark, such as YAML. Each error is an [fs.PathError].
func ReadRaw(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadRawFrom(f)
}

// ReadRawFrom is like [ReadRaw] for an open file, which it does not close.
func ReadRawFrom(f *os.File) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(f, SizeMax+1))
	if len(content) > SizeMax {
		return nil, &fs.PathError{Op: "read", Path: f.Name(), Err: ErrTooLarge}
	}
	return content, err
}

// Decode returns the text in the content of a file.
func Decode(content []byte) []byte {
	text, _, _ := transform.Bytes(newDecoder(), content) // the decoder replaces invalid UTF-16, and never fails
	return text
}

func newDecoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// Lines returns the lines of a text without their LF or CRLF, each as soon as it is complete. The caller owns each line.
// The sequence ends with an error if r fails, or if a line has more than limit bytes. It omits the incomplete line.
func Lines(r io.Reader, limit int) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		const bufferSize = 64 << 10
		text := bufio.NewReaderSize(r, bufferSize)
		// The decoder waits for three bytes, which would delay a short first line from a pipe or a terminal.
		first, err := text.Peek(1)
		const lowestMarkByte = 0xef
		if err == nil && first[0] >= lowestMarkByte {
			text = bufio.NewReaderSize(transform.NewReader(text, newDecoder()), bufferSize)
		}
		for err == nil {
			var line []byte
			line, err = readLine(text, limit)
			if line != nil && !yield(line, nil) {
				return
			}
		}
		if !errors.Is(err, io.EOF) {
			yield(nil, err)
		}
	}
}

// listBreak matches the line breaks between two items of a list, with their white space and an optional comma.
var listBreak = regexp.MustCompile(`,\s*[\r\n]\s*|\s*[\r\n]\s*,?\s*`)

// JoinLines converts a list that spans lines to a comma-separated list. A line break separates two items, with or
// without a comma. Blank lines are ignored. Text without a line break stays as it is.
func JoinLines(text string) string {
	if !strings.ContainsAny(text, "\r\n") {
		return text
	}
	return listBreak.ReplaceAllString(strings.TrimSpace(text), ",")
}

// readLine returns the next line, or nil if there is none. A last line without a line break comes with io.EOF.
func readLine(r *bufio.Reader, limit int) ([]byte, error) {
	var parts [][]byte
	size := 0
	err := bufio.ErrBufferFull
	for errors.Is(err, bufio.ErrBufferFull) {
		var part []byte
		part, err = r.ReadSlice('\n')
		size += len(part)
		if size > limit+len("\r\n") {
			return nil, lineTooLong(limit)
		}
		parts = append(parts, bytes.Clone(part))
	}
	if size == 0 || (err != nil && !errors.Is(err, io.EOF)) {
		return nil, err
	}
	line := bytes.TrimSuffix(bytes.Join(parts, nil), []byte("\n"))
	line = bytes.TrimSuffix(line, []byte("\r"))
	if len(line) > limit {
		return nil, lineTooLong(limit)
	}
	return line, err
}

func lineTooLong(limit int) error {
	return fmt.Errorf("the line is longer than the limit of %s", bytesize.Format(int64(limit)))
}
