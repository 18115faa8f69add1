package devserver_test

import (
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/zkclient/devserver"
	"baton/zkclient/devserver/wire"
	"baton/zkclient/zktest"
)

// TestSyncPolicy counts the syncs of the data directory. Changes that must survive a power loss are
// synced. The data of ephemeral znodes is not.
func TestSyncPolicy(t *testing.T) {
	s := start(t, devserver.Config{DataDir: t.TempDir()})
	c := connect(t, s.Addr(), time.Minute)
	syncs := func(op wire.Op, fill func(*wire.Encoder)) int64 {
		t.Helper()
		before := figures(t, s)["cnt_fsynctime"]
		c.must(op, fill)
		return figures(t, s)["cnt_fsynctime"] - before
	}
	require.EqualValues(t, 1, syncs(wire.OpCreate, create("/eph", nil, wire.ModeEphemeral)), "its session relies on it")
	require.EqualValues(t, 0, syncs(wire.OpSetData, setData("/eph", []byte("suspect"))))
	require.EqualValues(t, 1, syncs(wire.OpCreate, create("/kept", nil, 0)))
	require.EqualValues(t, 1, syncs(wire.OpSetData, setData("/kept", []byte("elected"))))
	require.EqualValues(t, 1, syncs(wire.OpDelete, versioned("/eph", -1)))
	require.EqualValues(t, 0, syncs(wire.OpExists, path("/kept", false)))
}

// TestPowerLoss starts a server from a copy of the data directory at its last sync, which simulates
// the worst power loss.
func TestPowerLoss(t *testing.T) {
	dir, disk := t.TempDir(), t.TempDir()
	s := start(t, devserver.Config{DataDir: dir})
	c := connect(t, s.Addr(), time.Minute)
	c.must(wire.OpCreate, create("/member", []byte("joined"), wire.ModeEphemeral))
	syncs := figures(t, s)["cnt_fsynctime"]
	require.NoError(t, os.CopyFS(disk, os.DirFS(dir)))
	c.must(wire.OpSetData, setData("/member", []byte("sealed")))
	later := connect(t, s.Addr(), time.Minute)
	require.Equal(t, syncs, figures(t, s)["cnt_fsynctime"], "nothing after the copy was synced, so it may be lost")
	require.NoError(t, s.Close())

	s = start(t, devserver.Config{DataDir: disk})
	session := c.session
	c = reattach(t, s.Addr(), c)
	require.Equal(t, session, c.session)
	_, body := c.must(wire.OpGetData, path("/member", false))
	require.Equal(t, "joined", string(body.Buffer()), "the session is there, and so is its node")
	require.Equal(t, c.session, zktest.DecodeStat(body).EphemeralOwner)
	require.Equal(t, wire.BadVersion, c.code(wire.OpSetData, func(e *wire.Encoder) {
		e.String("/member")
		e.Buffer([]byte("elected"))
		e.Int32(1) // of what it wrote last
	}), "the owner is told that its newest data is gone")
	stranger := dial(t, s.Addr())
	require.NoError(t, stranger.attach(wire.ConnectRequest{
		TimeoutMillis: 1000,
		SessionID:     later.session,
		Password:      later.password,
	}))
	require.Zero(t, stranger.session, "a session that had created nothing has expired")
}

// TestDataDirDoesNotGrow writes one node again and again.
func TestDataDirDoesNotGrow(t *testing.T) {
	const writes, limit = 200, 12 << 20
	dir := t.TempDir()
	s := start(t, devserver.Config{DataDir: dir})
	c := connect(t, s.Addr(), time.Minute)
	c.must(wire.OpCreate, create("/a", nil, wire.ModeEphemeral)) // whose data is not synced, to save time
	data := make([]byte, 256<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // it cannot be compressed
	most := int64(0)
	for range writes {
		c.must(wire.OpSetData, setData("/a", data))
		most = max(most, size(t, dir))
	}
	require.Less(t, most, int64(limit), "%d bytes were written", writes*len(data))
	require.NoError(t, s.Close())
	s = start(t, devserver.Config{DataDir: dir})
	c = reattach(t, s.Addr(), c)
	_, body := c.must(wire.OpGetData, path("/a", false))
	require.Equal(t, data, body.Buffer())
	require.EqualValues(t, writes, zktest.DecodeStat(body).Version)
}

func size(t *testing.T, dir string) (total int64) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return nil // replaced meanwhile
		}
		total += info.Size()
		return nil
	}))
	return total
}
