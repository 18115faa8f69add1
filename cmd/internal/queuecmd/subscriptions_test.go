package queuecmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
)

func TestSubscriptionDeletionRemovesOnlyItsTarget(t *testing.T) {
	n := startNode(t)
	n.subscribeDurably("shop", "all")
	n.subscribeDurably("all", "shop")
	n.send("/topic/news", "x")
	for _, flag := range []string{"--dry-run", "--yes"} {
		n.run("subscription delete shop absent "+flag, cli.ExitFailure, "absent")
	}
	n.run("subscription delete shop all --yes", cli.ExitOK, "deleted")
	require.Equal(t, contents{"durable:all:shop": "x"}, n.queues())
}

func TestConsumerQueueKeepsItsMessagesAfterItsSubscriptionEnds(t *testing.T) {
	n := startNode(t)
	const queue = "Consumer.A.VirtualTopic.news"
	n.send(queue, "x")
	leave, _ := n.hold(queue)
	leave()
	n.answer("y", nil, "subscription delete - "+queue, cli.ExitOK, "This stops virtual topics from copying messages")
	require.Equal(t, contents{queue: "x"}, n.queues())
}

func TestSubscriptionThatIsCreatedDuringThePromptIsKept(t *testing.T) {
	n := startNode(t)
	n.subscribeDurably("shop", "all")
	createAgain := func() {
		require.NoError(t, n.admin.Unsubscribe(t.Context(), "shop", "all", 0))
		n.subscribeDurably("shop", "all")
		n.send("/topic/news", "new")
	}
	n.answer("y", createAgain, "subscription delete shop all", cli.ExitFailure, "created again")
	require.Equal(t, contents{"durable:shop:all": "new"}, n.queues())
}
