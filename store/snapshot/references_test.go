package snapshot_test

import (
	"crypto/sha256"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/store/snapshot"
)

func TestVerifierReportsDanglingReferences(t *testing.T) {
	var log []byte
	var chain uint64
	add := func(fill func(*record.Batch)) record.Header {
		b := record.NewBatch(100)
		fill(b)
		raw := b.Seal(1, record.Position(len(log)), 0, time.UnixMicro(1), b.BodyChecksum())
		log, chain = append(log, raw...), record.Chain(chain, raw)
		h, err := record.ParseHeader(raw)
		require.NoError(t, err)
		return h
	}
	verify := func() error {
		end := record.Position(len(log))
		v := snapshot.NewVerifier(snapshot.Manifest{ClusterID: "c", End: end, Epoch: 1, Check: end, Chain: chain})
		return v.Write(snapshot.PartLog, 0, log, sha256.Sum256(log))
	}
	add(func(b *record.Batch) {
		b.AddSharedBody(record.Message{ID: "m1"})
		b.AddReference(record.Reference{Queue: "a"})
	})
	require.NoError(t, verify())
	bad := add(func(b *record.Batch) { b.AddReference(record.Reference{Queue: "b"}) })
	require.ErrorIs(t, verify(), snapshot.ErrReference)
	add(func(b *record.Batch) { b.Add(record.TypeSkip, record.SkipOf(bad).AppendTo) })
	require.NoError(t, verify())
}
