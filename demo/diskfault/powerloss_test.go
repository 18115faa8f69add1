package diskfault

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

// After a random sequence of writes, truncations, syncs and renames, a power loss leaves the contents
// of the last sync, shortened by any later truncation.
func TestPowerOffRevertsUnsyncedWrites(t *testing.T) {
	seed := batontest.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	for range 300 {
		inner := vfstest.NewMem()
		f, err := inner.Create("/old")
		require.NoError(t, err)
		vfstest.Write(t, f, 0, "old content, there before the drill began")
		require.NoError(t, f.Close())
		l := NewPowerLossFS(inner)
		name := "/old"
		data := []byte(vfstest.Content(t, inner, "/old"))
		durable := []byte(vfstest.Content(t, inner, "/old"))
		for range 1 + r.IntN(40) {
			f, err := l.Open(name)
			require.NoError(t, err)
			switch r.IntN(8) {
			case 0:
				require.NoError(t, f.Sync())
				durable = append([]byte(nil), data...)
			case 1:
				size := r.IntN(20_000)
				require.NoError(t, f.Truncate(int64(size)))
				durable = durable[:min(size, len(durable))]
				data = append(data[:min(size, len(data))], make([]byte, max(0, size-len(data)))...)
			case 2:
				next := "/" + strconv.Itoa(r.IntN(5))
				require.NoError(t, l.Rename(name, next))
				name = next
			default:
				off := r.IntN(15_000)
				p := make([]byte, 1+r.IntN(6000))
				for i := range p {
					p[i] = byte('a' + r.IntN(26))
				}
				vfstest.Write(t, f, int64(off), string(p))
				data = append(data, make([]byte, max(0, off+len(p)-len(data)))...)
				copy(data[off:], p)
			}
			require.NoError(t, f.Close())
			require.True(t, string(data) == vfstest.Content(t, l, name), "reads see what was written")
		}
		require.NoError(t, l.PowerOff())
		require.True(t, string(durable) == vfstest.Content(t, inner, name), "%d bytes, want %d",
			len(vfstest.Content(t, inner, name)), len(durable))
	}
}

// A power loss does not undo a removal, a rename or a truncating create.
func TestPowerOffKeepsRenamesAndRemovals(t *testing.T) {
	inner := vfstest.NewMem()
	l := NewPowerLossFS(inner)
	put := func(name, s string, sync bool) {
		f, err := l.Create(name)
		require.NoError(t, err)
		vfstest.Write(t, f, 0, s)
		if sync {
			require.NoError(t, f.Sync())
		}
		require.NoError(t, f.Close())
	}
	put("/gone", "x", false)
	require.NoError(t, l.Remove("/gone"))
	put("/target", "was synced", true)
	put("/source", "was not", false)
	require.NoError(t, l.Rename("/source", "/target"))
	put("/again", "long and synced", true)
	put("/again", "no", false)
	require.NoError(t, l.PowerOff())
	require.Empty(t, vfstest.Content(t, inner, "/target"))
	require.Empty(t, vfstest.Content(t, inner, "/again"))
	_, err := inner.Stat("/gone")
	require.ErrorIs(t, err, os.ErrNotExist)
}

// A write during a sync belongs to the next sync. A sync that fails or is interrupted by the power
// loss makes nothing durable.
func TestPowerOffDuringASync(t *testing.T) {
	errDisk := errors.New("broken")
	for _, c := range []struct {
		name  string
		ends  bool
		fails error
		want  string
	}{
		{"power fails before the sync completes", false, nil, "first "},
		{"power fails after the sync completes", true, nil, "first second"},
		{"power fails after a sync error", true, errDisk, "first "},
	} {
		t.Run(c.name, func(t *testing.T) {
			inner := vfstest.NewMem()
			held := false
			entered := make(chan struct{})
			release := make(chan struct{})
			l := NewPowerLossFS(vfs.NewHook(inner, func(op vfs.Op) error {
				if op.Kind != vfs.OpSync || !held {
					return nil
				}
				close(entered)
				<-release
				return c.fails
			}))
			f, err := l.Create("/x")
			require.NoError(t, err)
			vfstest.Write(t, f, 0, "first ")
			require.NoError(t, f.Sync())
			vfstest.Write(t, f, 6, "second")
			held = true
			synced := make(chan error, 1)
			go func() { synced <- f.Sync() }()
			<-entered
			vfstest.Write(t, f, 0, "FIRST SECOND THIRD")
			if c.ends {
				close(release)
				require.ErrorIs(t, <-synced, c.fails)
			}
			require.NoError(t, l.PowerOff())
			require.Equal(t, c.want, vfstest.Content(t, inner, "/x"))
			if !c.ends {
				close(release)
				select {
				case <-synced:
					t.Fatal("a sync returned when the power was off")
				default: // the sync blocks forever
				}
			}
		})
	}
}

// PowerOff also works on real files, and a new PowerLossFS treats existing contents as synced.
func TestPowerOffOnRealFiles(t *testing.T) {
	name := filepath.Join(t.TempDir(), "x")
	l := NewPowerLossFS(vfs.OS{})
	f, err := l.Create(name)
	require.NoError(t, err)
	vfstest.Write(t, f, 0, "kept")
	require.NoError(t, f.Sync())
	vfstest.Write(t, f, 2, "lost and longer")
	require.NoError(t, l.PowerOff())
	require.Equal(t, "kept", vfstest.Content(t, vfs.OS{}, name))
	again := NewPowerLossFS(vfs.OS{})
	require.Equal(t, "kept", vfstest.Content(t, again, name))
	require.NoError(t, again.PowerOff())
	require.Equal(t, "kept", vfstest.Content(t, vfs.OS{}, name))
}

func TestPowerLossFSContract(t *testing.T) {
	vfstest.CheckContract(t, NewPowerLossFS(vfstest.NewMem()))
}
