package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestIdentifyClientsUsesConnectionIDUnlessNameIsUnique(t *testing.T) {
	conns := []adminapi.Connection{
		{ID: 1, Address: "a", ClientID: "billing"},
		{ID: 2, Address: "b", Login: "app"},
		{ID: 3, Address: "c", Login: "app"},
		{ID: 4, Address: "d"},
	}
	list := []adminapi.Symptom{{Remote: "a"}, {Remote: "b"}, {Remote: "d"}, {Remote: "closed"}}
	identifyClients(list, conns)
	require.Equal(t, []adminapi.Symptom{{Remote: "a", Client: "billing"}, {Remote: "b", Client: "app", Connection: 2},
		{Remote: "d", Client: "d", Connection: 4}, {Remote: "closed", Client: "closed"}}, list)
}
