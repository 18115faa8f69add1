package wal

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"

	"baton/store/vfs"
)

// divergedMax is the maximum number of copies in DIR/diverged.
const divergedMax = 16

// divergedName matches the name of a copy in DIR/diverged. The submatch is the copy's first position.
var divergedName = regexp.MustCompile(`^(?:\d+|torn)-([0-9a-f]{16})-[0-9a-f]{16}\.log$`)

// prepareDivergedDir creates dir, and deletes the copies with the lowest positions until one more copy is
// allowed. It keeps all other files. A failed deletion is only logged.
func prepareDivergedDir(cfg Config, dir string) error {
	err := vfs.MkdirAll(cfg.FS, dir)
	if err != nil {
		return err
	}
	entries, err := cfg.FS.List(dir)
	if err != nil {
		return err
	}
	copies := slices.DeleteFunc(entries, func(entry vfs.Info) bool {
		return entry.Dir || !divergedName.MatchString(entry.Name)
	})
	position := func(entry vfs.Info) string { return divergedName.FindStringSubmatch(entry.Name)[1] }
	slices.SortFunc(copies, func(a, b vfs.Info) int { return cmp.Compare(position(a), position(b)) })

	for len(copies) >= divergedMax {
		err = cfg.FS.Remove(filepath.Join(dir, copies[0].Name))
		if err != nil {
			cfg.Logger.Warn("cannot delete an old copy of truncated batches", "error", err)
		}
		copies = copies[1:]
	}
	return nil
}
