package operation

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/client"
	"baton/node/client/feed"
)

// savedFiles maps each exported queue to the bodies in its file, which spaces separate.
type savedFiles map[string]string

// create implements [FileCreator].
func (f savedFiles) create(queue string, fill func(io.Writer) error) (string, error) {
	var file bytes.Buffer
	if err := fill(&file); err != nil {
		return "", err
	}
	var bodies []string
	for line := range feed.Exported(&file) {
		bodies = append(bodies, string(line.Body))
	}
	f[queue] = strings.Join(bodies, " ")
	return queue, nil
}

func TestExportSavesItsSelection(t *testing.T) {
	l := startLeader(t)
	l.send("a,b", "x", "y")
	files := savedFiles{}
	result := l.run(Export(wholeQueues("a", "absent", "b"), files.create))
	require.Equal(t, savedFiles{"a": "x y", "b": "x y"}, files)
	require.Empty(t, result.Left)
	require.Nil(t, result.End, "a bound belongs to one queue")

	listed := Messages{Queues: []string{"a"}, Listed: l.messages("a")[1:]}
	require.NotNil(t, l.run(Export(listed, files.create)).End)
	require.Equal(t, "y", files["a"])
	require.Nil(t, l.run(Export(Messages{Queues: []string{"a"}, Filter: adminapi.Filter{Text: "absent"}}, files.create)).End)

	clear(files)
	for _, m := range []Messages{listed, wholeQueues("a")} {
		result = Export(m, files.create).Run(t.Context(), l.losing("/purge"), ignoreProgress)
		require.Contains(t, result.String(), "Not saved: 1 queue (a).")
	}
	listed.Listed[0].Timestamp--
	require.Contains(t, l.run(Export(listed, files.create)).String(), errGone.Error())
	require.Empty(t, files)
	require.Equal(t, contents{"a": "x y", "b": "x y"}, l.queues())
}

// A fakeLoader confirms two messages, or one and a failure.
type fakeLoader struct {
	peer    client.Peer
	failure error
	sent    strings.Builder
}

func (f *fakeLoader) CheckLoad(context.Context, string) (client.Peer, error) { return f.peer, nil }

func (f *fakeLoader) Load(_ context.Context, _ string, messages io.Reader, _ func(int)) (feed.Loaded, error) {
	if f.failure != nil {
		return feed.Loaded{Sent: 1}, f.failure
	}
	_, err := io.Copy(&f.sent, messages)
	return feed.Loaded{Sent: 2}, err
}

func TestLoadSendsOnlyTheFileThatItHasChecked(t *testing.T) {
	const twoMessages = `{"body":"a"}` + "\n" + `{"body":"b"}` + "\n"
	l := startLeader(t)
	path, modified := filepath.Join(t.TempDir(), "saved.jsonl"), time.Now()
	write := func(text string, at time.Time) {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		require.NoError(t, os.Chtimes(path, at, at))
	}
	send := &fakeLoader{}
	sent := &send.sent
	preview := Load(SavedFile{Path: path, Queue: "q"}, send)
	require.ErrorIs(t, l.refusal(preview), os.ErrNotExist)
	require.ErrorContains(t, l.refusal(Load(SavedFile{Path: filepath.Dir(path)}, send)), "not a regular file")
	for text, reason := range map[string]string{"\n": "has no message", twoMessages + "{": "cannot load line 3"} {
		write(text, modified)
		require.ErrorContains(t, l.refusal(preview), reason)
	}

	write(twoMessages, modified)
	plan := l.ask(preview)
	require.Regexp(t, "^load 2 messages into queue q\n.*\nThis creates the new queue q.", question(plan))
	write(twoMessages+twoMessages, modified)
	require.Contains(t, l.run(plan).String(), errFileChanged.Error())
	write(strings.ToUpper(twoMessages), modified.Add(time.Minute))
	require.Contains(t, l.run(plan).String(), errFileChanged.Error())
	require.Empty(t, sent.String())

	write(twoMessages, modified)
	require.Equal(t, "loaded 2 messages into queue q from "+path, l.run(plan).Summary)
	require.Equal(t, twoMessages, sent.String())
	send.failure = errors.New("the queue is full")
	require.Regexp(t, "^incomplete: loaded 1 of 2 messages .* the queue is full. .* remove the earlier lines. Any", l.run(plan).String())
}

