package queuecmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/client"
)

func TestNothingChangesWithoutConsent(t *testing.T) {
	n := startNode(t)
	n.deadLetter("a", "dead")
	n.send("a,b", "x", "y")
	n.schedule("a", "later")
	n.subscribeDurably("shop", "all")
	n.send("/topic/news", "story")
	n.connect(client.Config{ClientID: "worker", Login: "app"})
	state := func() []any { return []any{n.queues(), n.scheduledBodies(), n.clients()} }
	before := state()

	for _, x := range []struct {
		line, effect string
		unattended   bool // the command needs no --yes without a terminal
	}{
		{line: "queue purge a", effect: `deletes 2 messages from "a".`},
		{line: "queue purge a b --selector kind='x'", effect: `deletes 2 messages from 2 queues ("a", "b").`},
		{line: "queue delete a", effect: `deletes the queue "a" with 2 messages and 1 scheduled message.`},
		{line: "queue delete --pattern b", effect: `deletes 1 queue ("b") with 2 messages.`},
		{line: "queue move a --to b", effect: `moves 2 messages from "a" to "b".`},
		{line: "queue retry " + deadLetterQueue, effect: `moves 1 message from "ActiveMQ.DLQ" back to their original queues.`},
		{line: "schedule delete --all", effect: "deletes 1 scheduled message."},
		{line: "subscription delete shop all", effect: `deletes the subscription "all" of client "shop" with 1 message.`},
		{line: "client disconnect worker", effect: `disconnects client "worker"`, unattended: true},
		{line: "client disconnect --user app", effect: `closes 1 connection of user "app" and`, unattended: true},
		{line: "queue forward a --to-queue b --count 1 --to " + n.stomp, effect: "removes messages from /queue/a", unattended: true},
	} {
		n.run(x.line+" --dry-run", cli.ExitOK, x.effect, "nothing was changed")
		n.run(x.line+" --dry-run --yes", cli.ExitOK, x.effect, "nothing was changed")
		n.answer("n", nil, x.line, cli.ExitFailure, x.effect, "canceled")
		if !x.unattended {
			n.run(x.line, cli.ExitUsage, x.effect, "Use --yes")
		}
		require.Equal(t, before, state(), x.line)
	}
}

// Each of these command lines would select more than its author means.
func TestAmbiguousSelectionsAreRefused(t *testing.T) {
	n := startNode(t)
	n.subscribeDurably("shop", "all")
	n.send("a,b,/topic/news", "x")
	n.schedule("a", "later")
	state := func() []any { return []any{n.queues(), n.scheduledBodies(), n.clients()} }
	before := state()

	for line, reason := range map[string]string{
		"queue purge":                               "QUEUE is missing",
		"queue delete":                              "QUEUE is missing",
		"queue delete --pattern=":                   "--pattern",
		"queue delete a --pattern b":                "cannot be combined",
		"queue delete --pattern /topic/>":           "--pattern",
		"queue delete --pattern durable:shop:all":   "names a durable subscription",
		"queue delete a /topic/news":                "QUEUE",
		"queue purge a --text=":                     "--text is empty",
		"queue purge a --selector=":                 "--selector is empty",
		"queue purge a --message=":                  "--message is empty",
		"queue purge a --origin=":                   "--origin is empty",
		"queue purge a --group=":                    "not a group ID",
		"queue purge a b --message 4-1":             "exactly one queue",
		"queue purge --pattern a --message 4-1":     "exactly one queue",
		"queue move a":                              "--to is missing",
		"queue move a --to /topic/news":             "use baton queue forward",
		"schedule delete":                           "select the schedules",
		"schedule delete --all --queue b":           "select the schedules",
		"schedule delete --all --queue /topic/news": "--queue",
		"client disconnect":                         "select the connections",
		"client disconnect producer --user app":     "select the connections",
		"client disconnect --host localhost":        "one IP address",
		"client disconnect producer --keep-out -1s": "must be between",
		"client disconnect producer --keep-out 99h": "must be between",
	} {
		n.run(line+" --yes", cli.ExitUsage, reason)
	}
	require.Equal(t, before, state())
}
