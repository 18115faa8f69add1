package capacity_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/capacity"
	"baton/node/broker/policy"
)

func TestLedgerCountsReusedIDs(t *testing.T) {
	var l capacity.Ledger
	l.Reserve("m", 10)
	l.Reserve("m", 30)
	require.Equal(t, []bool{true, true, false}, []bool{l.Release("m"), l.Release("m"), l.Release("m")})
	messages, bytes := l.Reserved()
	require.Equal(t, capacity.Usage{}, capacity.Usage{Messages: messages, Bytes: bytes})
}

func TestOnlyEmptyQueueAdmitsOversizedSend(t *testing.T) {
	limits := &policy.Limits{Bytes: 10}
	large := capacity.Usage{Messages: 1, Bytes: 11}
	_, err := capacity.Check("q", limits, capacity.Usage{}, large)
	require.NoError(t, err)
	_, err = capacity.Check("q", limits, capacity.Usage{Messages: 1}, large)
	require.ErrorIs(t, err, brokererr.ErrFull)
}
