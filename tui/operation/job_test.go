package operation

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/dlq"
)

func wholeQueues(names ...string) Messages { return Messages{Queues: names} }

func TestDeletionLeavesTheQueuesThatTheQuestionSkips(t *testing.T) {
	l := startLeader(t)
	l.send("busy,idle,other", "x")
	leave, _ := l.hold("busy")
	require.ErrorContains(t, l.refusal(DeleteQueues([]string{"busy"})), "busy: ")
	plan := l.ask(DeleteQueues([]string{"absent", "busy", "idle"}))
	require.Regexp(t, `^delete queue idle with 1 message
- idle: 1 message
This skips 1 queue \(busy\): .*consumer.*
Already gone: 1 queue \(absent\).
Deletion is permanent. Messages that arrive from now on are kept.
baton queue delete idle
confirm: idle$`, question(plan))

	leave()
	l.send("absent", "new")
	result := l.run(plan)
	require.Regexp(t, `^incomplete: deleted 1 of 3 queues \(idle\); 1 already gone; 1 message removed. Failed: 1 queue \(busy\): [^.]*\.$`,
		result.String())
	require.True(t, result.Changed)
	require.Nil(t, result.Recheck)
	require.Equal(t, contents{"busy": "x", "absent": "new", "other": "x"}, l.queues())
}

func TestEmptyQueuesAreDeletedButNotPurged(t *testing.T) {
	l := startLeader(t)
	l.send("tmp.a,tmp.b,other", "x")
	require.Equal(t, "purged 2 messages from 2 queues (tmp.a, tmp.b); pattern tmp.>",
		l.run(l.ask(Purge(wholeQueues("tmp.a", "tmp.b")))).String())
	require.EqualError(t, l.refusal(Purge(wholeQueues("tmp.a"))), "there is no message to purge")

	plan := l.ask(DeleteQueues([]string{"tmp.a", "tmp.b"}))
	require.Equal(t, "baton queue delete --pattern 'tmp.>'", plan.Command.Line(""))
	l.send("tmp.late", "x")
	result := l.run(plan)
	require.Equal(t, "deleted 2 queues (tmp.a, tmp.b); 0 messages removed; pattern tmp.>", result.String())
	require.True(t, result.Changed)
	require.False(t, l.run(plan).Changed)
	require.Equal(t, contents{"other": "x", "tmp.late": "x"}, l.queues())
}

func TestQuestionStatesTheWholeDeletion(t *testing.T) {
	l := startLeader(t)
	l.send("tmp.a,tmp.b,tmp.c", "x")
	l.schedule("tmp.a")
	plan := l.ask(DeleteQueues([]string{"tmp.a", "tmp.b"}))
	require.Equal(t, "delete 2 queues with 2 messages and 1 scheduled message", plan.Title)
	require.Equal(t, "baton queue delete tmp.a tmp.b", plan.Command.Line(""), "a pattern would also delete tmp.c")

	denies := l.through(func(*http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody}, nil
	})
	result := plan.Run(t.Context(), denies, ignoreProgress)
	require.Regexp(t, `^incomplete: deleted 0 of 2 queues; 0 messages removed. .* Not attempted: 2 queues`, result.String())
	require.False(t, result.Changed)
}

func TestListedMessagesCanSpanPages(t *testing.T) {
	l := startLeader(t)
	l.send("q", "a", "b", "c")
	shortPages := l.through(func(r *http.Request) (*http.Response, error) {
		r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "limit=2", "limit=1", 1)
		return http.DefaultTransport.RoundTrip(r)
	})
	plan, err := Purge(Messages{Queues: []string{"q"}, Listed: l.messages("q")[1:]})(t.Context(), shortPages, ignoreProgress)
	require.NoError(t, err)
	l.run(plan)
	require.Equal(t, contents{"q": "a"}, l.queues())
}

func TestPatternOfACommandSelectsEveryTarget(t *testing.T) {
	require.Empty(t, findPattern([]string{"tmp.a"}, nil))
	require.Empty(t, findPattern([]string{"a", "b"}, nil), "a later queue could match")
	subscriptions := []string{"durable:c.a:s", "durable:c.b:s"}
	require.Empty(t, findPattern(subscriptions, nil), "a pattern matches no durable subscription")
}

