package setupcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"baton/node/auth/certs"
	"baton/store/durable"
)

// rewrite changes a file of users, or makes it. Commands that run at once take turns.
func rewrite(path string, change func([]byte) ([]byte, error)) error {
	lock, err := lockUsers(path)
	if err != nil {
		return err
	}
	defer lock.Close()
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read users: %w", err)
	}
	if text, err = change(text); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if err := writeUsers(path, text); err != nil {
		return err
	}
	for _, to := range copiesOf(path) {
		if err := writeUsers(to, text); err != nil {
			return fmt.Errorf("%s was changed, but not %s, so copy it there: %w", path, to, err)
		}
	}
	return nil
}

// copiesOf lists the files of users in the nodes' folders, if path is the one that baton cluster init
// has put above them. A folder with an old copy would bring removed users back.
func copiesOf(path string) (copies []string) {
	dir := filepath.Dir(path)
	if _, err := os.Stat(certs.FilesIn(dir).CA); err != nil || filepath.Base(path) != usersName {
		return nil
	}
	found, _ := fs.Glob(os.DirFS(dir), "*/"+usersName) // the pattern is good
	for _, name := range found {
		to := filepath.Join(dir, name)
		if kind, _, _ := holder(filepath.Dir(to)); kind == certs.Node {
			copies = append(copies, to)
		}
	}
	return copies
}

// refreshUsers gives a node's folder the users of the cluster's, which may have been
// changed by hand.
func refreshUsers(dir, id string) error {
	path := filepath.Join(dir, usersName)
	lock, err := lockUsers(path)
	if err != nil {
		return err
	}
	defer lock.Close()
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) { // they are kept elsewhere
		return nil
	}
	if err != nil {
		return fmt.Errorf("read users: %w", err)
	}
	return writeUsers(filepath.Join(dir, id, usersName), text)
}

// lockUsers waits until no other command changes a file; the caller closes the lock. That is
// on the folder, for the file is replaced, or not there yet.
func lockUsers(path string) (*os.File, error) {
	dir, err := os.Open(filepath.Dir(behindLinks(path)))
	if err != nil {
		return nil, fmt.Errorf("lock users: %w", err)
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX); err != nil {
		dir.Close()
		return nil, fmt.Errorf("lock users in %s: %w", dir.Name(), err)
	}
	return dir, nil
}

func behindLinks(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	return path
}

// writeUsers puts a file in the place of another one: a node sees the old one or the new
// one, and nothing between.
func writeUsers(path string, text []byte) error {
	path = behindLinks(path)
	err := durable.Write(path, func(next *os.File) error {
		_, err := next.Write(text)
		return errors.Join(err, inherit(next, path))
	})
	if err != nil {
		return fmt.Errorf("write users: %w", err)
	}
	return nil
}

// inherit gives a file the owner, group and mode of the one that it replaces, by which a
// node may read it.
func inherit(next *os.File, path string) error {
	st, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	owner := st.Sys().(*syscall.Stat_t)
	if err := next.Chown(int(owner.Uid), int(owner.Gid)); err != nil {
		return fmt.Errorf("%s would lose its owner or group (%w): run this as root", path, errors.Unwrap(err))
	}
	return next.Chmod(st.Mode().Perm())
}
