package inspect

import (
	"fmt"
	"path/filepath"
	"slices"

	"baton/store"
	"baton/store/index"
	"baton/store/vfs"
)

const (
	remedyAutomatic = "no message is lost; start or restart the node, which repairs the file, and check the disk"
	remedyIndex     = "no message is lost; start or restart the node, which rebuilds the index from the log, and check the disk"
)

// CheckRepairable reports the damage that a node repairs without help, and that Walk therefore
// ignores: flipped bits in small files, a damaged START or base file that has an intact copy, and a
// corrupt index.
func (w *Walker) CheckRepairable() {
	for _, bit := range store.FindFlippedBits(vfs.ReadOnlyOS{}, w.Dir) {
		w.reportFinding(Finding{
			File:     bit.File,
			Position: 0,
			Expected: "a valid checksum",
			Found:    fmt.Sprintf("a flipped bit in byte %d", bit.Offset),
			Remedy:   remedyAutomatic,
		})
	}
	start, _ := readStart(w.Dir) // Walk reports an invalid START
	if start.Damage != nil {
		// Read the files again, because a running node may have trimmed its log meanwhile.
		again, _ := readStart(w.Dir)
		if again.Damage != nil && again.Trim.Base == start.Trim.Base {
			w.reportFinding(*startFinding(w.Dir, start.Damage, remedyAutomatic))
		}
	}
	w.checkIndex()
}

// indexAttempts is how often checkIndex reads an index that a running node keeps changing.
const indexAttempts = 3

// checkIndex reports a corrupt index. An error counts only if the files of the index did not change
// during the check.
func (w *Walker) checkIndex() {
	fsys := vfs.ReadOnlyOS{}
	dir := filepath.Join(w.Dir, "index")
	for range indexAttempts {
		before, _ := fsys.List(dir)
		err := index.VerifyDir(fsys, dir)
		if err == nil {
			return
		}
		after, _ := fsys.List(dir)
		if slices.Equal(before, after) {
			w.reportFinding(Finding{
				File:     dir,
				Position: 0,
				Expected: "a valid index",
				Found:    err.Error(),
				Remedy:   remedyIndex,
			})
			return
		}
	}
	w.IndexUnchecked = true
}
