package openwireserver

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/protocol/openwire"
)

// The log stores the name of a prepared transaction.
func TestXANameFormat(t *testing.T) {
	const stored = "12:6a:6b"
	id := openwire.TransactionID{Kind: openwire.XATransactionID, FormatID: 12, GlobalTransactionID: "j", BranchQualifier: "k"}
	require.Equal(t, stored, transactionName(id))
	decoded, ok := parseXA(stored)
	require.True(t, ok)
	require.Equal(t, &id, decoded)
}
