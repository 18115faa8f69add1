package message_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/message"
	"baton/node/broker/internal/proposal"
	"baton/store/record"
)

func TestCopiesShareOneBody(t *testing.T) {
	m := record.Message{ID: "m", Body: make([]byte, 1<<16)}
	p := &proposal.Proposal{}
	var g message.CopyGroup
	g.Add("a", &m)
	require.True(t, g.Accepts(&m))
	require.False(t, g.Accepts(&record.Message{ID: "m"}))
	g.Add("b", &m)
	g.Flush(p, 0)
	require.NoError(t, p.Check(record.Savepoint{}))
	require.InDelta(t, len(m.Body), p.Size(), 1024)
}

func TestRedeliveryFlagIsNeverCleared(t *testing.T) {
	var m record.Message
	message.AddRedeliveryFlags(&m, true, false)
	message.AddRedeliveryFlags(&m, false, true)
	redelivered, inherited := message.RedeliveryFlags(&m)
	require.Equal(t, []bool{true, false}, []bool{redelivered, inherited})
}
