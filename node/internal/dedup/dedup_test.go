package dedup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl"
	"baton/store/index"
	"baton/store/record"
)

func TestFullDiskExpiresTheIDsThatCannotBeMoved(t *testing.T) {
	results := []error{repl.ErrFull, nil}
	e := New(Config{Window: time.Hour, Propose: func(*record.Batch) (err error) {
		err, results = results[0], results[1:]
		return err
	}})
	now := time.Now()
	require.Nil(t, e.DescribeShortWindow(now))
	require.NoError(t, e.proposeStep(index.DedupStep{Below: 1, Moves: []record.MoveID{{Time: now.UnixMilli()}}}))
	require.Empty(t, results)
	require.Equal(t, "dedup-bytes", e.DescribeShortWindow(now).Limit)
	require.Nil(t, e.DescribeShortWindow(now.Add(time.Hour)))
}
