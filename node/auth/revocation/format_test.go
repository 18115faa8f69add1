package revocation_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/auth/revocation"
)

func TestListFormat(t *testing.T) {
	const stored = `{"entries":[{"kind":"node","name":"a","serial":"b","revoked_at":"1970-01-01T00:00:01Z",` +
		`"expires":"1970-01-01T00:00:02Z","node_removed":true},{"kind":"user","name":"c","revoked_at":"1970-01-01T00:00:03Z"}],` +
		`"membership":{"cluster_id":"d","version":4,"forced_epoch":5,"nodes":["e"]}}`
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0).UTC() }
	list := revocation.List{
		Entries: []revocation.Entry{
			{Kind: revocation.Node, Name: "a", Serial: "b", RevokedAt: at(1), Expires: at(2), Removed: true},
			{Kind: revocation.User, Name: "c", RevokedAt: at(3)},
		},
		Membership: revocation.Membership{ClusterID: "d", Version: 4, ForcedEpoch: 5, Nodes: []string{"e"}},
	}
	encoded, err := list.Encode()
	require.NoError(t, err)
	require.Equal(t, stored, string(encoded))
	decoded, err := revocation.Decode([]byte(stored))
	require.NoError(t, err)
	require.Equal(t, list, decoded)
	require.Equal(t, "592f14f36116b580", list.Digest())
}
