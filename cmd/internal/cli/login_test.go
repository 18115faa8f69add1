package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLoginErrorsDoNotQuoteAPassword(t *testing.T) {
	for flags, want := range map[LoginFlags]string{
		{Login: "ann:hunter2"}:                       "pass only the user name",
		{Login: "ann:hunter2", PasscodeFile: "file"}: "pass only the user name",
		{Login: "hunter2"}:                           "needs a password",
	} {
		_, err := flags.Passcode()
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestHidePasswords(t *testing.T) {
	require.Equal(t, `"ann:PASSWORD@zk:2181"`, hidePasswords(`"ann:hun@ter2@zk:2181"`))
	require.Equal(t, `"http://ann:PASSWORD@n1:80"`, hidePasswords(`"http://ann:hunter2@n1:80"`))
	const faults = `"kill:n2@5s,start:n2@9s,kill-zookeeper:2@9s"`
	require.Equal(t, faults, hidePasswords(faults))
}
