package setupcmd

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUserRemovalAffectsOnlyItsUser(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "prod --zk zk1 --nodes n1=10.0.0.1")
	t.Chdir("prod")
	mustRun(t, UserCommand(), "add billing --role view")
	before, err := os.ReadFile("users.yaml")
	require.NoError(t, err)

	require.Contains(t, mustRun(t, UserCommand(), "remove billing --dry-run --yes"), `This removes the user "billing"`)
	for _, args := range []string{"bill --yes", "bill --dry-run", "billing --yes --users absent.yaml"} {
		_, err := runCommand(UserCommand(), "remove "+args)
		require.Error(t, err, args)
	}
	after, err := os.ReadFile("users.yaml")
	require.NoError(t, err)
	require.Equal(t, string(before), string(after))
	require.NoFileExists(t, "absent.yaml")

	require.Contains(t, mustRun(t, UserCommand(), "remove billing --yes"), "removed")
	users := mustRun(t, UserCommand(), "list")
	require.NotContains(t, users, "billing")
	require.Contains(t, users, operatorName)
}
