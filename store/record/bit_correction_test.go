package record_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store/record"
)

func TestCorrectionRevertsOneBitAndRejectsTwo(t *testing.T) {
	b := record.NewBatch(100)
	b.Add(record.TypeEnqueue, record.Enqueue{
		Queue:   "q",
		Message: record.Message{ID: "1", Body: []byte("body")},
	}.AppendTo)
	want := b.Seal(3, 1000, 900, time.Unix(1, 0), b.BodyChecksum())
	flip := func(bits ...int) []byte {
		out := bytes.Clone(want)
		for _, bit := range bits {
			out[bit/8] ^= 1 << (bit % 8)
		}
		return out
	}
	const headerBits = 8 * record.HeaderSize
	for i := range 8 * len(want) {
		got := flip(i)
		require.True(t, record.CorrectHeader(got) && record.CorrectBody(got), "bit %d", i)
		require.Equal(t, want, got, "bit %d", i)
		for j := range i {
			if got := flip(i, j); (i < headerBits) == (j < headerBits) && record.CorrectHeader(got) && record.CorrectBody(got) {
				t.Fatalf("bits %d and %d were accepted", i, j)
			}
		}
	}
}
