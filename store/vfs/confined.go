package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// ConfinedOS is like [OS], but never writes through a symbolic link that leads out of Dir. It lets root
// change a data directory whose owner is not trusted. Dir itself may be a link.
type ConfinedOS struct {
	OS
	Dir string
}

func (c ConfinedOS) Create(name string) (File, error) { return c.open(name, os.O_CREATE|os.O_TRUNC) }
func (c ConfinedOS) Open(name string) (File, error)   { return c.open(name, 0) }

func (c ConfinedOS) Lock(name string) (io.Closer, error) {
	file, err := c.open(name, os.O_CREATE)
	if err != nil {
		return nil, err
	}
	return lockOpenFile(file.(*osFile).f)
}

func (c ConfinedOS) Rename(from, to string) error {
	return c.inRoot(func(root *os.Root) error { return root.Rename(c.relative(from), c.relative(to)) })
}

// Remove can also remove Dir and its parents.
func (c ConfinedOS) Remove(name string) error {
	if c.relative(name) == "" {
		return c.OS.Remove(name)
	}
	return c.inRoot(func(root *os.Root) error { return root.Remove(c.relative(name)) })
}

// Mkdir can also create Dir and its parents.
func (c ConfinedOS) Mkdir(name string) error {
	if c.relative(name) == "" {
		return c.OS.Mkdir(name)
	}
	err := c.inRoot(func(root *os.Root) error { return root.Mkdir(c.relative(name), 0o750) })
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

func (c ConfinedOS) open(name string, flag int) (File, error) {
	var f *os.File
	err := c.inRoot(func(root *os.Root) (err error) {
		f, err = root.OpenFile(c.relative(name), os.O_RDWR|flag, 0o640)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &osFile{f: f}, nil
}

// relative returns name relative to Dir, or "" if name is not below Dir.
func (c ConfinedOS) relative(name string) string {
	path, err := filepath.Rel(c.Dir, name)
	if err != nil || path == "." || !filepath.IsLocal(path) {
		return ""
	}
	return path
}

func (c ConfinedOS) inRoot(operation func(*os.Root) error) error {
	root, err := os.OpenRoot(c.Dir)
	if err != nil {
		return err
	}
	defer root.Close()
	err = operation(root)
	pathErr, ok := errors.AsType[*fs.PathError](err)
	if ok { // goleveldb calls os.IsNotExist, which does not recognize a wrapped error
		pathErr.Path = filepath.Join(c.Dir, pathErr.Path)
	}
	return err
}
