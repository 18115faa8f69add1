package recoverylog

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
	"baton/zkclient/group"
)

type fakeGroup struct {
	snap group.Snapshot
	data []byte
}

func (g *fakeGroup) Snapshot() group.Snapshot { return g.snap }

func (g *fakeGroup) ReadRecoveries(context.Context) ([]byte, group.ZnodeVersion, error) {
	return g.data, group.ZnodeVersion{}, nil
}

func (g *fakeGroup) WriteRecoveries(_ context.Context, data []byte, _ group.ZnodeVersion) error {
	g.data = data
	return nil
}

// setMembers makes the nodes the members, and gives each one a session.
func (g *fakeGroup) setMembers(ids ...string) {
	g.snap = group.Snapshot{Connected: true, Cluster: &group.ClusterData{ClusterID: "c", Members: map[string]group.Registration{}}}
	for _, id := range ids {
		g.snap.Cluster.Members[id] = group.Registration{}
		g.snap.Members = append(g.snap.Members, group.Member{Data: group.MemberData{Node: id, Admin: peer(id).Admin}})
	}
}

func peer(id string) adminapi.Peer { return adminapi.Peer{Node: id, Admin: id + ":1"} }

// openLog opens, synchronizes and saves the log of a node.
func openLog(t *testing.T, id string, disk vfs.FS, g *fakeGroup) *Log {
	l := Open(Config{
		Node:      id,
		FS:        disk,
		Dir:       "/",
		Group:     g,
		Timeout:   time.Second,
		ClusterID: func() string { return "c" },
		Logger:    slog.New(slog.DiscardHandler),
	})
	store(t, l)
	return l
}

func store(t *testing.T, l *Log) {
	require.NoError(t, l.sync(t.Context()))
	require.NoError(t, l.save())
}

func TestHistorySurvivesTheLossOfTheFileOrTheZnode(t *testing.T) {
	g := &fakeGroup{}
	disk := vfstest.NewMem()
	g.setMembers("n1", "n2", "n3")
	openLog(t, "n1", disk, g)
	g.snap.Members = nil
	l := openLog(t, "n1", disk, g)
	require.Equal(t, []adminapi.Peer{peer("n2"), peer("n3")}, l.Observe(g.snap))
	require.Empty(t, g.data, "a cluster without a recovery needs no znode")

	// The member sees the cluster znode before the record arrives, or without one.
	g.setMembers("n1")
	g.snap.Cluster.Forced = group.Forced{Epoch: 7, End: group.LogEnd{Epoch: 1, Position: 2}, Lost: []string{"n2", "n3"}}
	store(t, l)
	r := adminapi.ForcedRecovery{Epoch: 7, End: adminapi.LogEnd{Epoch: 1, Position: 2}, Lost: []string{"n2", "n3"}}
	require.Equal(t, []adminapi.ForcedRecovery{r}, l.Recoveries())
	r.At = time.Unix(1e9, 0).UTC()
	moved := adminapi.Peer{Node: "n3", Admin: "elsewhere:1"}
	l.Add(r, []adminapi.Peer{moved, peer("n1")})
	store(t, l)

	g.setMembers("n1", "n4")
	g.data = []byte("malformed")
	for _, l := range []*Log{openLog(t, "n1", disk, g), openLog(t, "n4", vfstest.NewMem(), g)} {
		require.Equal(t, []adminapi.ForcedRecovery{r}, l.Recoveries())
		require.ElementsMatch(t, []adminapi.Peer{peer("n2"), peer("n3"), moved}, l.RemovedNodes())
	}

	returned := openLog(t, "n2", vfstest.NewMem(), g)
	returned.Add(adminapi.ForcedRecovery{Epoch: 5, Lost: []string{"n1"}}, nil)
	store(t, returned)
	require.Equal(t, []adminapi.ForcedRecovery{r}, returned.Recoveries(), "a second cluster adds nothing to the history")
}

func TestOnlyASilentAddressExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &fakeGroup{}
		g.setMembers("n1")
		l := openLog(t, "n1", vfstest.NewMem(), g)
		l.Add(adminapi.ForcedRecovery{Epoch: 7, Lost: []string{"n2", "n3"}}, []adminapi.Peer{peer("n2"), peer("n3")})
		synctest.Sleep(30*24*time.Hour - time.Minute)
		require.Len(t, l.RemovedNodes(), 2)
		l.MarkResponding(peer("n3"))
		store(t, l)
		synctest.Sleep(time.Hour)
		require.Equal(t, []adminapi.Peer{peer("n3")}, openLog(t, "n1", vfstest.NewMem(), g).RemovedNodes())
	})
}

func TestFormat(t *testing.T) {
	const text = `{"cluster_id":"a","recoveries":[{"epoch":1,"at":"2001-01-01T00:00:00Z","source":"b","end":{"epoch":2,"position":3},` +
		`"lost":["c"],"loss":"known","loss_since":"2002-01-01T00:00:00Z"}],` +
		`"removed":[{"node":"d","admin":"e","until":"2003-01-01T00:00:00Z"}],"peers":[{"node":"f","admin":"g"}]}`
	year := func(y int) time.Time { return time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC) }
	want := localCopy{Peers: []adminapi.Peer{{Node: "f", Admin: "g"}}}
	want.ClusterID = "a"
	want.Removed = []removedNode{{Peer: adminapi.Peer{Node: "d", Admin: "e"}, Until: year(2003)}}
	want.Recoveries = []adminapi.ForcedRecovery{{
		Epoch:     1,
		At:        year(2001),
		Source:    "b",
		End:       adminapi.LogEnd{Epoch: 2, Position: 3},
		Lost:      []string{"c"},
		Loss:      adminapi.LossKnown,
		LossSince: year(2002),
	}}
	data, err := encode(want)
	require.NoError(t, err)
	require.Equal(t, record.AppendChecksum([]byte(text)), data)
	data[20] ^= 1
	got, err := decode(data)
	require.NoError(t, err)
	require.Equal(t, want, got)
	_, err = decode(data[:2])
	require.Error(t, err)
}
