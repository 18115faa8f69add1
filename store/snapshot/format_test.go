package snapshot_test

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/record"
	"baton/store/snapshot"
)

func TestManifestFormat(t *testing.T) {
	manifest := snapshot.Manifest{
		ClusterID:  "ab",
		Start:      4,
		End:        9,
		Epoch:      5,
		StartChain: 6,
		Check:      7,
		Chain:      10,
		TrimSize:   11,
		TrimSum:    [32]byte{0: 0xaa, 31: 0xbb},
		Boundaries: []record.EpochBoundary{{Epoch: 5, Start: 8}},
	}
	encoded := batontest.Hex(t,
		"42544e534e41500a 03000000 86000000",                 // magic, version, length
		"0400000000000000 0900000000000000 0500000000000000", // start, end, epoch
		"0600000000000000 0700000000000000 0a00000000000000", // hash at the start, check position, its hash
		"0b00000000000000", // size of the trim metadata
		"aa000000000000000000000000000000000000000000000000000000000000bb", // its SHA-256
		"02000000 01000000 6162",            // ID length, boundary count, cluster ID
		"0500000000000000 0800000000000000", // boundary
		"0d657af3",                          // checksum
	)
	require.Equal(t, encoded, manifest.Encode())
	decoded, err := snapshot.Decode(encoded)
	require.NoError(t, err)
	require.Equal(t, manifest, decoded)
}

func TestPartFormat(t *testing.T) {
	require.Equal(t, []snapshot.Part{1, 2}, []snapshot.Part{snapshot.PartTrim, snapshot.PartLog})
}

// oneBatchLog implements Log and Pin.
type oneBatchLog []byte

func (l oneBatchLog) Read(record.Position, int) ([]byte, error) { return l, nil }
func (oneBatchLog) Advance(record.Position)                     {}
func (oneBatchLog) Release()                                    {}

func TestBackupFormat(t *testing.T) {
	files := snapshot.TrimFiles{Start: []byte("a"), Base: []byte("bc")}
	trimData := batontest.Hex(t, "0100000000000000 61 6263")
	batch := record.NewBatch(0)
	batch.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: "q"}.AppendTo)
	log := batch.Seal(2, 4, 3, time.UnixMicro(5), batch.BodyChecksum())
	manifest := snapshot.Manifest{
		Start:      4,
		End:        74,
		Epoch:      2,
		Check:      74,
		Chain:      record.Chain(0, log),
		TrimSize:   11,
		TrimSum:    sha256.Sum256(trimData),
		Boundaries: []record.EpochBoundary{{Epoch: 2}},
	}
	encoded := slices.Concat(manifest.Encode(), trimData, log)

	source, err := snapshot.New(manifest, oneBatchLog(log), files, oneBatchLog(log))
	require.NoError(t, err)
	var written bytes.Buffer
	_, err = source.WriteTo(&written)
	require.NoError(t, err)
	require.Equal(t, encoded, written.Bytes())

	require.NoError(t, snapshot.ReadBackup(bytes.NewReader(encoded), func(m snapshot.Manifest) (snapshot.ChunkWriter, error) {
		require.Equal(t, manifest, m)
		return snapshot.NewVerifier(m), nil
	}))
	decoded, err := snapshot.DecodeTrimFiles(trimData)
	require.NoError(t, err)
	require.Equal(t, files, decoded)
}
