package host_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/internal/host"
)

func TestAdvertiseReplacesWildcardAddress(t *testing.T) {
	id := host.Identity{IP: "10.0.0.1"}
	require.Equal(t, "10.0.0.1:7", id.Advertise("", "[::]:7"))
	require.Equal(t, "10.0.0.1:7", id.Advertise("", ":7"))
	require.Equal(t, "127.0.0.1:7", id.Advertise("", "127.0.0.1:7"))
	require.Equal(t, "baton.example:7", id.Advertise("baton.example:7", "0.0.0.0:7"))
}
