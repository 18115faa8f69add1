package panics_test

import (
	"os"
	"os/exec"
	"sort"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/internal/panics"
)

func parser(b []byte) byte { return b[len(b)] }
func shared(b []byte) byte { return parser(b) }

func only(f func(b []byte) byte, harmless func(string) bool) (ok bool) {
	defer func() {
		recover()
		ok = panics.Only(harmless)
	}()
	f(nil)
	return false
}

func TestOnly(t *testing.T) {
	harmless := func(name string) bool { return !strings.HasSuffix(name, ".shared") }
	require.True(t, only(parser, harmless))
	require.False(t, only(shared, harmless), "through it, though not in it")
	inSort := func([]byte) byte {
		sort.Slice([]int{2, 1}, func(int, int) bool { return shared(nil) == 0 })
		return 0
	}
	require.False(t, only(inSort, harmless), "below another module's")
	require.False(t, panics.Only(harmless), "nothing panicked")
	var deep func(n int) byte
	deep = func(n int) byte {
		if n == 0 {
			return parser(nil)
		}
		return deep(n-1) + 1
	}
	require.False(t, only(func([]byte) byte { return deep(2000) }, harmless), "who knows where that began")
}

// TestEnd ends a process of its own.
func TestEnd(t *testing.T) {
	if os.Getenv("BATON_TEST_END") != "" {
		defer func() { panics.End("a test", recover()) }()
		shared(nil)
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestEnd$")
	cmd.Env = append(os.Environ(), "BATON_TEST_END=1")
	out, err := cmd.CombinedOutput()
	require.Error(t, err)
	require.Equal(t, 2, cmd.ProcessState.ExitCode())
	require.Contains(t, string(out), "panic: a test: runtime error: index out of range")
	require.Contains(t, string(out), "panics_test.shared(")
}
