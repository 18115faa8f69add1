package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"baton/store/record"
	"baton/store/snapshot"
	"baton/store/vfs"
)

// restoredEpochGap is added to the epoch of a restored cluster. It skips the epochs that the
// original cluster may have used after the backup, because two different logs must never share an
// epoch.
const restoredEpochGap = 1000

// restoringFile marks a data directory as partly restored. Restore works in place, because the
// directory may be a mount point, a symbolic link or the only writable location.
const restoringFile = "RESTORING"

// lostAndFound exists in a newly created file system, so Restore ignores it.
const lostAndFound = "lost+found"

// File is a file that [Restore] adds to the data directory.
type File struct {
	Name string // base name; must not be the name of one of the store's own files
	Data []byte
}

// Restore fills cfg.Dir from a backup. The directory must be missing or empty. It becomes the data
// directory of a new cluster with one member and a new cluster ID, which nodes of the original
// cluster cannot join. The directory cannot be opened until it also has the extra files.
//
// An invalid backup leaves the directory empty. Open refuses a directory in which Restore was
// interrupted. Errors come from [snapshot.ReadBackup], [Open] and ctx.
func Restore(ctx context.Context, cfg Config, node string, backup io.Reader, extra ...File) (Meta, error) {
	fsys := cfg.withDefaults().FS
	dir := cfg.Dir
	entries, _ := fsys.List(dir) // Open creates the directory or reports the error
	if slices.ContainsFunc(entries, func(e vfs.Info) bool { return e.Name != lostAndFound }) {
		return Meta{}, fmt.Errorf("%s is not empty; restore into a new or empty directory", dir)
	}
	s, err := Open(cfg)
	if err != nil {
		return Meta{}, err
	}
	marker := filepath.Join(dir, restoringFile)
	if err := vfs.WriteFile(fsys, marker, nil); err != nil {
		return Meta{}, errors.Join(err, s.Close())
	}
	m, err := s.restoreBackup(ctx, node, backup)
	for _, f := range extra {
		if err == nil {
			err = vfs.WriteFile(fsys, filepath.Join(dir, f.Name), f.Data)
		}
	}
	err = errors.Join(err, s.Close())
	if err != nil {
		// If the cleanup fails, the marker stays, so that Open refuses the directory.
		if removeErr := vfs.RemoveBelow(fsys, dir, restoringFile, lostAndFound); removeErr != nil {
			return m, errors.Join(err, removeErr)
		}
	}

	// The directory now has either the whole backup or no data.
	removeErr := fsys.Remove(marker)
	syncErr := fsys.SyncDir(dir)
	return m, errors.Join(err, removeErr, syncErr)
}

// restoredPrefix is the prefix of cluster IDs that Restore generates.
const restoredPrefix = "restored-"

// Restored reports whether the directory's cluster was created from a backup.
func (m Meta) Restored() bool { return strings.HasPrefix(m.ClusterID, restoredPrefix) }

// AdoptCluster durably replaces the cluster ID of a restored directory. Call it when
// an existing cluster has decided to continue from this directory's log.
func (s *Store) AdoptCluster(id string) error {
	return s.updateMeta(func(m *Meta) { m.ClusterID = id })
}

// checkRestoreComplete returns an error if an interrupted Restore has left its marker in the directory.
func checkRestoreComplete(fsys vfs.FS, dir string) error {
	_, err := fsys.Stat(filepath.Join(dir, restoringFile))
	switch {
	case err == nil:
		return fmt.Errorf("%s contains an incomplete restore; empty the directory and restore the backup again", dir)
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return err
}

// restoreBackup installs a backup as the log, assigns a new cluster ID and starts a new epoch.
func (s *Store) restoreBackup(ctx context.Context, node string, backup io.Reader) (Meta, error) {
	manifest, err := s.receiveBackup(ctx, node, backup)
	if err != nil {
		return Meta{}, err
	}
	if err := s.Install(); err != nil {
		return Meta{}, err
	}
	if err := s.updateMeta(func(m *Meta) { m.ClusterID = restoredPrefix + rand.Text() }); err != nil {
		return Meta{}, err
	}
	return s.Meta(), s.appendRestoredEpoch(ctx, manifest.Epoch+restoredEpochGap)
}

// receiveBackup receives a backup as a snapshot that is ready for Install, and returns its manifest. The
// store takes the backup's cluster ID, because Receive accepts only a snapshot of the store's own cluster.
func (s *Store) receiveBackup(ctx context.Context, node string, backup io.Reader) (snapshot.Manifest, error) {
	var receiver *snapshot.Receiver
	var manifest snapshot.Manifest
	err := snapshot.ReadBackup(backup, func(m snapshot.Manifest) (snapshot.ChunkWriter, error) {
		manifest = m
		err := s.SetIdentity(m.ClusterID, node)
		if err == nil {
			receiver, err = s.Receive(m)
		}
		return receiver, err
	})
	if err == nil {
		err = receiver.Finish(ctx)
	}
	if receiver != nil {
		err = errors.Join(err, receiver.Close())
	}
	return manifest, err
}

// appendRestoredEpoch starts an epoch in which this node is the only voter, so that every election
// must include it. It appends the epoch-start record twice, because a batch is marked as committed
// only by the header of a later batch.
func (s *Store) appendRestoredEpoch(ctx context.Context, epoch record.Epoch) error {
	m := s.Meta()
	start := record.EpochStart{
		ClusterID: m.ClusterID,
		Leader:    m.Node,
		Replicas:  1,
		Members:   map[string]string{m.Node: m.Incarnation},
	}
	end := s.log.Positions().Append
	for range 2 {
		b := &record.Batch{}
		b.Add(record.TypeEpochStart, start.AppendTo)
		var err error
		commit := end // all earlier batches are committed
		end, err = s.log.Append(epoch, commit, b)
		if err != nil {
			return err
		}
	}
	if err := s.log.WaitFlushed(ctx, end); err != nil {
		return err
	}
	return s.Seal(epoch)
}
