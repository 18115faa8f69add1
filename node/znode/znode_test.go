package znode

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/listener"
	"baton/repl/election"
	"baton/zkclient/group"
)

func TestClusterDataRoundTrip(t *testing.T) {
	c := election.Cluster{
		ID:       "id",
		Replicas: 3,
		Members:  map[string]string{"n1": "a", "n2": "b"},
		Epoch:    7,
		Phase:    election.PhaseSealing,
		Prefer:   "n2",
		Ballot:   "b",
		Outgoing: election.Configuration{Replicas: 1, Members: map[string]string{"n1": "a"}},
		Restored: true,
	}
	d := ClusterData(c)
	require.Equal(t, c, ViewOf(group.Snapshot{Connected: true, Cluster: &d}).Cluster)
}

func TestPublishedAddressesRoundTrip(t *testing.T) {
	a := listener.Addresses{
		listener.STOMP:    "h:1",
		listener.OpenWire: "h:2",
		listener.Repl:     "h:3",
		listener.Admin:    "h:4",
	}
	require.Equal(t, a, AddressesOf(group.MemberData{
		Clients:   "h:1",
		Repl:      "h:3",
		Admin:     "h:4",
		Protocols: ProtocolsOf(a),
	}))
}
