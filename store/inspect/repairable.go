package inspect

import (
	"fmt"

	"baton/store"
	"baton/store/vfs"
)

const hintAutomatic = "no message is lost; start or restart the node, which repairs the file, and check the disk"

// CheckRepairable reports the damage that a node repairs without help, and that Walk therefore
// ignores: flipped bits in small files, and a damaged START or base file that has an intact copy.
func (w *Walker) CheckRepairable() {
	for _, bit := range store.FindFlippedBits(vfs.ReadOnlyOS{}, w.Dir) {
		w.reportFinding(Finding{bit.File, 0, "a valid checksum", fmt.Sprintf("a flipped bit in byte %d", bit.Offset), hintAutomatic})
	}
	if start, _ := readStart(w.Dir); start.Damage != nil {
		// Read the files again, because a running node may have trimmed its log meanwhile.
		if again, _ := readStart(w.Dir); again.Damage != nil && again.Trim.Base == start.Trim.Base {
			w.reportFinding(*startFinding(w.Dir, start.Damage, hintAutomatic))
		}
	}
}
