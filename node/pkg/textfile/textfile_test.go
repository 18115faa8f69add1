package textfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func collect(r io.Reader, limit int) (lines []string, err error) {
	for line, err := range Lines(r, limit) {
		if err != nil {
			return lines, err
		}
		lines = append(lines, string(line))
	}
	return lines, nil
}

func TestOnlyAByteOrderMarkChangesTheBytes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "text")
	for content, want := range map[string]string{
		"\xef\xbb\xbfä":            "ä",
		"\xff\xfe\xe4\x00":         "ä",
		"\xfe\xff\xd8\x3d\xde\x00": "😀",
		"\xe4\x00":                 "\xe4\x00",
		"\xff":                     "\xff",
		"\xef\xbbx\xff":            "\xef\xbbx\xff",
		"a\xef\xbb\xbf":            "a\xef\xbb\xbf",
	} {
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		text, err := Read(path)
		require.NoError(t, err)
		require.Equal(t, want, string(text))
		lines, err := collect(iotest.OneByteReader(strings.NewReader(content)), 10)
		require.NoError(t, err)
		require.Equal(t, []string{want}, lines)
	}
}

func TestReadRefusesALargeFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "backup")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	require.NoError(t, os.Truncate(path, SizeMax+1))
	_, err := Read(path)
	require.ErrorIs(t, err, ErrTooLarge)
	require.ErrorContains(t, err, path+": the file is too large (limit 16MiB)")
}

func TestLines(t *testing.T) {
	const limit = 128 << 10
	longest := strings.Repeat("x", limit)
	lines, err := collect(strings.NewReader("a\r\n\n"+longest+"\r\nb\rc"), limit)
	require.NoError(t, err)
	require.Equal(t, []string{"a", "", longest, "b\rc"}, lines)

	for _, end := range []string{"x", "x\n", longest} {
		lines, err = collect(strings.NewReader("a\n"+longest+end), limit)
		require.ErrorContains(t, err, "limit of 128KiB")
		require.Equal(t, []string{"a"}, lines)
	}

	failure := errors.New("interrupted")
	lines, err = collect(io.MultiReader(strings.NewReader("a\nincomplete"), iotest.ErrReader(failure)), limit)
	require.ErrorIs(t, err, failure)
	require.Equal(t, []string{"a"}, lines)
}

func TestLinesDoesNotWaitForMoreInput(t *testing.T) {
	later := strings.NewReader("b\n")
	for line := range Lines(io.MultiReader(strings.NewReader("a\n"), later), 10) {
		require.Equal(t, "a", string(line))
		break
	}
	require.Equal(t, 2, later.Len())
}
