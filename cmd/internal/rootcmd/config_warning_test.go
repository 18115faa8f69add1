package rootcmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
)

func TestConfigCheckWarnsOfUnreachableRule(t *testing.T) {
	isolate(t)
	file := filepath.Join(t.TempDir(), "baton.yaml")
	require.NoError(t, os.WriteFile(file,
		[]byte("id: n1\ndata-dir: d\nzk: 127.0.0.1:2181\ndestinations:\n- match: /queue/a.>\n- match: /queue/a.b\n"), 0o600))
	expect(t, "config check "+file, cli.ExitOK, "line 6: the rule for /queue/a.b never applies, because the rule on line 5 matches first")
}
