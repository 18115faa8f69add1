package quota_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/quota"
)

const budgetBytes = 1 << 20

func TestExhaustedBudgetLeavesTheAllowance(t *testing.T) {
	budget := quota.NewBudget(budgetBytes)
	greedy := budget.NewAccount()
	modest := budget.NewAccount()
	require.True(t, modest.ReserveBuffers(budgetBytes/4))
	require.False(t, greedy.ReserveBuffers(1))
	require.NoError(t, greedy.Reserve(budgetBytes/4*3))
	require.ErrorContains(t, greedy.Reserve(1), "--connection-memory")
	require.False(t, greedy.MayPrefetch())

	require.True(t, modest.MayPrefetch())
	require.NoError(t, modest.Reserve(quota.Allowance))
	require.Error(t, modest.Reserve(1))

	greedy.Close()
	greedy.Add(-1)
	modest.Close()
	require.Zero(t, budget.Used())
}

func TestResizeShrinksBeyondTheLimit(t *testing.T) {
	budget := quota.NewBudget(budgetBytes)
	account := budget.NewAccount()
	held := 0
	require.NoError(t, account.Resize(&held, budgetBytes))
	require.Error(t, account.Resize(&held, budgetBytes+1))
	require.Equal(t, budgetBytes, held)
	account.Add(budgetBytes)
	require.NoError(t, account.Resize(&held, 1))
	require.EqualValues(t, budgetBytes+1, budget.Used())
}
