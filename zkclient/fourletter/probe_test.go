package fourletter

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseMode(t *testing.T) {
	for text, want := range map[string]Mode{
		"":                     ModeUnknown,
		"Zookeeper version: 3": ModeUnknown,
		"This ZooKeeper instance is not currently serving requests\n": ModeNoQuorum,
		"Zxid: 0x0\nMode: leader\nNode count: 5\n":                    ModeLeader,
		"Mode: standalone\n": ModeStandalone,
		"Mode: follower":     ModeFollower,
	} {
		require.Equal(t, want, parseMode(text), text)
	}
	require.False(t, ModeNoQuorum.Serves())
	require.True(t, ModeFollower.Serves())
}
