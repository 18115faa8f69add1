package term_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/internal/proposal"
	"baton/store/record"
)

func TestCloseEndsWaitsAndGoroutines(t *testing.T) {
	log := brokertest.NewLog()
	tm := log.Term(t)
	p := &proposal.Proposal{}
	log.Hold()
	p.Add(record.TypePause, record.Pause{Queue: "q"}.AppendTo, 64)
	var o proposal.Outcome
	require.True(t, tm.Go(func() { o = tm.Commit(context.Background(), p) }))
	tm.Close()
	require.Equal(t, proposal.Deposed, o.End)
	require.False(t, tm.Go(func() {}))
}
