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

// restoredLeap keeps the epochs of a restored cluster apart from those that the old one
// may have begun since: one number must not stand for two histories.
const restoredLeap = 1000

// restoringFile is in a data directory until it is restored whole. That is done in place:
// it may be a mount point or a link, or all that its owner can write to.
const restoringFile = "RESTORING"

// lostAndFound is in a file system that is new.
const lostAndFound = "lost+found"

// Restore makes cfg.Dir, which must not be there or be empty, the data directory of a node
// that begins a new cluster with what a backup holds. The cluster has one replica until
// members are added. Nodes of the old cluster are strangers to it.
// A backup that is not whole leaves the directory empty; Open refuses one in
// which Restore was interrupted. Errors: those of snapshot.ReadBackup, of Open, of ctx.
func Restore(ctx context.Context, cfg Config, node string, backup io.Reader) (Meta, error) {
	fsys, dir := cfg.withDefaults().FS, cfg.Dir
	list, _ := fsys.List(dir) // Open makes it, or says what is wrong with it
	if slices.ContainsFunc(list, func(e vfs.Info) bool { return e.Name != lostAndFound }) {
		return Meta{}, fmt.Errorf("%s is not empty", dir)
	}
	s, err := Open(cfg)
	if err != nil {
		return Meta{}, err
	}
	mark := filepath.Join(dir, restoringFile)
	if err := vfs.WriteFile(fsys, mark, nil); err != nil {
		return Meta{}, errors.Join(err, s.Close())
	}
	m, err := s.restore(ctx, node, backup)
	if err = errors.Join(err, s.Close()); err != nil {
		if left := vfs.RemoveBelow(fsys, dir, restoringFile, lostAndFound); left != nil {
			return m, errors.Join(err, left)
		}
	}
	return m, errors.Join(err, fsys.Remove(mark), fsys.SyncDir(dir))
}

// restoredPrefix begins the id of a cluster that Restore has created.
const restoredPrefix = "restored-"

// Restored reports whether the directory's cluster began with a backup.
func (m Meta) Restored() bool { return strings.HasPrefix(m.ClusterID, restoredPrefix) }

// AdoptCluster durably replaces the cluster id of a restored directory. It is for
// a cluster that has decided to continue from this directory's log.
func (s *Store) AdoptCluster(id string) error {
	return s.updateMeta(func(m *Meta) { m.ClusterID = id })
}

func halfRestored(fsys vfs.FS, dir string) error {
	_, err := fsys.Stat(filepath.Join(dir, restoringFile))
	switch {
	case err == nil:
		return fmt.Errorf("a restore to %s has not come to its end: empty the directory, and restore again", dir)
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return err
}

func (s *Store) restore(ctx context.Context, node string, backup io.Reader) (m Meta, err error) {
	var r *snapshot.Receiver
	var from snapshot.Manifest
	err = snapshot.ReadBackup(backup, func(m snapshot.Manifest) (snapshot.Taker, error) {
		from = m
		err := s.SetIdentity(m.ClusterID, node)
		if err == nil {
			r, err = s.Receive(m)
		}
		return r, err
	})
	if err == nil {
		err = r.Finish(ctx)
	}
	if r != nil {
		err = errors.Join(err, r.Close())
	}
	if err != nil {
		return m, err
	}
	if err := s.Install(); err != nil {
		return m, err
	}
	if err := s.updateMeta(func(m *Meta) { m.ClusterID = restoredPrefix + rand.Text() }); err != nil {
		return m, err
	}
	return s.Meta(), s.begin(ctx, from.Epoch+restoredLeap)
}

// begin ends the log with the beginning of an epoch whose only voter is this node: an
// election of more nodes needs this one. The log itself says that everything up to it is
// committed, by the batch behind it, which says the same again.
func (s *Store) begin(ctx context.Context, epoch record.Epoch) error {
	m := s.Meta()
	start := record.EpochStart{ClusterID: m.ClusterID, Leader: m.Node, Replicas: 1, Members: map[string]string{m.Node: m.Incarnation}}
	end := s.log.Positions().Append
	for range 2 {
		b := &record.Batch{}
		b.Add(record.TypeEpochStart, start.AppendTo)
		var err error
		if end, err = s.log.Append(epoch, end, b); err != nil {
			return err
		}
	}
	if err := s.log.WaitFlushed(ctx, end); err != nil {
		return err
	}
	return s.Seal(epoch)
}
