package adminapi

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/listener"
)

func TestAddressesAreAnObjectOfAdvertisedListeners(t *testing.T) {
	const text = `{"stomp":"h:1","repl":"h:3","admin":"h:4"}`
	data, err := json.Marshal(Addresses{
		listener.STOMP:    "h:1",
		listener.OpenWire: "h:2",
		listener.Repl:     "h:3",
		listener.Admin:    "h:4",
	})
	require.NoError(t, err)
	require.Equal(t, text, string(data))
	var got Addresses
	require.NoError(t, json.Unmarshal(data, &got))
	require.Equal(t, Addresses{listener.STOMP: "h:1", listener.Repl: "h:3", listener.Admin: "h:4"}, got)
}