func TestArrivalsAfterTheQuestionAreKept(t *testing.T) {
	l := startLeader(t)
	for queue, preview := range map[string]Preview{
		"purged":   Purge(wholeQueues("purged")),
		"filtered": Purge(Messages{Queues: []string{"filtered"}, Filter: adminapi.Filter{Text: "message"}}),
		"moved":    Move(wholeQueues("moved"), "target"),
		"deleted":  DeleteQueues([]string{"deleted"}),
	} {
		l.send(queue, "old-message")
		plan := l.ask(preview)
		l.send(queue, "new-message")
		l.run(plan)
		require.Equal(t, "new-message", l.queues()[queue], queue)
	}
}

func TestSecondActionOnAllMatchesKeepsLaterMessages(t *testing.T) {
	l := startLeader(t)
	l.send("q", "match-1", "other")
	m := Messages{Queues: []string{"q"}, Filter: adminapi.Filter{Text: "match"}}
	files := savedFiles{}
	m.End = l.run(Export(m, files.create)).End
	l.send("q", "match-2")
	require.Equal(t, m.End, l.run(Export(m, files.create)).End)
	require.Equal(t, "match-1", files["q"])

	plan := l.ask(Purge(m, "A note."))
	require.Regexp(t, `^delete 1 message from queue q
- 4-1 \(.*\): match-1
Deletion is permanent. Messages that have arrived since the first action on these marks are kept.
A note.
`, question(plan))
	require.Zero(t, plan.Command, "a command would also delete the message that is not in the file")
	result := l.run(plan)
	require.Equal(t, "deleted 1 message with --text match from queue q", result.String())
	require.True(t, result.Changed)
	require.Equal(t, m.End, result.End)
	require.False(t, l.run(plan).Changed)
	require.Equal(t, contents{"q": "other match-2"}, l.queues())
}

func TestListedMessageIsIdentifiedByMoreThanItsReference(t *testing.T) {
	l := startLeader(t)
	l.send("q", "a", "b", "c")
	listed := l.messages("q")
	for _, change := range []func(*adminapi.Message){
		func(m *adminapi.Message) { m.ID += "-earlier" },
		func(m *adminapi.Message) { m.Timestamp-- },
	} {
		stale := listed[0]
		change(&stale)
		require.ErrorIs(t, l.refusal(Purge(Messages{Queues: []string{"q"}, Listed: []adminapi.Message{stale}})), errGone)
	}
	first, second := listed[0], listed[1]
	first.Ref, second.Ref = second.Ref, first.Ref
	require.ErrorIs(t, l.refusal(Purge(Messages{Queues: []string{"q"}, Listed: []adminapi.Message{first, second}})), errGone)

	m := Messages{Queues: []string{"q"}, Listed: listed[1:2]}
	for _, path := range []string{"/q/purge", "/messages", "/queue-sets/purge"} {
		_, err := Purge(m)(t.Context(), l.losing(path), ignoreProgress)
		require.ErrorContains(t, err, "connection lost", path)
	}
	plan := l.ask(Purge(m))
	require.Equal(t, "deleted 1 message with --message 4-2 from queue q", l.run(plan).String())
	require.Equal(t, contents{"q": "a c"}, l.queues())
	require.ErrorIs(t, l.refusal(Purge(m)), errGone)

	l.run(l.ask(DeleteQueues([]string{"q"})))
	l.send("q", "d", "e")
	l.run(plan)
	require.Equal(t, contents{"q": "d e"}, l.queues(), "the reference now denotes another message")
}

