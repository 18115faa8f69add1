package queuecmd

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
)

func TestPatternSelectsOnlyMatchingQueues(t *testing.T) {
	n := startNode(t)
	n.subscribeDurably("shop", "all")
	n.send("tmp.a,tmp.b,tmpl,/topic/news", "x")

	require.NotContains(t, n.run("queue list --pattern tmp.>", cli.ExitOK, "tmp.a", "tmp.b"), "tmpl")
	require.NotContains(t, n.run("queue list --pattern >", cli.ExitOK, "tmpl"), "durable:")
	n.run("queue list", cli.ExitOK, "tmp.a", "tmpl")
	n.run("queue delete --pattern none.> --yes", cli.ExitOK, "0 of 0 queues deleted")
	n.run("queue delete --pattern none.> --dry-run", cli.ExitOK, "deletes 0 queues with")
	n.run("queue purge --pattern tmp* --yes", cli.ExitOK, "warning: --pattern", "0 of 0 queues purged")
	out := n.run("queue purge --pattern tmp.> --yes", cli.ExitOK)
	require.Equal(t, "\"tmp.a\": 1 purged\n\"tmp.b\": 1 purged\n2 of 2 queues purged, 2 messages removed\n", out)
	require.Equal(t, contents{"tmp.a": "", "tmp.b": "", "tmpl": "x", "durable:shop:all": "x"}, n.queues())

	n.run("queue purge --pattern > --yes", cli.ExitOK, "3 of 3 queues purged, 1 message removed")
	n.run("queue delete --pattern > --yes", cli.ExitOK, `"tmpl": deleted with 0 messages`, "3 of 3 queues deleted")
	require.Equal(t, contents{"durable:shop:all": "x"}, n.queues(), "a pattern matches no durable subscription")
}

func TestDeletionLeavesTheQueuesThatThePromptSkips(t *testing.T) {
	n := startNode(t)
	n.send("tmp.busy,tmp.idle", "x")
	leave, _ := n.hold("tmp.busy")
	n.run("queue delete --pattern tmp.> --dry-run", cli.ExitFailure, `deletes 1 queue ("tmp.idle")`, "It skips the 1 queue above.")
	n.run("queue delete tmp.busy --dry-run", cli.ExitFailure, `"tmp.busy": `, "deletes 0 queues", "It skips the 1 queue above.")
	out := n.run("queue delete tmp.idle --dry-run", cli.ExitOK)
	require.Equal(t, "This permanently deletes the queue \"tmp.idle\" with 1 message.\nDry run: nothing was changed.\n", out)
	for _, line := range []string{"queue delete tmp.busy", "queue delete tmp.busy absent", "queue purge absent"} {
		require.NotRegexp(t, `\[y/N\]|nothing to confirm`, n.answer("y", nil, line, cli.ExitFailure))
	}

	change := func() {
		leave()
		n.send("absent", "new")
	}
	out = n.answer("y", change, "queue delete tmp.busy tmp.idle absent tmp.idle", cli.ExitFailure,
		"It skips the 2 queues above.", "1 of 3 queues deleted, 1 message removed", "failed for 2 of 3 queues")
	require.Equal(t, 1, strings.Count(out, "deleted with"), out)
	require.Equal(t, contents{"tmp.busy": "x", "absent": "new"}, n.queues())
}

func TestArrivalsDuringThePromptAreKept(t *testing.T) {
	n := startNode(t)
	for i, x := range []struct {
		line string
		code int
	}{
		{"purge %s", cli.ExitOK},
		{"purge --pattern %s.>", cli.ExitOK},
		{"purge %s --selector kind<>''", cli.ExitOK},
		{"move %s --to other", cli.ExitOK},
		{"delete %s", cli.ExitFailure},
		{"delete --pattern %s.>", cli.ExitFailure},
	} {
		queue := fmt.Sprint("q", i)
		n.send(queue, "old")
		n.answer("y", func() { n.send(queue+","+queue+".late", "new") }, "queue "+fmt.Sprintf(x.line, queue), x.code)
		queues := n.queues()
		require.Equal(t, []string{"new", "new"}, []string{queues[queue], queues[queue+".late"]}, x.line)
	}
}

func TestOnlySelectedMessagesAreRemoved(t *testing.T) {
	n := startNode(t)
	n.send("q", "a", "b", "c", "d", "e", "f", "needle")
	n.run("queue purge q --message 4-1 --yes", cli.ExitOK, "1 purged\n")
	n.answer("y", nil, "queue purge q --selector kind='b'", cli.ExitOK, "First matches:\n  q  4-2 ", "1 purged\n")
	n.run("queue purge q --text needle --yes", cli.ExitOK, "1 purged\n")
	n.run("queue purge q --text absent --yes", cli.ExitOK, "0 purged\n")
	n.run("queue move q --to r --message 4-3 --yes", cli.ExitOK, "1 moved\n")
	n.answer("y", nil, "queue move q --to r --selector kind='e'", cli.ExitOK, "1 moved\n")
	n.run("queue purge q --selector kind= --yes", cli.ExitFailure, "selector")
	n.run("queue purge q --message 4-x --yes", cli.ExitFailure, "4-x")
	require.Equal(t, contents{"q": "d f", "r": "c e"}, n.queues())

	n.run("queue purge q --message 4-4,4-99 --dry-run", cli.ExitFailure, "It leaves 1 message", "It skips 4-99.")
	n.run("queue purge q --message 4-4,4-99 --yes", cli.ExitFailure, "1 purged, 1 remaining", "not purged: 4-99\n")
	n.run("queue export q --message 4-6,4-99", cli.ExitFailure, `"body":"f"`, "1 exported", "not exported: 4-99\n")
	require.NotContains(t, n.run("queue export r --selector kind='c'", cli.ExitOK, `"body":"c"`), "not exported")
	require.Equal(t, contents{"q": "f", "r": "c e"}, n.queues())
}

