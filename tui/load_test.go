package tui

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/client"
	"baton/node/client/feed"
	"baton/tui/data"
	"baton/tui/page/pagetest"
	"baton/tui/tuitest"
)

const twoMessages = `{"headers":{},"body":"a"}` + "\n" + `{"headers":{},"body":"b"}` + "\n"

func loadCalls(queues *pagetest.Queues) []string {
	return slices.DeleteFunc(slices.Clone(queues.Calls), func(call string) bool { return !strings.HasPrefix(call, "load ") })
}

// askToLoad saves a message of the queue "orders", replaces the content of the file, and opens the question of its load.
func askToLoad(t *testing.T, cfg Config, content string) (m *Model, path string) {
	cfg.Theme, cfg.Launched, cfg.ExportDir = plain(), true, t.TempDir()
	m = startModel(cfg, tuitest.MustState("healthy"), 140, 40)
	settle(t, m, "6", "down", "enter", "w")
	require.Contains(t, m.View(), "W load again")
	files, _ := filepath.Glob(filepath.Join(cfg.ExportDir, "*.jsonl"))
	require.Len(t, files, 1)
	require.NoError(t, os.WriteFile(files[0], []byte(content), 0o600))
	settle(t, m, "esc", "esc", "home", "W", "enter", "enter") // another queue is selected
	return m, files[0]
}

func TestLoadSendsTheSavedFileToItsQueue(t *testing.T) {
	queues := &pagetest.Queues{}
	m, _ := askToLoad(t, Config{Queues: queues}, twoMessages)
	require.Contains(t, m.View(), "load 2 messages into queue orders")
	require.Contains(t, m.View(), "baton send orders --load")
	require.Empty(t, loadCalls(queues))
	settle(t, m, "y")
	require.Equal(t, []string{"load orders " + twoMessages}, loadCalls(queues))
	require.Contains(t, queues.Actions[len(queues.Actions)-1], "loaded 2 messages into queue orders from ")

	require.NotContains(t, m.View(), "load again")
	require.NotContains(t, m.View(), "--load")
	settle(t, m, "W", "enter")
	require.Contains(t, m.View(), "the path is empty", "the prompt proposes no loaded file")
}

func TestLoadProposesEachFileOfASaveOnce(t *testing.T) {
	queues := &pagetest.Queues{}
	m := startModel(Config{Queues: queues, Theme: plain(), Launched: true, ExportDir: t.TempDir()}, tuitest.MustState("healthy"), 140, 40)
	settle(t, m, "6", "home", " ", " ", "w")
	require.Contains(t, m.View(), "saved 2 files")
	files, _ := filepath.Glob(filepath.Join(m.ctx.ExportDir, "*", "*.jsonl"))
	require.Len(t, files, 2)
	for _, file := range files {
		require.NoError(t, os.WriteFile(file, []byte(twoMessages), 0o600))
	}

	settle(t, m, "W", "enter", "enter", "y")
	require.Contains(t, m.View(), "Not loaded yet: 1 file")
	require.Contains(t, m.View(), "W load next")
	settle(t, m, "W", "enter", "enter", "y")
	require.Len(t, slices.Compact(loadCalls(queues)), 2, "each queue gets its file")

	require.NotContains(t, m.View(), "load next")
	settle(t, m, "W", "enter")
	require.Contains(t, m.View(), "the path is empty")
}

func TestLoadExpandsTheHomeDirectory(t *testing.T) {
	home := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(home, "a.jsonl"), []byte(twoMessages), 0o600))
	cfg := Config{Queues: &pagetest.Queues{}, Theme: plain(), Launched: true, ExportDir: t.TempDir(), Home: home}
	m := startModel(cfg, tuitest.MustState("healthy"), 140, 40)
	settle(t, m, "6", "W", "~/a.jsonl", "enter", ".2", "enter")
	require.Contains(t, m.View(), "load 2 messages into queue ")
	require.Contains(t, m.View(), "This creates the new queue ")
}

// deniedLoad is a leader that refuses the sends of the console.
type deniedLoad struct{ pagetest.Queues }

func (*deniedLoad) CheckLoad(context.Context, string) (client.Peer, error) {
	return client.Peer{SendDenial: "permission denied"}, nil
}

func TestLoadThatWouldFailIsNotOffered(t *testing.T) {
	cfg := Config{Queues: &deniedLoad{}, Theme: plain(), Launched: true, ExportDir: t.TempDir()}
	m := startModel(cfg, tuitest.MustState("healthy"), 140, 40)
	settle(t, m, "6", "down", "enter", "w")
	require.Contains(t, m.View(), "cannot put the messages back: permission denied")
	require.NotContains(t, m.View(), "load again")
	require.NotContains(t, m.View(), "--load")
}

func TestLoadSendsOnlyWhatItsQuestionHasChecked(t *testing.T) {
	for content, want := range map[string]string{twoMessages + "\nnonsense\n": "cannot load line 4", "\n": "has no message"} {
		queues := &pagetest.Queues{}
		m, _ := askToLoad(t, Config{Queues: queues}, content)
		require.Contains(t, m.View(), want)
		settle(t, m, "y")
		require.Empty(t, loadCalls(queues))
	}

	queues := &pagetest.Queues{}
	m, path := askToLoad(t, Config{Queues: queues}, twoMessages)
	require.NoError(t, os.WriteFile(path, []byte(twoMessages+twoMessages), 0o600))
	settle(t, m, "y")
	require.Contains(t, m.View(), "the file has changed")
	require.Empty(t, loadCalls(queues))
}

// interruptedLoad calls during after the first message of a load, and then fails with err or the end of its context.
type interruptedLoad struct {
	pagetest.Queues
	during func()
	err    error
}

func (q *interruptedLoad) Load(ctx context.Context, _ string, _ io.Reader, _ func(int)) (feed.Loaded, error) {
	q.during()
	if err := errors.Join(q.err, ctx.Err()); err != nil {
		return feed.Loaded{Sent: 1}, err
	}
	return feed.Loaded{Sent: 2}, nil
}

func TestLoadSurvivesAFailoverAndReportsARefusal(t *testing.T) {
	for err, want := range map[error]string{nil: "loaded 2 messages", errors.New("denied"): "incomplete: loaded 1 of 2 messages"} {
		queues := &interruptedLoad{err: err}
		m, _ := askToLoad(t, Config{Queues: queues}, twoMessages)
		queues.during = func() {
			next := tuitest.MustState("healthy")
			next.Epoch++
			m.Update(snapshotMsg{snap: next})
		}
		settle(t, m, "y")
		require.Contains(t, queues.Actions[len(queues.Actions)-1], want)
	}
}

func TestConsoleWithoutFilesLoadsNothing(t *testing.T) {
	m := startModel(Config{Queues: &pagetest.Queues{}, Theme: plain(), Launched: true}, tuitest.MustState("healthy"), 80, 24)
	settle(t, m, "6", "W")
	require.Contains(t, m.View(), "this console cannot read files")
}

func TestCommandOfALoadHasNoAdminToken(t *testing.T) {
	cfg := Config{Queues: &pagetest.Queues{}, CLI: data.CLI{Flags: "--zk z --token-file t", SendFlags: "--zk z"}}
	m, _ := askToLoad(t, cfg, twoMessages)
	require.Contains(t, m.View(), " z")
	require.NotContains(t, m.View(), "token")
}
