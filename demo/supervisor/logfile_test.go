package supervisor_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/supervisor"
)

func TestLogFileKeepsTheNewestLines(t *testing.T) {
	path := filepath.Join(t.TempDir(), "n1.log")
	f, err := supervisor.OpenLogFile(path, 6)
	require.NoError(t, err)
	for i := range 8 {
		fmt.Fprintln(f, i)
	}
	require.NoError(t, f.Close())
	for name, want := range map[string]string{path + ".1": "3\n4\n5\n", path: "6\n7\n"} {
		got, err := os.ReadFile(name)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
}
