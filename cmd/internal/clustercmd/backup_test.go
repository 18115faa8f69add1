package clustercmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/snapshot"
)

func TestBackupWarningOutput(t *testing.T) {
	printSummary := func(format, warning string) (stdout, stderr string) {
		var out, errOut strings.Builder
		cmd := backupCreateCommand()
		cmd.SetOut(&out)
		cmd.SetErr(&errOut)
		require.NoError(t, cmd.Flags().Set("output", format))
		require.NoError(t, printBackup(cmd, "monday.backup", "standard output", snapshot.Manifest{}, warning))
		return out.String(), errOut.String()
	}

	stdout, stderr := printSummary("text", "no quorum")
	require.NotContains(t, stdout, "no quorum")
	require.Equal(t, "Warning: no quorum\n", stderr)

	stdout, stderr = printSummary("json", "no quorum")
	var result map[string]any
	require.NoError(t, json.Unmarshal([]byte(stdout), &result))
	require.Equal(t, "no quorum", result["warning"])
	require.Empty(t, stderr)

	for _, format := range []string{"text", "json"} {
		stdout, stderr = printSummary(format, "")
		require.NotContains(t, stdout, "warning")
		require.Empty(t, stderr)
	}
}
