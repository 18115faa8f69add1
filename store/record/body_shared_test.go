package record_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
)

func sampleReference() record.Reference {
	return record.Reference{
		Distance:     40,
		Queue:        "q",
		Deadline:     6,
		Redeliveries: 7,
		Headers:      []record.HeaderField{{Name: "a", Value: "b"}},
	}
}

func TestReferenceResolvesAfterCopy(t *testing.T) {
	m := record.Message{
		ID:            "i",
		Timestamp:     5,
		Priority:      9,
		NonPersistent: true,
		DedupID:       "shared",
		Deadline:      1,
		Headers:       []record.HeaderField{{Name: "c", Value: "d"}},
		Body:          []byte("x"),
	}
	first := sealed(func(b *record.Batch) {
		b.AddSharedBody(m)
		b.AddReference(record.Reference{Queue: "plain"})
		b.AddReference(sampleReference())
	})
	copied := sealed(func(b *record.Batch) {
		b.Add(record.TypeAck, record.Ack{Queue: "q"}.AppendTo)
		for r := range record.Records(first) {
			b.Add(r.Type, raw(r.Body))
		}
		require.NoError(t, b.Err())
	})
	var got []record.Enqueue
	records := map[record.Position]record.Record{}
	for r := range record.Records(copied) {
		records[r.Position] = r
		if r.Type.IsReference() {
			e, err := record.ResolveMessage(r, func(at record.Position) (record.SharedBody, error) {
				return record.DecodeSharedBody(records[at])
			})
			require.NoError(t, err)
			got = append(got, e)
		}
	}
	plain, full := m, m
	plain.Deadline = 0
	full.Deadline, full.Redeliveries = 6, 7
	full.Headers = []record.HeaderField{{Name: "a", Value: "b"}, {Name: "c", Value: "d"}}
	require.Equal(t, []record.Enqueue{{Queue: "plain", Message: plain}, {Queue: "q", Message: full}}, got)
}

func TestViewEqualsResolve(t *testing.T) {
	body := record.SharedBody{Message: record.Message{ID: "i", Headers: []record.HeaderField{{Name: "c", Value: "d"}}}}
	for _, n := range []int{1, 0, 2, 5, 1} {
		r := record.Reference{
			Queue:    "q",
			Deadline: int64(n),
			Headers:  slices.Repeat([]record.HeaderField{{Name: fmt.Sprint(n)}}, n),
		}
		require.Equal(t, r.Resolve(&body.Message), body.View(&r))
	}
}

func TestWorkCountsReferences(t *testing.T) {
	var want record.Work
	batch := sealed(func(b *record.Batch) {
		b.AddSharedBody(record.Message{})
		for range 1000 {
			b.AddReference(record.Reference{Queue: "q"})
		}
		before := b.Savepoint()
		b.Add(record.TypeAck, record.Ack{Queue: "q"}.AppendTo)
		b.RollbackTo(before)
		want = b.Work()
	})
	require.EqualValues(t, 1001, want)
	require.Equal(t, want, record.WorkOf(batch))
}

func TestBatchRejectsInvalidReferences(t *testing.T) {
	body := record.Message{ID: "i", Body: []byte("x")}
	size := uint32(record.RecordHeaderSize + len(record.Enqueue{Message: body}.AppendTo(nil)))
	at := func(distance uint32) func(*record.Batch) {
		return func(b *record.Batch) {
			b.AddSharedBody(body)
			b.AddSharedBody(body)
			b.Add(record.TypeReference, record.Reference{Queue: "q", Distance: distance}.AppendTo)
		}
	}
	var valid record.Batch
	at(size)(&valid)
	require.NoError(t, valid.Err())
	for name, fill := range map[string]func(*record.Batch){
		"distance 0":            at(0),
		"inside the body":       at(size - 1),
		"an earlier body":       at(2 * size),
		"before the batch":      at(1 << 20),
		"no body":               func(b *record.Batch) { b.AddReference(record.Reference{Queue: "q"}) },
		"moved, without a body": func(b *record.Batch) { b.AddMoveReference(record.MoveReference{}) },
		"body was rolled back": func(b *record.Batch) {
			b.AddSharedBody(body)
			b.RollbackTo(record.Savepoint{})
			b.Add(record.TypeEnqueue, record.Enqueue{Message: body}.AppendTo)
			b.AddReference(record.Reference{Queue: "q"})
		},
		"too many headers in total": func(b *record.Batch) {
			b.AddSharedBody(record.Message{Headers: make([]record.HeaderField, record.MaxHeaders)})
			b.AddReference(sampleReference())
		},
		"reference with content": func(b *record.Batch) {
			b.AddSharedBody(body)
			b.Add(record.TypeReference, raw(append(record.Reference{Queue: "q", Distance: size}.AppendTo(nil), 'x')))
		},
		"body with a queue": func(b *record.Batch) {
			b.Add(record.TypeSharedBody, record.Enqueue{Queue: "q"}.AppendTo)
		},
	} {
		t.Run(name, func(t *testing.T) {
			var b record.Batch
			fill(&b)
			require.ErrorIs(t, b.Err(), record.ErrRefused)
		})
	}
}
