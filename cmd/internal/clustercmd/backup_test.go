package clustercmd

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
)

func TestBackupWithoutLeaderNamesTheRemedies(t *testing.T) {
	for _, cause := range []error{
		&adminapi.Error{Code: adminapi.CodeNotLeader, Message: "the leader does not serve clients"},
		cli.Exit(cli.ExitUnreachable, errors.New("no leader")),
	} {
		err := explainMissingLeader(cause)
		require.ErrorIs(t, err, cause)
		require.ErrorContains(t, err, "retry once a leader serves")
		require.ErrorContains(t, err, "baton help disaster-recovery/")
	}
	require.Equal(t, adminapi.ErrDenied, explainMissingLeader(adminapi.ErrDenied))
}

func TestBackupWarningOutput(t *testing.T) {
	printSummary := func(format, warning string) (stdout, stderr string) {
		var out, errOut strings.Builder
		cmd := backupCreateCommand()
		cmd.SetOut(&out)
		cmd.SetErr(&errOut)
		require.NoError(t, cmd.Flags().Set("output", format))
		require.NoError(t, printBackup(cmd, "monday.backup", "standard output", backupSummary{}, warning))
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
