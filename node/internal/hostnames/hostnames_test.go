package hostnames

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckListenAddress(t *testing.T) {
	moved := []netip.Addr{netip.MustParseAddr("198.51.100.2")}
	require.NoError(t, checkListenAddress("mq1", "127.0.0.1:1", moved), "the host still has the old address")
	require.NoError(t, checkListenAddress("mq1", "198.51.100.2:1", moved), "the interface is down, but the name has not changed")
	require.NoError(t, checkListenAddress("mq1", "198.51.100.1:1", nil), "the name has no address")
	require.ErrorContains(t, checkListenAddress("mq1", "198.51.100.1:1", moved),
		"the address of mq1 changed from 198.51.100.1 to 198.51.100.2")
}
