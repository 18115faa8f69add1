package snapshot

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"baton/store/index"
	"baton/store/vfs"
)

// Commit durably marks a fully received log for installation by [Resume]. After an error, the mark
// may or may not be durable. Do not append to the old log after calling Commit.
func Commit(fsys vfs.FS, dir string) error {
	if err := fsys.Rename(filepath.Join(dir, IncomingDir), filepath.Join(dir, installDir)); err != nil {
		return fmt.Errorf("commit the received snapshot: %w", err)
	}
	if err := fsys.SyncDir(dir); err != nil {
		return fmt.Errorf("commit the received snapshot: %w", err)
	}
	return nil
}

// Resume completes a committed installation, if there is one, and removes leftover files. It
// reports whether the log was replaced. The caller must hold the directory lock, and must not have
// the log or index open.
func Resume(fsys vfs.FS, dir string) (installed bool, err error) {
	path := func(name string) string { return filepath.Join(dir, name) }
	committed, err := pathExists(fsys, path(installDir))
	if err != nil {
		return false, err
	}
	if committed {
		// Sync the rename first. A killed process may have left it unsynced.
		if err := fsys.SyncDir(dir); err != nil {
			return false, err
		}
		if err := swapLogs(fsys, path); err != nil {
			return false, fmt.Errorf("replace the log with the snapshot: %w", err)
		}
		if err := fsys.SyncDir(dir); err != nil {
			return false, fmt.Errorf("replace the log with the snapshot: %w", err)
		}
	}
	// Remove the old log only after the new log is durably in place.
	if err := removeAll(fsys, path(replacedDir)); err != nil {
		return committed, fmt.Errorf("remove the replaced log: %w", err)
	}
	return committed, nil
}

// swapLogs wipes the index and moves the received log into place. It can be repeated after a crash
// at any step. The function path joins a name to the data directory.
func swapLogs(fsys vfs.FS, path func(string) string) error {
	if err := index.Wipe(fsys, path(indexDir)); err != nil {
		return err
	}
	hasOldLog, err := pathExists(fsys, path(logDir))
	if err != nil {
		return err
	}
	if hasOldLog {
		// Remove the leftovers of an earlier replacement, which would block the rename.
		if err := removeAll(fsys, path(replacedDir)); err != nil {
			return err
		}
		if err := fsys.Rename(path(logDir), path(replacedDir)); err != nil {
			return err
		}
		if err := fsys.SyncDir(filepath.Dir(path(logDir))); err != nil {
			return err
		}
	}
	return fsys.Rename(path(installDir), path(logDir))
}

// RemoveLog removes the log, the index and any partly received snapshot from a data directory. The
// log disappears atomically, and Resume removes any leftovers after a crash. The log and index must
// be closed.
func RemoveLog(fsys vfs.FS, dir string) error {
	path := func(name string) string { return filepath.Join(dir, name) }
	if err := index.Wipe(fsys, path(indexDir)); err != nil {
		return err
	}
	if err := removeAll(fsys, path(replacedDir)); err != nil {
		return err
	}
	if err := fsys.Rename(path(logDir), path(replacedDir)); err != nil {
		return err
	}
	if err := fsys.SyncDir(dir); err != nil {
		return err
	}
	return errors.Join(removeAll(fsys, path(replacedDir)), Discard(fsys, dir))
}

// Discard removes a partly or fully received snapshot that was not committed.
func Discard(fsys vfs.FS, dir string) error {
	return removeAll(fsys, filepath.Join(dir, IncomingDir))
}

func pathExists(fsys vfs.FS, name string) (bool, error) {
	_, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// removeAll durably removes a directory with its content, if it exists.
func removeAll(fsys vfs.FS, dir string) error {
	err := vfs.RemoveBelow(fsys, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := fsys.Remove(dir); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(dir))
}
