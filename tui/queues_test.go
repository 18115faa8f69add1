package tui

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/tui/page/pagetest"
	"baton/tui/terminal"
	"baton/tui/tuitest"
)

func TestQueueScreen(t *testing.T) {
	open := func(queues *pagetest.Queues, cfg Config) *Model {
		cfg.Queues, cfg.Theme, cfg.Launched = queues, plain(), true
		m := startModel(cfg, tuitest.MustState("healthy"), 80, 24)
		settle(t, m, "6", "down", "enter")
		return m
	}
	t.Run("browsing shows messages and loads the next page", func(t *testing.T) {
		queues := &pagetest.Queues{}
		m := open(queues, Config{})
		settle(t, m, "down", "down")
		settle(t, m, "n", "b")
		want := []string{"browse orders after ", "browse orders after 4-1047009", "browse orders after "}
		require.Equal(t, want, withoutClientLists(queues))
	})
	t.Run("changes need confirmation", func(t *testing.T) {
		queues := &pagetest.Queues{}
		m := open(queues, Config{})
		settle(t, m, "P")
		require.Contains(t, m.View(), "Deletion is permanent")
		settle(t, m, "n")
		settle(t, m, "p", "h", "i", "esc", "M", "esc")
		require.Equal(t, []string{"browse orders after "}, withoutClientLists(queues))
		settle(t, m, "p", "h", "i", "enter", "M", "enter", "y", "*", "M", "x", "enter", "y", "P", "y")
		var changes []string
		for _, d := range withoutClientLists(queues) {
			if d != "browse orders after " {
				changes = append(changes, d)
			}
		}
		require.Equal(t, []string{
			"publish orders hi",
			`move orders [4-1047006] to=""`,
			`move orders [] to="x"`,
			"purge orders []",
		}, changes)
		require.Contains(t, m.View(), "purged 1203 messages from queue orders")
	})
	t.Run("a read-only console only browses", func(t *testing.T) {
		queues := &pagetest.Queues{}
		m := open(queues, Config{ReadOnly: true})
		settle(t, m, "p", "x", "enter", "P", "y", "M", "enter", "t", "T", "D", "y", "T", "*", "D", "y")
		for _, d := range withoutClientLists(queues) {
			require.Contains(t, d, "browse orders")
		}
	})
	t.Run("delete the scheduled messages of one queue", func(t *testing.T) {
		queues := &pagetest.Queues{}
		m := open(queues, Config{})
		require.Contains(t, m.View(), "scheduled 2, next 12:50:00  T list")
		settle(t, m, "T")
		settle(t, m, "down", "D")
		require.Contains(t, m.View(), "n1-1-4 for /queue/orders,/topic/audit")
		settle(t, m, "n", "D", "y", "*", "D", "y")
		require.Contains(t, m.View(), "deleted 2 scheduled messages")
		want := []string{"delete schedules?id=n1-1-4", "delete schedules?id=n1-1-3", "delete schedules?id=n1-1-4"}
		require.Equal(t, want, mutatingCalls(queues))
	})
	t.Run("delete all scheduled messages", func(t *testing.T) {
		queues := &pagetest.Queues{}
		m := startModel(Config{Queues: queues, Theme: plain(), Launched: true}, tuitest.MustState("healthy"), 80, 24)
		settle(t, m, "T")
		settle(t, m, "*", "D", "x", "r", "D", "y")
		require.Len(t, queues.Calls, 3)
	})
	t.Run("trace shows the steps of a test message", func(t *testing.T) {
		queues := &pagetest.Queues{}
		m := open(queues, Config{})
		settle(t, m, "t")
		require.Contains(t, queues.Calls, "trace")
		require.Contains(t, m.View(), "log position 1 048 210")
	})
	t.Run("a failed request shows its error", func(t *testing.T) {
		m := open(&pagetest.Queues{Err: errors.New("node at 127.0.0.1:1 refused: needs a token")}, Config{})
		require.Contains(t, m.View(), "needs a token")
	})
	t.Run("queue keys are disabled without queue access", func(t *testing.T) {
		keys := []string{"6", "down", "enter"}
		m := startModel(Config{Theme: plain(), Launched: true}, tuitest.MustState("healthy"), 80, 24, keys...)
		require.Contains(t, m.View(), "this console cannot browse messages")
	})
}

// mutatingCalls returns the recorded calls except reads.
func mutatingCalls(queues *pagetest.Queues) []string {
	return slices.DeleteFunc(slices.Clone(queues.Calls), func(s string) bool {
		return strings.HasPrefix(s, "browse ") || strings.HasPrefix(s, "clients ")
	})
}

// withoutClientLists returns the calls except those that list clients.
func withoutClientLists(queues *pagetest.Queues) []string {
	return slices.DeleteFunc(slices.Clone(queues.Calls), func(s string) bool { return strings.HasPrefix(s, "clients ") })
}

