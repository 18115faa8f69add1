package setupcmd

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
)

const (
	twoNodes        = " --nodes n1=10.0.0.1,n2=10.0.0.2"
	twoNodesWarning = "warning: Two nodes tolerate no failure"
)

func TestInitWarnsOnlyAboutTwoNodes(t *testing.T) {
	enterTempDir(t)
	require.Regexp(t, twoNodesWarning+".*\n$", mustRun(t, InitCommand(), "two --zk zk1"+twoNodes), "the warning is the last line")
	require.NotContains(t, mustRun(t, InitCommand(), "one --zk zk1 --nodes n1=10.0.0.1"), "warning")
	require.NotContains(t, mustRun(t, InitCommand(), "three --zk zk1"+threeNodes), "warning")
}

func TestInitKeepsTheWarningOutOfItsJSON(t *testing.T) {
	enterTempDir(t)
	var stdout, stderr bytes.Buffer
	c := InitCommand()
	c.SetArgs(strings.Fields("two -o json --zk zk1" + twoNodes))
	c.SetOut(&stdout)
	c.SetErr(&stderr)
	require.NoError(t, c.Execute())
	require.Contains(t, stderr.String(), twoNodesWarning)
	require.True(t, json.Valid(stdout.Bytes()), stdout.String())
}

func TestInitReplacesNoDirectoryOrContext(t *testing.T) {
	const line = "prod --zk zk1 --nodes n1=10.0.0.1"
	enterTempDir(t)
	mustRun(t, InitCommand(), line)
	contexts, err := cli.ClustersDir()
	require.NoError(t, err)
	readCA := func() string {
		text, err := os.ReadFile(filepath.Join(contexts, "prod", "ca.crt"))
		require.NoError(t, err)
		return string(text)
	}
	first := readCA()
	_, err = runCommand(InitCommand(), line)
	require.ErrorContains(t, err, "already exists, and nothing was changed")

	t.Chdir(t.TempDir())
	require.Contains(t, mustRun(t, InitCommand(), line), "belongs to another cluster")
	require.Equal(t, first, readCA())
}
