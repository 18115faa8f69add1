package setupcmd

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/listener"
)

const importedBroker = `<broker>
  <persistenceAdapter><replicatedLevelDB zkAddress="${zk}" zkPassword="a-secret" replicas="3"/></persistenceAdapter>
  <transportConnectors>
    <transportConnector uri="stomp://0.0.0.0:7001"/>
    <transportConnector uri="mqtt://0.0.0.0:1883"/>
  </transportConnectors>
</broker>`

func enterImportDir(t *testing.T) {
	enterTempDir(t)
	require.NoError(t, os.WriteFile("activemq.xml", []byte(importedBroker), 0o600))
}

func requireUsageError(t *testing.T, err error, text string) {
	t.Helper()
	require.ErrorContains(t, err, text)
	exit, _ := errors.AsType[cli.ExitError](err)
	require.Equal(t, cli.ExitUsage, exit.Code)
}

func TestImportWritesOutputDespiteUnsupportedSettings(t *testing.T) {
	enterImportDir(t)
	out, err := runCommand(ConfigImportCommand(), "activemq.xml --set zk=zk1")
	require.ErrorContains(t, err, "--allow-unsupported")
	require.Contains(t, out, "line 5: <transportConnector>\n    Baton does not support MQTT.")
	require.Contains(t, out, "\n  baton help activemq-differences\n")
	require.NotContains(t, out, "a-secret")
	files, err := filepath.Glob("imported/*")
	require.NoError(t, err)
	require.Equal(t, []string{"imported/baton.yaml", "imported/report.txt", "imported/users.yaml", "imported/zk.secret"}, files)

	mustRun(t, InitCommand(), "prod --from imported"+threeNodes)
	cfg := readValidConfig(t, "n1")
	require.Equal(t, []string{"zk1:2181"}, cfg.ZK)
	require.Equal(t, "10.0.0.1:7001", cfg.Listen[listener.STOMP])
}

func TestImportReplacesFilesOnlyWithForce(t *testing.T) {
	enterImportDir(t)
	const line = "activemq.xml --allow-unsupported --out a/b/ --set zk="
	requireServer := func(server string) {
		text, err := os.ReadFile("a/b/baton.yaml")
		require.NoError(t, err)
		require.Contains(t, string(text), server)
	}
	mustRun(t, ConfigImportCommand(), line+"first")
	_, err := runCommand(ConfigImportCommand(), line+"second")
	requireUsageError(t, err, "already exists")
	requireServer("first")

	var result struct{ Unsupported int }
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, ConfigImportCommand(), line+"second --force -o json")), &result))
	require.Equal(t, 1, result.Unsupported)
	requireServer("second")
}

func TestImportWritesNothingAfterAnError(t *testing.T) {
	enterImportDir(t)
	for line, want := range map[string]string{
		"activemq.xml --allow-unsupported": "activemq.xml:2: unresolved placeholder ${zk}",
		"activemq.xml --set zk":            "--set needs a name and a value",
		"missing.xml":                      "cannot read missing.xml",
		"/dev/zero":                        "larger than 4 MiB",
	} {
		_, err := runCommand(ConfigImportCommand(), line+" --out a/b")
		requireUsageError(t, err, want)
		require.NoDirExists(t, "a")
	}
}
