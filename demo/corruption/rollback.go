package corruption

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
)

const copyAttempts = 5

// CopyPath returns where CopyDir stores the copy of dir.
func CopyPath(dir string) string { return dir + ".copy" }

// CopyDir copies a data directory to CopyPath(dir), as a VM snapshot does, and
// replaces an earlier copy. The node must be down or stopped with SIGSTOP. A system
// call can complete after SIGSTOP, so CopyDir starts again if a file changes
// during the copy. After an error there is no copy.
func CopyDir(dir string, _ *rand.Rand) (Damage, error) {
	target := CopyPath(dir)
	var err error
	for range copyAttempts {
		err = copyUnchanged(dir, target)
		if err == nil {
			return Damage{Text: "copied the data directory to " + filepath.Base(target)}, nil
		}
	}
	return Damage{}, errors.Join(fmt.Errorf("copy %s: %w", dir, err), os.RemoveAll(target))
}

// copyUnchanged replaces target with a copy of dir. It fails if a file of dir changes during the copy.
func copyUnchanged(dir, target string) error {
	if err := os.RemoveAll(target); err != nil {
		return err
	}
	before, err := listVersions(dir)
	if err != nil {
		return err
	}
	if err := os.Mkdir(target, 0o700); err != nil {
		return err
	}
	if err := os.CopyFS(target, os.DirFS(dir)); err != nil {
		return err
	}
	after, err := listVersions(dir)
	if err != nil {
		return err
	}
	if !slices.Equal(before, after) {
		return errors.New("files changed during the copy")
	}
	return nil
}

// listVersions returns the name, size and modification time of every file below dir.
func listVersions(dir string) (versions []string, err error) {
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		versions = append(versions, fmt.Sprintln(path, info.Size(), info.ModTime().UnixNano()))
		return nil
	})
	return versions, err
}

// RollBackDir replaces a data directory by renaming the copy that CopyDir made. The node must be
// down.
func RollBackDir(dir string, _ *rand.Rand) (Damage, error) {
	if _, err := os.Stat(CopyPath(dir)); err != nil {
		return Damage{}, fmt.Errorf("%w: there is no copy of the data directory; run copy-dir first", ErrNoTarget)
	}
	if err := os.RemoveAll(dir); err != nil {
		return Damage{}, err
	}
	return Damage{Text: "replaced the data directory with its copy"}, os.Rename(CopyPath(dir), dir)
}
