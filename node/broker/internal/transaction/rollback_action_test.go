package transaction

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/dispatch"
)

// A message that is restored to a client without a copy would be removed by that client's next range acknowledgement.
func TestRollbackAction(t *testing.T) {
	const guard, requeue, restore = dispatch.ActionGuard, dispatch.ActionRequeue, dispatch.ActionRestore
	for cause, want := range map[rollbackCause]dispatch.RollbackAction{
		{byBroker: true}:                     guard,
		{clientRedelivers: true}:             requeue,
		{sameSession: true}:                  guard,
		{sameSession: true, requested: true}: restore,

		{clientRedelivers: true, sameSession: true}:                                    restore,
		{clientRedelivers: true, sameSession: true, rangeAckedSince: true}:             requeue,
		{clientRedelivers: true, sameSession: true, joinedSince: true, prepared: true}: guard,
		{clientRedelivers: true, sameProcess: true, prepared: true}:                    restore,
		{clientRedelivers: true, sameProcess: true, joinedSince: true}:                 guard,
		{clientRedelivers: true, sameProcess: true, joinedSince: true, prepared: true}: requeue,
	} {
		require.Equal(t, want, cause.action(), "%+v", cause)
	}
}
