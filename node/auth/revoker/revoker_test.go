package revoker

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/admin/events"
	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/auth/revocation"
	"baton/store/vfs"
)

func TestDamageDoesNotAlterTheRevocationFile(t *testing.T) {
	cfg := Config{Keys: new(certs.Keys), FS: vfs.OS{}, Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	saved := New(cfg)
	peers := map[string]string{"n2": "10.0.0.2:61611"}
	saved.peers.Store(&peers)
	require.NoError(t, saved.save())
	intact, err := os.ReadFile(saved.filePath())
	require.NoError(t, err)
	for mask, want := range map[byte]map[string]string{1: peers, 3: nil} {
		damaged := bytes.Clone(intact)
		damaged[bytes.Index(damaged, []byte("61611"))] ^= mask
		require.NoError(t, os.WriteFile(saved.filePath(), damaged, 0o600))
		loaded := New(cfg)
		require.Equal(t, want, *loaded.peers.Load(), "mask %d", mask)
	}
}

func TestRevocationClosesTheConnectionToTheLeader(t *testing.T) {
	var calls []string
	v := New(Config{
		Events:        events.New("n1", 8, nil),
		CloseRejected: func() { calls = append(calls, "close") },
		OnChange:      func() { calls = append(calls, "publish") },
	})
	conn, _ := net.Pipe()
	leader := revocation.Certificate{Kind: revocation.Node, Name: "n2"}
	require.NoError(t, v.CheckLeader(conn, leader))

	v.apply(revocation.List{Entries: []revocation.Entry{{Kind: revocation.Node, Name: "n2", RevokedAt: time.Now()}}})
	require.Error(t, v.CheckPeer(leader))
	require.ErrorIs(t, conn.SetDeadline(time.Time{}), io.ErrClosedPipe)
	require.Equal(t, []string{"close", "publish"}, calls, "the digest confirms the revocation, so it comes last")
}

func revokeNode(name string) []revocation.Entry {
	return []revocation.Entry{{Kind: revocation.Node, Name: name, RevokedAt: time.Now()}}
}

func TestOnlyTheLeadersRevocationClosesTheConnectionToIt(t *testing.T) {
	for name, apply := range map[string]func(*Revoker, []revocation.Entry){
		"own list": func(v *Revoker, entries []revocation.Entry) { v.apply(revocation.List{Entries: entries}) },
		"peer's list": func(v *Revoker, entries []revocation.Entry) {
			v.applyPeerLists(map[string][]revocation.Entry{"n4": entries})
		},
	} {
		t.Run(name, func(t *testing.T) {
			checks := 0
			v := New(Config{Events: events.New("n1", 8, nil), CloseRejected: func() { checks++ }, OnChange: func() {}})
			apply(v, revokeNode("n5")) // no leader is connected yet
			conn, _ := net.Pipe()
			require.NoError(t, v.CheckLeader(conn, revocation.Certificate{Kind: revocation.Node, Name: "n2"}))
			other := revokeNode("n3")
			apply(v, other)
			apply(v, other)
			require.Equal(t, 2, checks)
			require.NoError(t, conn.SetDeadline(time.Time{}))
			apply(v, revokeNode("n2"))
			require.ErrorIs(t, conn.SetDeadline(time.Time{}), io.ErrClosedPipe)
		})
	}
}

func TestClientPortsRejectRemovedUsersAndFormerMembers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.yaml")
	const file = `{users: [{name: ann, role: view}, {name: n2, role: view}], removed: {n2: "2026-01-31T12:00:00Z"}}`
	require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
	users, err := auth.Open(path, nil)
	require.NoError(t, err)
	for _, users := range []*auth.Authenticator{users, nil} {
		v := New(Config{Node: "n1", Users: users, Events: events.New("n1", 8, nil), CloseRejected: func() {}, OnChange: func() {}})
		require.NoError(t, v.CheckClient(revocation.Certificate{Kind: revocation.Node, Name: "n3"}), "the members are not known yet")
		v.apply(revocation.List{
			Entries:    revokeNode("n4"),
			Membership: revocation.Membership{ClusterID: "c", Nodes: []string{"n2", "n4"}},
		})
		for c, accepted := range map[revocation.Certificate]bool{
			{Kind: revocation.Node, Name: "n1"}:  true,
			{Kind: revocation.Node, Name: "n2"}:  true,
			{Kind: revocation.Node, Name: "n3"}:  false,
			{Kind: revocation.Node, Name: "n4"}:  false,
			{Kind: revocation.User, Name: "ann"}: true,
			{Kind: revocation.User, Name: "n2"}:  users == nil,
		} {
			require.Equal(t, accepted, v.CheckClient(c) == nil, "%+v", c)
		}
	}
}

func TestCertificateIssuedAfterARevocationIsAccepted(t *testing.T) {
	authority := certstest.Authority(t, "prod", time.Now())
	v := New(Config{Events: events.New("n1", 8, nil), CloseRejected: func() {}, OnChange: func() {}})
	revokedAt := time.Now().Add(-time.Millisecond)
	v.apply(revocation.List{Entries: []revocation.Entry{{Kind: revocation.User, Name: "ann", RevokedAt: revokedAt}}})
	require.NoError(t, v.CheckClient(certstest.Keys(t, authority, certs.User, "ann").Describe()))
}
