package broker_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/store/record"
)

func TestReadFollowsCompaction(t *testing.T) {
	log := brokertest.NewLog()
	store := log.Term(t).Store()
	log.Enqueue("q", record.Message{ID: "m"})
	found, err := store.Lookup("q", []record.Sequence{1, 2})
	require.NoError(t, err)
	require.Len(t, found, 1)
	log.Move("q", 1, false)
	e, gone, err := store.Read("q", 1, found[0].Position)
	require.NoError(t, err)
	require.False(t, gone)
	require.Equal(t, "m", e.Message.ID)
}
