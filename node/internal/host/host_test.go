package host_test

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/internal/host"
)

func TestAdvertiseReplacesWildcardAddress(t *testing.T) {
	id := host.Identity{IP: "10.0.0.1"}
	require.Equal(t, "10.0.0.1:7", id.Advertise("[::]:7"))
	require.Equal(t, "10.0.0.1:7", id.Advertise(":7"))
	require.Equal(t, "127.0.0.1:7", id.Advertise("127.0.0.1:7"))
}

// Debian maps a machine's own name to 127.0.1.1. The route to it has the source address 127.0.0.1.
func TestLocalServerAcceptsAnyLoopbackAddress(t *testing.T) {
	if !host.HasAddress(netip.MustParseAddr("127.0.1.1")) {
		t.Skip("this host does not have the address 127.0.1.1")
	}
	require.Equal(t, "127.0.1.1:2181", host.LocalServer([]string{"192.0.2.1:2181", "127.0.1.1:2181"}))
	require.Empty(t, host.LocalServer([]string{"127.0.0.1:2181", "127.0.1.1:2181"}), "both servers are local")
}