func TestOriginSelectsItsDeadLetters(t *testing.T) {
	n := startNode(t)
	n.deadLetter("a", "first")
	n.deadLetter("b", "second")
	n.deadLetter("c", "third")
	n.run("queue purge ActiveMQ.DLQ --origin typo --yes", cli.ExitFailure, `no dead letter in "ActiveMQ.DLQ"`)
	n.run("queue export ActiveMQ.DLQ --origin typo", cli.ExitFailure, `no dead letter in "ActiveMQ.DLQ"`)
	n.run("queue purge ActiveMQ.DLQ a --origin typo --dry-run", cli.ExitFailure, "no dead letter in these queues")
	n.run("queue purge ActiveMQ.DLQ a --origin typo --text x --yes", cli.ExitOK, "0 messages removed")
	require.NotContains(t, n.run("queue purge absent --origin a --yes", cli.ExitFailure), "no dead letter")

	n.answer("y", nil, "queue retry ActiveMQ.DLQ --origin a", cli.ExitOK, `Origin: "a".`, "1 moved")
	n.run("queue purge ActiveMQ.DLQ c --origin b --yes", cli.ExitOK, "1 message removed")
	require.Equal(t, contents{"a": "first", "b": "", "c": "", deadLetterQueue: "third"}, n.queues())
}

func TestUnacknowledgedMessagesFailOnlyAMove(t *testing.T) {
	n := startNode(t)
	n.send("q,r", "held", "ready")
	n.hold("q")
	n.run("queue purge q --dry-run", cli.ExitOK, "It leaves 1 message")
	n.run("queue purge q r --dry-run", cli.ExitOK, "It leaves 1 unacknowledged message.")
	n.run("queue move q --to s --dry-run", cli.ExitFailure, "It leaves 1 message")
	n.run("queue move q --to s --yes", cli.ExitFailure, "1 moved, 1 remaining", "baton client disconnect")
	n.run("queue purge q --yes", cli.ExitOK, "0 purged, 1 remaining", "baton client disconnect")
	n.run("queue purge q r --yes", cli.ExitOK, "2 messages removed", "purge only that queue")
	require.Equal(t, contents{"q": "held", "r": "", "s": "ready"}, n.queues())
}

func TestSingleQueueReportsItsResult(t *testing.T) {
	n := startNode(t)
	n.send("a,b", "x")
	n.schedule("a", "later")
	n.schedule("b", "kept")
	require.Equal(t, "1 purged, queue \"a\" deleted\n1 scheduled message deleted\n", n.run("queue delete a --yes", cli.ExitOK))
	for _, line := range []string{"delete a --yes", "purge a --yes", "move a --to b --yes", "move a --to b --dry-run"} {
		require.Regexp(t, `^.*no such queue.*\n$`, n.run("queue "+line, cli.ExitFailure), line)
	}
	n.run("queue purge a b --yes -o json", cli.ExitFailure, `"code": "no_queue"`)
	require.Equal(t, "kept", n.scheduledBodies())
}

func TestFailedRequestIsNoSuccess(t *testing.T) {
	n := startNode(t)
	n.send("a,b", "x")
	n.override("GET /v1/queues", failWith(http.StatusForbidden, adminapi.CodeForbidden))
	n.run("queue delete --pattern > --yes", cli.ExitFailure, "injected")
	n.override("POST /v1/queues/a/export", failWith(http.StatusForbidden, adminapi.CodeForbidden))
	n.run("queue export a", cli.ExitFailure, "injected")

	n.override("/v1/queue-sets/", failWith(http.StatusForbidden, adminapi.CodeForbidden))
	for _, line := range []string{"purge a --yes", "delete a b --yes", "delete a b --dry-run"} {
		require.NotContains(t, n.run("queue "+line, cli.ExitFailure, "injected"), "partly done")
	}

	// The response ends after the first queue.
	n.override("/v1/queue-sets/", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, `{"queue":"a","done":1,"finished":true}`)
	})
	n.run("queue purge a b --yes", cli.ExitFailure, "1 of 2 queues purged, at least 1 message removed", "may be partly done")
	n.override("/v1/queue-sets/", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, `{"queue":"a","done":1,"running":true}`)
	})
	n.run("queue purge a b --yes", cli.ExitFailure, "(after the removal of 1 message)")
	n.run("queue purge a --yes", cli.ExitFailure, "at least 1 purged", "may be partly done")
}
