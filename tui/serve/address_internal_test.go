package serve

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPreferredAddress(t *testing.T) {
	bridge := localAddress{ip: net.ParseIP("172.17.0.1"), virtual: true}
	tunnel := localAddress{ip: net.ParseIP("10.8.0.2"), virtual: true, defaultSource: true}
	unrouted := localAddress{ip: net.ParseIP("192.168.56.1")}
	routed := localAddress{ip: net.ParseIP("192.168.1.20"), defaultSource: true}
	ipv6 := localAddress{ip: net.ParseIP("fd00::20"), defaultSource: true}
	for name, test := range map[string]struct{ other, want localAddress }{
		"default route":        {unrouted, routed},
		"no default route":     {bridge, unrouted},
		"default route by VPN": {tunnel, unrouted},
		"IPv4 and IPv6":        {ipv6, unrouted},
		"only IPv6":            {bridge, ipv6},
		"only virtual":         {bridge, tunnel},
	} {
		require.Equal(t, test.want.ip, preferredAddress([]localAddress{test.other, test.want}), name)
	}
}
