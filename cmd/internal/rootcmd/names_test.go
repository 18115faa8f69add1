package rootcmd

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
)

func TestDemoFlagsAreNotSettings(t *testing.T) {
	isolate(t)
	help := helpOf(t, findCommand(NewTree(), "node run"))
	for name, value := range map[string]string{
		"parent-fd":  "3",
		"disk-drill": "faults.json",
		"repl-via":   "n2=127.0.0.1:1",
		"zk-via":     "127.0.0.1:2181=127.0.0.1:1",
	} {
		t.Run(name, func(t *testing.T) {
			assert.NotContains(t, help, name)
			assert.True(t, parse(t, "node", "run", "--"+name, value).Flags().Changed(name))

			require.NoError(t, os.WriteFile("baton.yaml", []byte(name+": "+value), 0o600))
			expect(t, "config check baton.yaml", cli.ExitUsage, `unknown key "`+name+`"`)

			t.Setenv(cli.EnvName(name), value)
			assert.False(t, parse(t, "node", "run").Flags().Changed(name))
		})
	}
}

func TestFlagsHaveOneName(t *testing.T) {
	isolate(t)
	expect(t, "cert issue prod n1 --name mq.example.com", cli.ExitUsage, "unknown flag: --name")
	for path, name := range map[string]string{
		"demo":           "body-size",
		"bench messages": "body-size",
		"bench catchup":  "body-size",
		"node run":       "scrub-interval",
		"send":           "non-persistent",
	} {
		assert.NotNil(t, findCommand(NewTree(), path).Flag(name), "%s has no flag --%s", path, name)
	}
}
