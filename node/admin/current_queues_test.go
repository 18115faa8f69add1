package admin_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin"
	"baton/node/adminapi"
)

func TestOnlyCurrentQueuesWaitForTheIndex(t *testing.T) {
	c, _ := startWith(t, &fakeNode{}, &fakeOperator{err: admin.NotLeader("n2")}, "")
	_, err := c.Queues(t.Context())
	require.NoError(t, err)
	_, err = c.CurrentQueues(t.Context())
	require.Equal(t, adminapi.CodeNotLeader, adminapi.CodeOf(err))
}
