package wal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

func TestSegmentHeaderFormat(t *testing.T) {
	for recycled, flagsAndChecksum := range map[bool]string{false: "00000000 8ae71fdc", true: "01000000 324d5a01"} {
		header := segmentHeader{Base: 9, Commit: 8, Boundaries: []record.EpochBoundary{{Epoch: 2, Start: 3}}, Recycled: recycled}
		encoded := make([]byte, 4096)
		copy(encoded, batontest.Hex(t,
			"42544e534547310a 04000000 01000000", // magic, version, boundary count
			"0900000000000000 0800000000000000",  // base, commit
			"0200000000000000 0300000000000000",  // boundary
		))
		copy(encoded[3064:], batontest.Hex(t, flagsAndChecksum))
		require.Equal(t, encoded, header.encode())
		decoded, err := decodeHeader(encoded)
		require.NoError(t, err)
		require.Equal(t, header, decoded)
	}
}

func TestFlushMarkFormat(t *testing.T) {
	for mark, digits := range map[flushMark]string{
		{Position: 2}:               "0200000000000000 00000000 3d1d8349",
		{Position: 2, Sealed: true}: "0200000000000000 01000000 85b7c694",
	} {
		encoded := batontest.Hex(t, digits)
		require.Equal(t, encoded, mark.encode())
		for _, offset := range []int{3072, 3584} {
			header := make([]byte, 4096)
			copy(header[offset:], encoded)
			require.Equal(t, mark, decodeMarks(header))
		}
	}
}

func TestMarkFileFormat(t *testing.T) {
	end := record.LogEnd{Epoch: 2, Position: 3}
	encoded := batontest.Hex(t, "42544e464c55310a 0200000000000000 0300000000000000 f1329fa4")
	cfg := Config{FS: vfstest.NewMem(), MarkFile: "/FLUSHED"}
	file, err := openMarkFile(cfg, end)
	require.NoError(t, err)
	require.NoError(t, file.close())
	written, err := vfs.ReadFile(cfg.FS, cfg.MarkFile, 1<<10)
	require.NoError(t, err)
	require.Equal(t, encoded, written)
	require.Equal(t, end, ParseMarkFile(encoded))
}
