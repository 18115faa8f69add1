package setupcmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
)

func TestUpdateChangesEveryConfigurationOfTheCluster(t *testing.T) {
	enterTempDir(t)
	contexts, err := cli.ClustersDir()
	require.NoError(t, err)
	writeImport(t, importedSettings)
	mustRun(t, InitCommand(), "prod --from imported --zk-tls --zk zk1:2281,zk2:2281,zk3:2281/apps"+threeNodes)
	mustRun(t, InitCommand(), "other --zk zk1:2281,zk2:2281,zk3:2281/apps --zk-path /other"+threeNodes)
	require.NoError(t, os.CopyFS(filepath.Join(contexts, "copy"), os.DirFS("prod/operator")))

	mustRun(t, InitCommand(), "prod --update --zk zk1,fd00::4,zk3")
	out := mustRun(t, InitCommand(), "prod --update --zk-path /baton-2")

	for _, dir := range []string{
		"prod/n1",
		"prod/n2",
		"prod/n3",
		"prod/operator",
		filepath.Join(contexts, "prod"),
		filepath.Join(contexts, "copy"),
	} {
		require.Equal(t, zkLocation{servers: "zk1:2281,[fd00::4]:2281,zk3:2281/apps", path: "/baton-2"}, readLocation(dir), dir)
		require.Contains(t, out, filepath.Join(dir, cli.SettingsName))
	}
	unchanged := zkLocation{servers: "zk1:2281,zk2:2281,zk3:2281/apps", path: "/other"}
	require.Equal(t, unchanged, readLocation(filepath.Join(contexts, "other")))
	text, err := os.ReadFile("prod/n1/baton.yaml")
	require.NoError(t, err)
	require.Contains(t, string(text), "# policyEntry in line 12")
	require.Contains(t, mustRun(t, DeployCommand(), "zookeeper --cluster prod"), "server.3=zk3:")

	mustRun(t, InitCommand(), "prod --update --zk fd00::4")
	require.Equal(t, "[fd00::4]:2281/apps", readLocation("prod/n2").servers)
	mustRun(t, InitCommand(), "prod --update --zk [fd00::4]:2181,zk5:2181/new")
	require.Equal(t, "[fd00::4]:2181,zk5:2181/new", readLocation("prod/n2").servers)
}

func TestUpdateRejectsBadInputAndChangesNothing(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "prod --zk zk1,zk2,zk3"+threeNodes)
	for line, want := range map[string]string{
		"prod --update":                           "add --zk or --zk-path",
		"prod --zk zk1,zk2,zk4":                   "--update",
		"prod --update --zk zk1 --nodes n1=mq1":   "remove --nodes",
		"prod --update --zk zk2,zk3,zk4":          "zk2 is server 2 of the ensemble, but is listed as server 1",
		"prod --update --zk zk1,zk2,zk2":          "zk2 is repeated",
		"prod --update --zk ,":                    "contains no server",
		"prod --update --zk zk1:port":             "--zk:",
		"prod --update --zk zk1 --zk-path baton2": "must start with /",
		"missing --update --zk-path /baton-2":     "contains no configuration of a node",
	} {
		_, err := runCommand(InitCommand(), line)
		require.ErrorContains(t, err, want, line)
	}
	require.NoError(t, os.WriteFile("prod/n3/baton.yaml", []byte("id: [n3\n"), 0o600))
	_, err := runCommand(InitCommand(), "prod --update --zk-path /baton-2")
	require.ErrorContains(t, err, "prod/n3/baton.yaml")
	require.Equal(t, zkLocation{servers: "zk1,zk2,zk3", path: "/baton"}, readLocation("prod/n1"))
}