func TestLoadSaysWhichMessagesBypassTheRoutes(t *testing.T) {
	const own = `{"destination":"/queue/q","headers":{"baton-cluster":"c"},"body":"a"}` + "\n"
	const earlier = `{"destination":"/queue/q","body":"a"}` + "\n"
	l := startLeader(t)
	load := func(lines, queue string, peer client.Peer) Preview {
		path := filepath.Join(t.TempDir(), "saved.jsonl")
		require.NoError(t, os.WriteFile(path, []byte(lines), 0o600))
		return Load(SavedFile{Path: path, Queue: queue}, &fakeLoader{peer: peer})
	}
	leader := client.Peer{BrokerID: "c", Restores: true}
	require.Regexp(t, "and bypass its routes.\nTheir expiry times are dropped.", question(l.ask(load(own, "q", leader))))
	require.Contains(t, question(l.ask(load(own+earlier, "q", leader))), "bypass its routes: 1 of 2.")

	denies, routes := client.Peer{BrokerID: "c", Restores: true, RestoreDenial: "no bypass"}, client.Peer{BrokerID: "c"}
	for _, ordinary := range []Preview{
		load(own, "other", denies), load(earlier, "q", denies), load(earlier, "q", routes), load(own, "q", client.Peer{BrokerID: "d"}),
	} {
		require.Contains(t, question(l.ask(ordinary)), "They are ordinary sends")
	}
	require.EqualError(t, l.refusal(load(own, "q", denies)), "no bypass")
	require.ErrorIs(t, l.refusal(load(own, "q", routes)), client.ErrNoRestore)
	require.EqualError(t, l.refusal(load(earlier, "q", client.Peer{SendDenial: "no send"})), "no send")
	require.ErrorIs(t, l.refusal(load(earlier, "durable:a:b", leader)), errSubscription)
}

func TestExportOffersOnlyALoadThatWorks(t *testing.T) {
	l := startLeader(t)
	l.subscribeDurably("c", "s")()
	l.send("a,b,/topic/news", "x")
	save := func(peer client.Peer, queues ...string) Result {
		return l.run(Export(wholeQueues(queues...), savedFiles{}.create)).CheckLoad(t.Context(), &fakeLoader{peer: peer})
	}
	for _, queues := range [][]string{{"durable:c:s", "a", "b"}, {"a", "b", "durable:c:s"}} {
		require.Equal(t, "baton send b --load b.jsonl  # and 1 similar command", save(client.Peer{}, queues...).Reverse.Line(""))
	}
	for _, r := range []Result{
		save(client.Peer{}, "durable:c:s"), save(client.Peer{SendDenial: "no"}, "a"), save(client.Peer{RestoreDenial: "no"}, "a"),
	} {
		require.Zero(t, r.Saved)
		require.Zero(t, r.Reverse)
		require.Regexp(t, "^saved .* cannot put the messages back", r.String())
	}
}

func TestDeletionCountsTheMessagesThatAreNotInTheFile(t *testing.T) {
	l := startLeader(t)
	l.subscribeDurably("c", "s")()
	sendUnsavable := func(body string) {
		_, err := l.producer.Send(t.Context(), "q,/topic/news", "", []byte(body), map[string]string{"h": "\xff", "persistent": "true"})
		require.NoError(t, err)
	}
	l.send("q,other", "text")
	sendUnsavable("first")
	sendUnsavable("second")
	var unsaved Unsaved
	save := func(m Messages) Result {
		r := l.run(Export(m, savedFiles{}.create))
		unsaved = unsaved.With(r.Unsaved)
		return r
	}
	requireCount := func(want string, preview Preview) {
		t.Helper()
		count := regexp.MustCompile(`^Messages that are not in the file: (\d+)|`).FindStringSubmatch(l.ask(unsaved.Warn(preview)).Text[0])
		require.Equal(t, want, count[1])
	}
	listed := func(from, to int) Messages { return Messages{Queues: []string{"q"}, Listed: l.messages("q")[from:to]} }

	requireCount("", Purge(wholeQueues("q")))
	save(listed(0, 2))
	requireCount("1", Purge(wholeQueues("q")))
	save(listed(2, 3))
	requireCount("2", Purge(wholeQueues("q")))
	marks := Messages{Queues: []string{"q"}, End: save(wholeQueues("q")).End}
	requireCount("2", Purge(marks))
	requireCount("2", DeleteQueues([]string{"q", "other"}))
	requireCount("1", Purge(listed(0, 2)))
	requireCount("1", Purge(Messages{Queues: []string{"q"}, Filter: adminapi.Filter{Text: "second"}}))
	requireCount("", Purge(listed(0, 1)))
	requireCount("", Purge(wholeQueues("other")))
	requireCount("", Move(wholeQueues("q"), "other"))

	sendUnsavable("later")
	save(wholeQueues("q", "durable:c:s"))
	requireCount("2", Purge(marks))
	requireCount("3", Unsubscribe([]sets.SubscriptionName{{ClientID: "c", Name: "s"}}))

	l.run(l.ask(DeleteQueues([]string{"q"})))
	l.send("q", "a", "b", "c")
	requireCount("", Purge(wholeQueues("q")))
}
