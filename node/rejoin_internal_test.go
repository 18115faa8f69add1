package node

import (
	"encoding/json"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPredecessorFormat(t *testing.T) {
	const text = `{"version":"a","formats":{"b":1},"incarnation":"c","cluster_id":"d","process":"e","peer":"f"}`
	running := Predecessor{Version: "a", Formats: map[string]int{"b": 1}, Incarnation: "c", ClusterID: "d", Process: "e", Peer: "f"}
	encoded, err := json.Marshal(running)
	require.NoError(t, err)
	require.Equal(t, text, string(encoded))
	var decoded Predecessor
	require.NoError(t, json.Unmarshal([]byte(text), &decoded))
	require.Equal(t, running, decoded)

	require.Equal(t, []string{
		"admin API", "base file", "data directory", "log batch", "log segment", "replication protocol", "snapshot",
		"trim file", "znode",
	}, slices.Sorted(maps.Keys(formatVersions())))
}
