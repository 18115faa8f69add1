package store_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store"
	"baton/store/snapshot"
	"baton/store/vfs/vfstest"
)

func verifyBackup(b []byte) error {
	return snapshot.ReadBackup(bytes.NewReader(b), func(m snapshot.Manifest) (snapshot.ChunkWriter, error) {
		return snapshot.NewVerifier(m), nil
	})
}

// trimmedStore returns a store whose log has been trimmed.
func trimmedStore(t *testing.T) *store.Store { return trimmedStoreOn(t, vfstest.NewMem()) }

func trimmedStoreOn(t *testing.T, disk *vfstest.Mem) *store.Store {
	k := newRetentionDriver(t, batontest.Seed(t), 1)
	cfg := crashConfig(disk)
	cfg.Dir = "/trimmed"
	s := openStore(t, cfg)
	require.NoError(t, s.SetIdentity("c1", "n1"))
	require.NoError(t, k.runSteps(s, 600))
	end := s.Log().Positions().Append
	require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
	require.NoError(t, s.Apply(end, nil))
	require.NotZero(t, s.Log().Positions().Start)
	return s
}

// Restore creates a single-node cluster with all messages and a new cluster ID.
func TestRestore(t *testing.T) {
	for name, from := range map[string]*store.Store{"untrimmed log": senderStore(t), "trimmed log": trimmedStore(t)} {
		t.Run(name, func(t *testing.T) {
			var backup bytes.Buffer
			n, err := makeSnapshot(t, from).WriteTo(&backup)
			require.NoError(t, err)
			require.Equal(t, int64(backup.Len()), n)
			require.NoError(t, verifyBackup(backup.Bytes()))

			cfg := store.Config{Dir: "/new", FS: vfstest.NewMem(), SegmentSize: segmentSize}
			m, err := store.Restore(t.Context(), cfg, "m1", bytes.NewReader(backup.Bytes()))
			require.NoError(t, err)
			_, err = store.Restore(t.Context(), cfg, "m1", bytes.NewReader(backup.Bytes()))
			require.ErrorContains(t, err, "/new is not empty")
			cfg.FS = cfg.FS.(*vfstest.Mem).Drop()
			s := openStore(t, cfg)
			require.Equal(t, m.ClusterID, s.Meta().ClusterID)
			require.NotEqual(t, "c1", m.ClusterID)
			require.Equal(t, "m1", s.Meta().Node)
			e, epoch, ok := s.LastEpochStart()
			require.True(t, ok)
			require.Equal(t, s.Meta().Sealed, epoch)
			require.Greater(t, epoch, from.Log().Positions().Epoch+100)
			require.Equal(t, map[string]string{"m1": s.Meta().Incarnation}, e.Members)
			require.NoError(t, from.Apply(from.Log().Positions().Append, nil))
			require.Equal(t, listMessages(t, from), listMessages(t, s))
		})
	}
}

// listMessages describes the queues and messages in a store's index.
func listMessages(t *testing.T, s *store.Store) (lines []string) {
	for line := range strings.Lines(dump(t, s)) {
		if !strings.Contains(line, "epoch") && !strings.Contains(line, "applied") {
			lines = append(lines, line)
		}
	}
	require.NotEmpty(t, lines)
	return lines
}

func TestRestoreRejectsCorruptBackup(t *testing.T) {
	var backup bytes.Buffer
	_, err := makeSnapshot(t, trimmedStore(t)).WriteTo(&backup)
	require.NoError(t, err)
	whole := backup.Bytes()
	for n := 0; n < len(whole); n += 97 * batontest.Stride(7) {
		require.Error(t, verifyBackup(whole[:n]), "cut at %d", n)
		bad := bytes.Clone(whole)
		bad[n] ^= 4
		require.Error(t, verifyBackup(bad), "byte %d", n)
	}
	require.ErrorContains(t, verifyBackup(append(bytes.Clone(whole), 0)), "after the end of the backup")
	require.ErrorIs(t, verifyBackup([]byte("PK\x03\x04 something else altogether")), snapshot.ErrNoBackup)
}

// Restore writes into the named directory itself, even after a failed attempt.
func TestRestoreToAVolume(t *testing.T) {
	var backup bytes.Buffer
	_, err := makeSnapshot(t, trimmedStore(t)).WriteTo(&backup)
	require.NoError(t, err)
	volume := t.TempDir()
	link := filepath.Join(t.TempDir(), "data")
	require.NoError(t, os.Mkdir(filepath.Join(volume, "lost+found"), 0o700))
	require.NoError(t, os.Symlink(volume, link))
	cfg := store.Config{Dir: link + "/", SegmentSize: segmentSize}
	_, err = store.Restore(t.Context(), cfg, "m1", bytes.NewReader(backup.Bytes()[:backup.Len()-1]))
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	m, err := store.Restore(t.Context(), cfg, "m1", &backup)
	require.NoError(t, err)
	cfg.Dir = volume
	require.Equal(t, m.ClusterID, openStore(t, cfg).Meta().ClusterID)
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// Open must refuse a partly restored directory instead of starting an empty cluster.
func TestInterruptedRestore(t *testing.T) {
	disk := vfstest.NewMem()
	cfg := store.Config{Dir: "/new", FS: disk, SegmentSize: segmentSize}
	after := cfg
	_, err := store.Restore(t.Context(), cfg, "m1", readerFunc(func([]byte) (int, error) {
		after.FS = disk.Drop()
		return 0, io.EOF
	}))
	require.Error(t, err)
	_, err = store.Open(after)
	require.ErrorContains(t, err, "restore the backup again")
}
