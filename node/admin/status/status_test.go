package status

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/internal/applier"
	"baton/node/internal/readiness"
	"baton/node/protocol/connector"
	"baton/repl"
	"baton/store"
	"baton/zkclient"
	"baton/zkclient/group"
)

// idleRoles is a node without a role and without ZooKeeper.
type idleRoles struct{}

func (idleRoles) Role() Role {
	return Role{Role: adminapi.RoleElecting, Reason: "waiting", Totals: Totals{Commits: 3}}
}
func (idleRoles) Leads() bool              { return false }
func (idleRoles) Follower() *repl.Follower { return nil }
func (idleRoles) State() zkclient.State    { return zkclient.State{} }
func (idleRoles) Service() (*broker.Broker, *connector.Server, error) {
	return nil, nil, errors.New("no broker")
}

func zero[T any]() (v T) { return v }

func TestStatusCombinesTheRoleAndTheParts(t *testing.T) {
	s, err := store.Open(store.Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer s.Close()
	c := New(Config{
		Node:      "n1",
		Store:     s,
		Applier:   applier.New(s, nil),
		ZooKeeper: idleRoles{},
		Roles:     idleRoles{},
		Snapshot:  zero[group.Snapshot],
		Parts: Parts{
			Security:    zero[adminapi.Security],
			ZKAuth:      zero[*adminapi.ZooKeeperAuth],
			Storage:     zero[adminapi.Storage],
			Halt:        zero[*adminapi.Halt],
			ClosedPort:  zero[string],
			Settings:    zero[string],
			StoreLimit:  zero[int64],
			ConfigFile:  zero[*adminapi.ConfigFile],
			Stopping:    zero[bool],
			Probes:      zero[map[string]readiness.Probes],
			ClusterSize: func() int { return 5 },

			Recoveries:    zero[[]adminapi.ForcedRecovery],
			SecondCluster: zero[*adminapi.SecondCluster],
			AbsentPeers:   func(group.Snapshot) []adminapi.Peer { return nil },

			ZKEnsemble:  zero[[]adminapi.ZooKeeperServer],
			Service:     func() (adminapi.ServicePeriod, int) { return adminapi.ServicePeriod{}, 0 },
			Faults:      func() (crashes, linkBreaks []adminapi.Fault) { return nil, nil },
			Users:       func() *adminapi.Users { return &adminapi.Users{Count: 2, Digest: "d"} },
			DiskProblem: func() (adminapi.DiskFault, string) { return adminapi.DiskFull, "full" },
		},
	})
	got := c.Status()
	require.Equal(t, "full", got.Reason, "a disk problem takes precedence")
	require.Equal(t, "&users=2+users+with+digest+d", got.Settings)
	require.Equal(t, 3, got.Quorum.Size)
	require.EqualValues(t, 3, got.Counters.Commits)
	require.False(t, got.Ready)
	require.Empty(t, c.Queues())
}
