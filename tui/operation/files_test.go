package operation

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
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
