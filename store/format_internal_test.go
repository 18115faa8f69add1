package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

func TestMetaFormat(t *testing.T) {
	const stored = `{"version":4,"meta":{"cluster_id":"a","node":"b","incarnation":"c","sealed":7,"has_log":true,` +
		`"loss":{"known":{"epoch":1,"position":2},"possible":{"epoch":3,"position":5}}}}` + "\n\x17\xbf\x2a\x37"
	meta := Meta{
		ClusterID:   "a",
		Node:        "b",
		Incarnation: "c",
		Sealed:      7,
		HasLog:      true,
		Loss:        record.Loss{Known: record.LogEnd{Epoch: 1, Position: 2}, Possible: record.LogEnd{Epoch: 3, Position: 5}},
	}
	disk := vfstest.NewMem()
	require.NoError(t, saveMeta(disk, "/", meta))
	written, err := vfs.ReadFile(disk, "/META", 1<<10)
	require.NoError(t, err)
	require.Equal(t, stored, string(written))
	decoded, err := ParseMeta([]byte(stored))
	require.NoError(t, err)
	require.Equal(t, meta, decoded)
}

func TestStartCopyFormat(t *testing.T) {
	const start = "42544e5452494d31 01000000 03 06 02 04 05 61d59e57"
	const base = "42544e4241534531 05000000 030000000000000000000000 6e8d0fd2"
	disk := vfstest.NewMem()
	require.NoError(t, vfs.MkdirAll(disk, "/log"))
	require.NoError(t, vfs.WriteFile(disk, "/log/START", batontest.Hex(t, start)))
	require.NoError(t, vfs.WriteFile(disk, "/log/0000000000000003.base", batontest.Hex(t, base)))
	s := &Store{cfg: Config{FS: disk, Dir: "/"}.withDefaults()}
	original, err := s.repairStart()
	require.NoError(t, err)

	written, err := vfs.ReadFile(disk, "/log/START.copy", 1<<10)
	require.NoError(t, err)
	require.Equal(t, batontest.Hex(t, "1500000000000000", start, base, "6cf307d2"), written)
	copied, ok := readStartCopy(disk, "/log")
	require.True(t, ok)
	require.Equal(t, original, copied)
}