func TestActionOnGroupsAffectsOnlyTheirMembers(t *testing.T) {
	l := startLeader(t)
	l.deadLetter("a", "first")
	l.deadLetter("b", "second")
	l.deadLetter("c", "third")
	all, err := dlq.Summarize(t.Context(), l.admin, deadLetterQueue, dlq.Filter{})
	require.NoError(t, err)
	from := func(origins ...string) Messages {
		m := wholeQueues(deadLetterQueue)
		for _, origin := range origins {
			m.Groups = append(m.Groups, all[slices.IndexFunc(all, func(g *dlq.Group) bool { return g.Origin == origin })])
		}
		return m
	}
	require.Regexp(t, `^delete 2 messages from queue ActiveMQ.DLQ\n- group \w+ from a: .*\n- group \w+ from b: `,
		question(l.ask(Purge(from("a", "b")))))

	l.run(l.ask(DeleteQueues([]string{"a"})))
	plan := l.ask(Retry(from("a")))
	require.Contains(t, question(plan), "kept.\nThe messages return to 1 queue (a).\nThis creates 1 new queue (a).\n")
	require.Equal(t, "baton queue retry ActiveMQ.DLQ --group "+from("a").Groups[0].ID, plan.Command.Line(""))
	l.run(plan)
	l.run(l.ask(Purge(from("b"))))
	require.Equal(t, contents{"a": "first", "b": "", "c": "", deadLetterQueue: "third"}, l.queues())
	require.ErrorIs(t, l.refusal(Purge(from("b"))), errGone)
	require.Contains(t, question(l.ask(Retry(wholeQueues(deadLetterQueue)))), "The messages return to 1 queue (c).\nFix")
}

func TestMoveSkipsUnacknowledgedMessages(t *testing.T) {
	l := startLeader(t)
	l.send("s.a,s.b", "held", "ready")
	l.hold("s.a")
	plan := l.ask(Move(wholeQueues("s.a", "s.b"), "t"))
	require.Regexp(t, `^move 3 messages from 2 queues to t
- s.a: 1 message
- s.b: 2 messages
It leaves 1 message: .*\. To include them, pause the queue and disconnect its consumers.
Messages that arrive from now on are kept.
This creates 1 new queue \(t\).
baton queue move s.a --to t  # and 1 similar command
confirm: 2$`, question(plan))

	l.hold("s.b")
	require.Regexp(t, `^incomplete: moved 2 of 3 messages from 2 queues \(s.a, s.b\) to t. It leaves 2 messages`, l.run(plan).String())
	require.Equal(t, contents{"s.a": "held", "s.b": "held", "t": "ready ready"}, l.queues())
	require.ErrorContains(t, l.refusal(Move(wholeQueues("s.a"), "t")), "It leaves 1 message")
	require.Contains(t, question(l.ask(Move(wholeQueues("t"), "s.a"))), "are kept.\nbaton queue move t --to s.a\n")
}

func TestLostResponseLeavesTheOutcomeUnknown(t *testing.T) {
	l := startLeader(t)
	l.send("a,b,c,d", "x")
	recheck := func(r Result) string {
		text, err := r.Recheck(t.Context(), l.admin)
		require.NoError(t, err)
		return text
	}

	result := l.ask(Move(wholeQueues("a", "b"), "t")).Run(t.Context(), l.losing("/move"), ignoreProgress)
	require.Regexp(t, `^incomplete: moved at least 0 of 2 messages .* The action ended early: .* Outcome unknown: 1 queue \(a\). `+
		`Not attempted: 1 queue \(b\).$`, result.String())
	require.True(t, result.Changed)
	require.Equal(t, "Still in place: 1 of the 2 selected messages.", recheck(result))
	require.Equal(t, "x", l.queues()["b"], "a recheck changes nothing")

	plan := l.ask(DeleteQueues([]string{"c", "d"}))
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	require.NotEmpty(t, plan.Run(canceled, l.admin, ignoreProgress).Left)
	leave, _ := l.hold("d")
	result = plan.Run(t.Context(), l.losing("/delete"), ignoreProgress)
	require.Equal(t, "Gone: 1 queue. Still there: 1 queue (d).", recheck(result))
	leave()
	require.Equal(t, "Gone: 1 queue. Still there: 1 queue (d) with 1 message.", recheck(result))
	_, err := result.Recheck(t.Context(), l.losing("/delete"))
	require.Error(t, err)
	l.run(plan)
	require.Equal(t, "All selected queues are gone.", recheck(result))
}
