package capacity_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/capacity"
	"baton/node/broker/internal/proposal"
)

// racingIndex applies a change between two reads.
type racingIndex struct {
	changingIndex
	afterStoreBytes func()
}

func (ix *racingIndex) StoreBytes() int64 {
	bytes := ix.index.StoreBytes()
	if change := ix.afterStoreBytes; change != nil {
		ix.afterStoreBytes = nil
		change()
	}
	return bytes
}

// nearlyUsedReserve returns a store with a limit of 10,000 bytes, whose reserve has 100 bytes left.
func nearlyUsedReserve() (*racingIndex, *capacity.Admission) {
	ix := &racingIndex{changingIndex: changingIndex{index: index{"large": messages(1091)}}}
	return ix, capacity.NewAdmission(ix, 10_000)
}

func sendInExcess(queue string, bytes int64) capacity.Batch {
	b := send(queue, bytes)
	b.MayExceed = true
	return b
}

// retry returns a send that passes only in the first half of the reserve.
func retry() capacity.Batch {
	b := send("large", 10)
	b.Targets[0].Held = messages(1)
	return b
}

func TestAcknowledgementBetweenTwoReadsDoesNotRenewTheReserve(t *testing.T) {
	ix, a := nearlyUsedReserve()
	require.True(t, ix.trySend(a, sendInExcess("jobs", 3000)))

	ix.afterStoreBytes = func() { ix.add("jobs", capacity.Usage{Bytes: -2000}) }
	require.False(t, ix.trySend(a, retry()))
	require.False(t, ix.trySend(a, retry()))
}

func TestBatchThatCountsTwiceDoesNotRenewTheReserve(t *testing.T) {
	ix, a := nearlyUsedReserve()
	first := send("jobs", 2000)
	first.FromWorker = true
	claim, err := a.Admit(nil, first)
	require.NoError(t, err)
	ix.add("jobs", first.Targets[0].Added)
	indexedAt := ix.applied

	require.True(t, ix.trySend(a, sendInExcess("jobs", 3000)))
	claim.End(proposal.Outcome{Position: indexedAt})
	require.False(t, ix.trySend(a, retry()))
	require.False(t, ix.trySend(a, retry()))
}
