package inspect_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/inspect"
	"baton/store/record"
)

func checkBodies(t *testing.T, dir string) (found []inspect.Finding) {
	t.Helper()
	w := inspect.Walker{Dir: dir, Finding: func(f inspect.Finding) { found = append(found, f) }}
	w.Batch = w.CheckBodies
	require.NoError(t, w.Walk())
	return found
}

func TestSharedBodies(t *testing.T) {
	dir, s := sampleDirectory(t)
	m := record.Message{ID: "m1", Body: make([]byte, 500)}
	written := appendBatch(t, s, func(b *record.Batch) {
		b.AddSharedBody(m)
		b.AddReference(record.Reference{Queue: "a", Deadline: 7})
		b.AddReference(record.Reference{Queue: "b"})
	})
	raw, err := s.Log().Read(written.Position, 1)
	require.NoError(t, err)
	lines := inspect.Lines(written, raw, 3)
	moved := appendBatch(t, s, func(b *record.Batch) {
		b.AddSharedBody(m)
		b.AddMoveReference(record.MoveReference{
			Sequence:  1,
			From:      lines[1].Position,
			Reference: record.Reference{Queue: "a", Deadline: 7},
		})
	})
	require.Empty(t, checkBodies(t, dir))

	st, err := inspect.Summarize(dir, nil)
	require.NoError(t, err)
	require.Equal(t, inspect.SharedBodies{Written: 1, References: 2, Moved: 1, MovedReferences: 1}, st.SharedBodies)
	require.Equal(t, []inspect.QueueStats{{"a", 1, 0, 1, 0}, {"b", 1, 0, 1, 0}}, st.Queues[:2])

	// The range excludes the first shared body, but its references are still resolved.
	var out bytes.Buffer
	require.NoError(t, inspect.Dump(dir, inspect.DumpOptions{
		Queue: "a",
		Range: inspect.Range{From: lines[1].Position},
	}, &out, nil))
	dump := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.Len(t, dump, 2)
	require.Contains(t, dump[0], fmt.Sprintf("\"a\"\tm1\tshared-body=%d deadline=7", lines[0].Position))
	require.Contains(t, dump[1],
		fmt.Sprintf("\"a\"\tm1\tshared-body=%d sequence=1 from=%d", moved.Position+record.HeaderSize, lines[1].Position))
	require.True(t, strings.HasSuffix(lines[0].String(), " bytes\tm1"), lines[0].String())
}

func TestDanglingReferences(t *testing.T) {
	body := func(b *record.Batch) { b.AddSharedBody(record.Message{ID: "m1"}) }
	for name, fill := range map[string]func(*record.Batch){
		"body in an earlier batch": func(b *record.Batch) { b.AddReference(record.Reference{Queue: "a"}) },
		"wrong distance": func(b *record.Batch) {
			body(b)
			b.Add(record.TypeReference, record.Reference{Distance: 3, Queue: "a"}.AppendTo)
		},
		"moved without its body": func(b *record.Batch) {
			b.AddMoveReference(record.MoveReference{Sequence: 1, Reference: record.Reference{Queue: "a"}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, s := sampleDirectory(t)
			appendBatch(t, s, body)
			bad := appendBatch(t, s, fill)
			found := checkBodies(t, dir)
			require.Len(t, found, 1)
			require.Greater(t, found[0].Position, bad.Position)
			require.Equal(t, "a reference to a shared body in the same batch", found[0].Expected)
		})
	}
}

func TestSkipEarlierReadsTheSameBatches(t *testing.T) {
	dir, s := sampleDirectory(t)
	for _, from := range s.Log().Bases() {
		next := from
		w := inspect.Walker{
			Dir:         dir,
			Range:       inspect.Range{From: from},
			SkipEarlier: true,
			Finding:     func(f inspect.Finding) { t.Error(f) },
		}
		w.Batch = func(h record.Header, _ []byte) error {
			require.Equal(t, next, h.Position)
			next = h.End()
			return nil
		}
		require.NoError(t, w.Walk())
		require.Equal(t, s.Log().Positions().Append, next)
	}
}
