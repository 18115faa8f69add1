package fourletter

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParseConf(t *testing.T) {
	for name, row := range map[string]struct {
		conf   string
		pace   Timing
		advice string
	}{
		"Debian default configuration": {
			"clientPort=2181\ntickTime=2000\ninitLimit=10\nsyncLimit=5\n",
			Timing{2 * time.Second, 5},
			"needs at least 10s",
		},
		"recommended configuration":  {"tickTime=200\r\nsyncLimit=10\n", Timing{200 * time.Millisecond, 10}, ""},
		"conf command disabled":      {"conf is not executed because it is not in the whitelist.\n", Timing{}, ""},
		"tickTime without syncLimit": {"tickTime=2000\n", Timing{Tick: 2 * time.Second}, "needs at least 10s"},
		"out-of-range values":        {"tickTime=-5\nsyncLimit=99999999999999999999\n", Timing{}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			p := parseConf(row.conf)
			require.Equal(t, row.pace, p)
			if row.advice == "" {
				require.Empty(t, p.Advice())
			} else {
				require.Contains(t, p.Advice(), row.advice)
			}
		})
	}
}
