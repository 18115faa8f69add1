package tui

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/tui/page/pagetest"
	"baton/tui/tuitest"
)

// mutatingCalls returns the recorded calls except reads.
func mutatingCalls(queues *pagetest.Queues) []string {
	return slices.DeleteFunc(slices.Clone(queues.Calls), func(s string) bool { return strings.HasPrefix(s, "browse ") || strings.HasPrefix(s, "clients ") })
}

func TestPickedMessages(t *testing.T) {
	queues, dir := &pagetest.Queues{}, t.TempDir()
	m := startModel(Config{Queues: queues, Theme: plain(), Launched: true, ExportDir: dir}, tuitest.MustState("healthy"), 140, 40)
	settle(t, m, "down", "enter", " ", "down", " ")
	require.Contains(t, m.View(), "2 marked")
	golden(t, "queue-marked-140", m.View())
	settle(t, m, "w")
	files, err := filepath.Glob(filepath.Join(dir, "*.json"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	settle(t, m, "D", "n", "M", "x", "enter", "g", " ", "down", " ", "D", "y", "g", "D", "y", "Z")
	require.Equal(t, []string{`move orders [4-1047006 4-1047008] all=false to="x"`, "delete [4-1047006 4-1047008] of orders",
		"delete [4-1047006] of orders", "pause orders true"}, mutatingCalls(queues))
	text, err := os.ReadFile(files[0])
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(text), "\n"), "the shelf has the first alone")
	settle(t, m, "/", "a", "b", "enter")
	require.Contains(t, m.View(), "search ab")
}

func TestClients(t *testing.T) {
	queues := &pagetest.Queues{}
	m := startModel(Config{Queues: queues, Theme: plain(), Launched: true}, tuitest.MustState("healthy"), 140, 40)
	settle(t, m, "C")
	golden(t, "clients-140", m.View())
	settle(t, m, "d", "5", "m", "enter")
	settle(t, m, "d", "x", "enter")
	require.Contains(t, m.View(), "no time from")
	require.Equal(t, []string{"disconnect 7 for 5m0s"}, mutatingCalls(queues))
	m = startModel(Config{Queues: queues, Theme: plain(), ReadOnly: true}, tuitest.MustState("healthy"), 80, 24)
	settle(t, m, "down", "enter", "C")
	require.Equal(t, "clients orders", queues.Calls[len(queues.Calls)-1])
	golden(t, "clients-80", m.View())
	settle(t, m, "d")
	require.Contains(t, m.View(), "read only")
}

// The menu of an attached console has what can be done from there, and nothing
// that says no.
func TestMenuOfAnAttachedCluster(t *testing.T) {
	m := startModel(Config{Theme: plain(), Source: operator}, tuitest.MustState("healthy"), 140, 40)
	settle(t, m, "x")
	for text, is := range map[string]bool{"transfer": true, "terminate": true, "wipe disk": false, "blackout": false} {
		require.Equal(t, is, strings.Contains(m.View(), text), text)
	}
	settle(t, m, "down", "down", "down") // the cursor stays on a row that is there
	m.View()
}

func TestOperatorChangesAQueueWithALongName(t *testing.T) {
	queues := &pagetest.Queues{}
	m := startModel(Config{Theme: plain(), Queues: queues, Source: operator}, many(0), 80, 24)
	settle(t, m, "x", "Z")
	require.Contains(t, m.View(), "open one with enter, then press Z")
	require.Empty(t, mutatingCalls(queues))

	settle(t, m, "enter", "x", "P")
	name := strings.Fields(queues.Calls[0])[1]
	end := name[len(name)-16:]
	require.Contains(t, m.View(), "type "+end+" to go on")
	settle(t, m, end, "enter", "x", "M")
	m.Update(tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune(name + ".old"), Paste: true})
	settle(t, m, "enter")
	require.Len(t, mutatingCalls(queues), 2)
	require.Contains(t, mutatingCalls(queues)[0], "purge "+name)
	require.Contains(t, mutatingCalls(queues)[1], name+".old")
}

var operator = &only{&fakeSource{}, []string{"transfer", "stop"}}

// only is a source that can do a few things.
type only struct {
	Source
	can []string
}

func (o *only) Can(action string) (bool, string) { return slices.Contains(o.can, action), "not ours" }
