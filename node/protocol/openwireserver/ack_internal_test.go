package openwireserver

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/protocol/openwire"
)

// rangeAck returns an acknowledgement for two broker sequence numbers. A first number of 0 is omitted.
func rangeAck(kind int8, first, last int64, tx openwire.TransactionID) *openwire.MessageAck {
	ack := &openwire.MessageAck{AckType: kind, TransactionID: tx}
	ack.FirstMessageID.BrokerSequenceID = first
	ack.LastMessageID.BrokerSequenceID = last
	return ack
}

var (
	noTransaction    openwire.TransactionID
	localTransaction = openwire.TransactionID{Kind: openwire.LocalTransactionID}
	xaTransaction    = openwire.TransactionID{Kind: openwire.XATransactionID}
)

// The socket has delivered the sequence numbers 101 to 105.
func TestAckCoversOnlyTheDeliveriesOfItsSocket(t *testing.T) {
	co := &consumer{conn: &conn{tagOffset: 100}}
	co.lastTag.Store(5)
	for name, test := range map[string]struct {
		ack      *openwire.MessageAck
		ok, upTo bool
		from     uint64
	}{
		"individual":                   {rangeAck(ackIndividual, 0, 103, noTransaction), true, false, 0},
		"cumulative":                   {rangeAck(ackStandard, 0, 103, noTransaction), true, true, 0},
		"range":                        {rangeAck(ackPoison, 102, 103, localTransaction), true, true, 2},
		"stale start":                  {rangeAck(ackStandard, 7, 103, noTransaction), true, true, 0},
		"stale start of a later clock": {rangeAck(ackIndividual, 900, 103, noTransaction), true, true, 0},
		"stale start of a rejection":   {ack: rangeAck(ackPoison, 7, 103, noTransaction)},
		"stale start in a transaction": {ack: rangeAck(ackStandard, 7, 103, localTransaction)},
		"stale end":                    {ack: rangeAck(ackStandard, 101, 7, noTransaction)},
		"stale end of a later clock":   {ack: rangeAck(ackStandard, 0, 900, noTransaction)},
	} {
		ref, ok := co.coveredRange(test.ack)
		require.Equal(t, test.ok, ok, name)
		if ok {
			require.Equal(t, []any{uint64(3), test.upTo, test.from}, []any{ref.Tag, ref.UpTo, ref.From}, name)
		}
	}
}

// Each acknowledgement counts two messages.
func TestWhichCountsFailATransaction(t *testing.T) {
	for name, test := range map[string]struct {
		ack            *openwire.MessageAck
		covered        int
		failover, want bool
	}{
		"equal":                  {rangeAck(ackStandard, 1, 2, localTransaction), 2, true, false},
		"without a first ID":     {rangeAck(ackStandard, 0, 3, localTransaction), 3, true, false},
		"more than consumed":     {rangeAck(ackStandard, 1, 3, xaTransaction), 3, false, true},
		"fewer":                  {rangeAck(ackStandard, 1, 2, localTransaction), 1, false, false},
		"fewer after a failover": {rangeAck(ackStandard, 1, 2, localTransaction), 1, true, true},
		"resumed branch":         {rangeAck(ackStandard, 1, 2, xaTransaction), 1, true, false},
		"reordered":              {rangeAck(ackStandard, 2, 1, xaTransaction), 2, true, true},
	} {
		c := &conn{client: &openwire.ConnectionInfo{FaultTolerant: test.failover}}
		test.ack.MessageCount = 2
		require.Equal(t, test.want, c.isMiscounted(test.ack, test.covered), name)
	}
}

// A suppressed delivery returns to its queue. Any other poison acknowledgement dead-letters the message.
func TestWhichAcksReportASuppressedDelivery(t *testing.T) {
	for cause, want := range map[string]bool{"Suppressing duplicate delivery on": true, "Duplicate delivery to x": true, "failed": false} {
		exception := openwire.Throwable{Message: cause}
		require.Equal(t, want, isSuppressed(&openwire.MessageAck{AckType: ackPoison, PoisonCause: exception}), cause)
		require.False(t, isSuppressed(&openwire.MessageAck{AckType: ackStandard, PoisonCause: exception}), cause)
	}
	require.True(t, isTransactionDuplicate(rangeAck(ackDelivered, 0, 1, localTransaction)))
	require.False(t, isTransactionDuplicate(rangeAck(ackDelivered, 1, 1, localTransaction)))
	require.False(t, isTransactionDuplicate(rangeAck(ackStandard, 0, 1, localTransaction)))
}