func TestMarkedMessageActions(t *testing.T) {
	queues := &pagetest.Queues{}
	dir := t.TempDir()
	m := startModel(Config{
		Queues:    queues,
		Theme:     plain(),
		Launched:  true,
		ExportDir: dir,
	}, tuitest.MustState("healthy"), 140, 40)
	settle(t, m, "6", "down", "enter", " ", "down", " ")
	require.Contains(t, m.View(), "2 marked")
	settle(t, m, "w")
	files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	settle(t, m, "D", "n", "M", "x", "enter", "y", "D", "y", "esc", "esc", "home", "D", "y", "Z")
	require.Equal(t, []string{`move orders [4-1047006 4-1047008] to="x"`, "purge orders [4-1047006 4-1047008]",
		"purge orders [4-1047006]", `pause orders [] to=""`}, mutatingCalls(queues))
	text, err := os.ReadFile(files[0])
	require.NoError(t, err)
	require.Equal(t, `"4-1047006"`+"\n"+`"4-1047008"`+"\n", string(text))
	settle(t, m, "/", "a", "b", "enter")
	require.Contains(t, m.View(), "search ab")
}

func TestPasteIsPublishedWholeOrNotAtAll(t *testing.T) {
	const body = "{\r\n\t\"a\": \"\x1b[2J \u202e \ufffd\"\n}\n"
	longest := strings.Repeat("é", terminal.MaxPasteBytes/2)
	for name, c := range map[string]struct {
		pastes, keys []string
		want         string
	}{
		"control characters":    {pastes: []string{body}, want: body},
		"converted line feeds":  {pastes: []string{"a\rb\r"}, want: "a\nb\n"},
		"edited":                {pastes: []string{"a\tb\nc d"}, keys: []string{"ctrl+w", "home", "delete", "x", " "}, want: "x \tb\nc "},
		"longest":               {pastes: []string{longest}, want: longest},
		"too long":              {pastes: []string{"start", longest}},
		"too long in parts":     {pastes: []string{"start", longest, "end"}},
		"edited after refusal":  {pastes: []string{"start", longest}, keys: []string{"backspace"}, want: "star"},
		"shorter after refusal": {pastes: []string{longest + "x", "short"}, want: "short"},
	} {
		queues := &pagetest.Queues{}
		m := startModel(Config{Queues: queues, Theme: plain(), Launched: true}, tuitest.MustState("healthy"), 80, 24)
		settle(t, m, "6", "down", "enter", "p")
		for _, text := range c.pastes {
			m.Update(paste(text))
		}
		settle(t, m, append(c.keys, "enter")...)
		if c.want == "" {
			require.Empty(t, len(mutatingCalls(queues)), name)
			require.Contains(t, m.View(), "text refused", name)
			continue
		}
		require.True(t, slices.Equal([]string{"publish orders " + c.want}, mutatingCalls(queues)), "%s: %.80q", name, queues.Calls)
	}
}

func TestDisconnectClient(t *testing.T) {
	queues := &pagetest.Queues{}
	m := startModel(Config{Queues: queues, Theme: plain(), Launched: true}, tuitest.MustState("healthy"), 140, 40)
	settle(t, m, ":", "clients", "enter")
	settle(t, m, "d", "5", "m", "enter")
	settle(t, m, "d", "x", "enter")
	require.Contains(t, m.View(), "invalid duration")
	require.Equal(t, []string{"disconnect 7 for 5m0s"}, mutatingCalls(queues))
	m = startModel(Config{Queues: queues, Theme: plain(), ReadOnly: true}, tuitest.MustState("healthy"), 80, 24)
	settle(t, m, "6", "down", "enter", "C")
	require.Equal(t, "clients orders", queues.Calls[len(queues.Calls)-1])
	settle(t, m, "d")
	require.Contains(t, m.View(), "is read-only")
}

func TestAttachedMenuOmitsUnsupportedActions(t *testing.T) {
	m := startModel(Config{Theme: plain(), Source: attachedSource}, tuitest.MustState("healthy"), 140, 40)
	settle(t, m, "x")
	for text, is := range map[string]bool{"transfer": true, "t  stop": true, "wipe": false, "blackout": false} {
		require.Equal(t, is, strings.Contains(m.View(), text), text)
	}
	settle(t, m, "down", "down", "down") // the cursor must not move past the last row
	m.View()
}

func TestMenuActsOnQueueWithLongName(t *testing.T) {
	queues := &pagetest.Queues{}
	m := startModel(Config{Theme: plain(), Queues: queues, Source: attachedSource}, manyQueues(0), 80, 24)
	settle(t, m, "6", "enter", "x", "P")
	name := strings.Fields(queues.Calls[0])[1]
	end := name[len(name)-16:]
	require.Contains(t, m.View(), "type "+end+" to confirm")
	settle(t, m, end, "enter", "x", "M")
	m.Update(tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune(name + ".old"), Paste: true})
	settle(t, m, "enter", end, "enter")
	require.Len(t, mutatingCalls(queues), 2)
	require.Contains(t, mutatingCalls(queues)[0], "purge "+name)
	require.Contains(t, mutatingCalls(queues)[1], name+".old")
}

var attachedSource = &limitedSource{&fakeSource{}, []string{"transfer", "stop"}}

// limitedSource supports only the listed actions.
type limitedSource struct {
	Source
	can []string
}

func (o *limitedSource) Can(action string) (bool, string) {
	return slices.Contains(o.can, action), "not ours"
}
