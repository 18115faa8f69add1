package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestIdentifyClientsUsesConnectionIDUnlessNameIsUnique(t *testing.T) {
	conns := []adminapi.Connection{
		{ID: 1, Remote: "a", ClientID: "billing"},
		{ID: 2, Remote: "b", Login: "app"},
		{ID: 3, Remote: "c", Login: "app"},
		{ID: 4, Remote: "d"},
	}
	list := []adminapi.Symptom{{Remote: "a"}, {Remote: "b"}, {Remote: "d"}, {Remote: "closed"}}
	identifyClients(list, conns)
	require.Equal(t, []adminapi.Symptom{{Remote: "a", Client: "billing"}, {Remote: "b", Client: "app", Connection: 2},
		{Remote: "d", Client: "d", Connection: 4}, {Remote: "closed", Client: "closed"}}, list)
}
