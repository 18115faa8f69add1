package store_test

import (
	"encoding/binary"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store"
	"baton/store/inspect"
)

// readTree returns the content of every file below dir, and "" for every directory.
func readTree(t *testing.T, dir string) map[string]string {
	tree := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		var b []byte
		if err == nil && !d.IsDir() {
			b, err = os.ReadFile(path)
		}
		tree[path] = string(b)
		return err
	}))
	return tree
}

func TestDirectoryOfAnotherVersionIsRefusedUnchanged(t *testing.T) {
	const segment = "log/0000000000000000.log"
	edit := func(name string, change func([]byte) []byte) func(string) error {
		return func(dir string) error {
			b, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				return err
			}
			return os.WriteFile(filepath.Join(dir, name), change(b), 0o600)
		}
	}
	otherMeta := edit("META", func(b []byte) []byte {
		return []byte(strings.Replace(string(b), `"version":4`, `"version":1`, 1))
	})
	corruptMeta := edit("META", func(b []byte) []byte { return b[:20] })
	otherLog := edit(segment, func(b []byte) []byte {
		binary.LittleEndian.PutUint32(b[8:], 1)
		binary.LittleEndian.PutUint32(b[3068:], crc32.Checksum(b[:3068], crc32.MakeTable(crc32.Castagnoli)))
		return b
	})
	noMeta := func(dir string) error { return os.Remove(filepath.Join(dir, "META")) }
	moveLog := func(to string) func(string) error {
		return func(dir string) error { return os.Rename(filepath.Join(dir, "log"), filepath.Join(dir, to)) }
	}
	for name, changes := range map[string][]func(dir string) error{
		"complete":                 {otherMeta, otherLog},
		"only META":                {otherMeta},
		"missing META":             {noMeta, otherLog},
		"corrupt META":             {corruptMeta, otherLog},
		"quarantined log":          {noMeta, otherLog, moveLog("damaged-1")},
		"interrupted installation": {otherMeta, otherLog, moveLog("install")},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := store.Config{Dir: t.TempDir(), SegmentSize: 64 << 10, Quarantine: true}
			s, err := store.Open(cfg)
			require.NoError(t, err)
			fill(t, s, 1, 3)
			require.NoError(t, s.Close())
			require.NoError(t, os.Remove(filepath.Join(cfg.Dir, "lock")))
			for _, change := range changes {
				require.NoError(t, change(cfg.Dir))
			}
			before := readTree(t, cfg.Dir)

			_, err = store.Open(cfg)
			require.ErrorIs(t, err, store.ErrVersion)
			require.ErrorContains(t, err, "use the version of Baton that wrote")
			_, err = store.Repair(t.Context(), cfg)
			require.ErrorIs(t, err, store.ErrVersion)
			w := inspect.Walker{
				Dir:     cfg.Dir,
				Finding: func(f inspect.Finding) { t.Errorf("reported as corruption: %v", f) },
			}
			require.ErrorIs(t, w.Walk(), store.ErrVersion)
			require.Equal(t, before, readTree(t, cfg.Dir))
		})
	}
}
