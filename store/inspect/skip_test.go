package inspect_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store"
	"baton/store/inspect"
	"baton/store/record"
)

// appendBatch appends a batch and returns its header.
func appendBatch(t *testing.T, s *store.Store, fill func(b *record.Batch)) record.Header {
	t.Helper()
	b := record.NewBatch(100)
	fill(b)
	at := s.Log().Positions().Append
	// Bypass validation, like a batch from another version.
	end, err := s.Log().AppendRaw(b.Seal(2, at, 0, time.UnixMicro(1), b.BodyChecksum()))
	require.NoError(t, err)
	require.NoError(t, s.Log().WaitFlushed(context.Background(), end))
	raw, err := s.Log().Read(at, 1)
	require.NoError(t, err)
	h, err := record.ParseHeader(raw)
	require.NoError(t, err)
	return h
}

// TestSkippedBatches checks that an undecodable batch is a finding until it is skipped, and that
// statistics exclude skipped batches.
func TestSkippedBatches(t *testing.T) {
	dir, s := sampleDirectory(t)
	enqueue := record.Enqueue{Queue: "q0", Message: record.Message{ID: "lost", Deadline: -5}}
	bad := appendBatch(t, s, func(b *record.Batch) { b.Add(record.TypeEnqueue, enqueue.AppendTo) })
	enqueue.Message.Deadline = 0
	good := appendBatch(t, s, func(b *record.Batch) { b.Add(record.TypeEnqueue, enqueue.AppendTo) })

	look := func() (w inspect.Walker, found []string, st inspect.Stats, dump string) {
		w = inspect.Walker{Dir: dir, Finding: func(f inspect.Finding) { found = append(found, f.String()) }}
		w.Batch = w.CheckBodies
		require.NoError(t, w.Walk())
		st, err := inspect.Summarize(dir, nil)
		require.NoError(t, err)
		var b bytes.Buffer
		require.NoError(t, inspect.Dump(dir, inspect.DumpOptions{Range: inspect.Range{From: bad.Position}}, &b, nil))
		return w, found, st, b.String()
	}
	w, found, st, _ := look()
	require.Len(t, found, 1)
	require.Empty(t, w.SkippedBatches)
	require.Contains(t, st.Uncounted, "cannot apply record")

	for _, h := range []record.Header{bad, good} {
		appendBatch(t, s, func(b *record.Batch) { b.Add(record.TypeSkip, record.SkipOf(h).AppendTo) })
	}
	w, found, st, dump := look()
	require.Empty(t, found)
	require.Equal(t, []record.Header{bad}, w.SkippedBatches)
	require.Empty(t, st.Uncounted)
	require.Equal(t, inspect.QueueStats{"q0", 30, 20, 10, 0}, st.Queues[0])
	lines := strings.Split(dump, "\n")
	require.Contains(t, lines[0], "skipped: ")
	require.Contains(t, lines[2], fmt.Sprintf("position=%d epoch=2 ", bad.Position))
}
