package store

import (
	"errors"
	"fmt"
	"path/filepath"

	"baton/store/vfs"
	"baton/store/wal"
)

// CheckVersion returns [ErrVersion] if another version of Baton wrote a data directory in a format
// that this version cannot read. It takes no lock and changes nothing. It returns nil for all other
// problems, such as a missing or corrupt file.
func CheckVersion(fsys vfs.FS, dir string) error {
	_, found, metaErr := loadMeta(fsys, dir)
	if found {
		return nil
	}
	// META may be lost, so the segments decide whether the log can be recovered.
	if err := checkSegmentVersions(fsys, dir); err != nil {
		return fmt.Errorf("%w: %w; nothing was changed; %s", ErrVersion, err, wal.RemedyVersion)
	}
	if errors.Is(metaErr, ErrVersion) {
		return fmt.Errorf("%w; nothing was changed; %s. If no other version has run here, the file is corrupt: delete it. "+
			"The node then keeps its log and rejoins as a new disk", metaErr, wal.RemedyVersion)
	}
	return nil
}

// checkSegmentVersions returns an error for the first segment that has another format version. It
// checks every subdirectory, because a quarantined log or a received snapshot can become the log.
func checkSegmentVersions(fsys vfs.FS, dir string) error {
	logs, _ := fsys.List(dir)
	for _, log := range logs {
		files, _ := fsys.List(filepath.Join(dir, log.Name)) // follows a symbolic link, and fails for a file
		for _, file := range files {
			if !wal.IsSegmentName(file.Name) {
				continue
			}
			path := filepath.Join(dir, log.Name, file.Name)
			f, err := fsys.Open(path)
			if err != nil {
				continue
			}
			_, err = wal.ReadSegmentInfo(f)
			f.Close()
			if errors.Is(err, wal.ErrVersion) {
				return fmt.Errorf("%s: %w", path, err)
			}
		}
	}
	return nil
}
