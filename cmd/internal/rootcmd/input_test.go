package rootcmd

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/pkg/textfile"
)

func TestLargeFileIsRefused(t *testing.T) {
	isolate(t)
	require.NoError(t, os.WriteFile("backup", nil, 0o600))
	require.NoError(t, os.Truncate("backup", textfile.SizeMax+1))
	for _, command := range []string{
		"status --endpoints 127.0.0.1:1 --config backup",
		"status --endpoints 127.0.0.1:1 --ca backup",
		"status --endpoints 127.0.0.1:1 --token-file backup",
		"config check backup",
	} {
		expect(t, command, cli.ExitUsage, "the file is too large (limit 16MiB)")
	}
	expect(t, "user add ann --users backup", cli.ExitFailure, "the file is too large (limit 16MiB)")
}

func TestSecretFileMayHaveAByteOrderMark(t *testing.T) {
	isolate(t)
	for _, content := range []string{"pw\n", "\ufeffpw\r\n", "\xff\xfep\x00w\x00\r\x00\n\x00"} {
		require.NoError(t, os.WriteFile("secret", []byte(content), 0o600))
		secret, err := cli.ReadSecret("passcode-file", "secret")
		require.NoError(t, err)
		require.Equal(t, "pw", secret)
	}
}
