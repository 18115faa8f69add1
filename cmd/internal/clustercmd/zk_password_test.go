package clustercmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
)

func TestOnlyThePasswordFileOfAFormerNodeIsObsolete(t *testing.T) {
	n := startNode(t)
	t.Chdir(t.TempDir())
	for _, path := range []string{
		"n1/" + cli.SettingsName, "n1/" + cli.ZKSecretName,
		"former/" + cli.SettingsName, "former/" + cli.ZKSecretName,
		"cleaned/" + cli.SettingsName,
		"operator/" + cli.ZKSecretName,
	} {
		text := "baton:secret\n"
		if filepath.Base(path) == cli.SettingsName {
			text = "id: " + filepath.Dir(path) + "\n"
		}
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	r := passwordRotation{rotation: newRotation("the ZooKeeper password")}
	c := &cobra.Command{RunE: func(cmd *cobra.Command, args []string) error {
		r.readCommandLine(cmd, args)
		return r.load(cmd.Context())
	}}
	r.AddFlags(c)
	run(t, c, "."+n.endpoint, cli.ExitOK)
	require.Equal(t, []string{filepath.Join("n1", cli.ZKSecretName)}, r.files)
	require.Equal(t, []string{filepath.Join("former", cli.ZKSecretName)}, r.obsolete)
	require.True(t, r.exposed)
}
