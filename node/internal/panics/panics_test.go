package panics_test

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/internal/panics"
)

func brokenParser(b []byte) (byte, error) { return b[len(b)], nil }

func TestParseReturnsResultOfParser(t *testing.T) {
	n, err := panics.Parse(strconv.Atoi, "7")
	require.NoError(t, err)
	require.Equal(t, 7, n)
	_, err = panics.Parse(strconv.Atoi, "x")
	require.ErrorIs(t, err, strconv.ErrSyntax)
	require.False(t, panics.InParser(err))
}

func TestParseTurnsPanicIntoError(t *testing.T) {
	_, err := panics.Parse(brokenParser, nil)
	require.ErrorContains(t, err, "index out of range")
	require.True(t, panics.InParser(fmt.Errorf("wrapped: %w", err)))
	require.Contains(t, err.(*panics.ParserError).Stack, "panics_test.brokenParser(")
}

// TestExitCannotBeRecovered runs in a child process.
func TestExitCannotBeRecovered(t *testing.T) {
	if os.Getenv("BATON_TEST_PANIC") != "" {
		_, _ = panics.Parse(func(b []byte) (byte, error) {
			defer func() { panics.Exit("a test", recover()) }()
			return brokenParser(b)
		}, nil)
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestExitCannotBeRecovered$")
	cmd.Env = append(os.Environ(), "BATON_TEST_PANIC=1")
	out, err := cmd.CombinedOutput()
	require.Error(t, err)
	require.Equal(t, 2, cmd.ProcessState.ExitCode())
	require.Contains(t, string(out), "panic: a test: runtime error: index out of range")
	require.Contains(t, string(out), "panics_test.brokenParser(")
}
