package tui

import (
	"strings"
	"testing"
	"time"

	"baton/tui/page/pagetest"
	"baton/tui/playback"
	"baton/tui/shot"
	"baton/tui/style"
	"baton/tui/tuitest"
)

// pictures lists the README's screenshots and the scripted state of each.
var pictures = []struct {
	name, title, state string
	w, h               int
	keys               []string
}{
	{name: "overview", title: "three nodes, one catching up", state: "catching-up", w: 140, h: 40},
	{name: "problems", title: "problem list", state: "incident", w: 80, h: 24},
	{name: "remedy", title: "cause and next action", state: "incident", w: 80, h: 24, keys: []string{"down", "enter"}},
	{name: "election", title: "leader election", state: "two-failovers", w: 120, h: 34, keys: []string{"2"}},
	{name: "replication", title: "replication lag and catch-up", state: "catching-up", w: 120, h: 30, keys: []string{"3"}},
	{name: "logs", title: "merged logs", state: "two-failovers", w: 120, h: 18, keys: []string{"4"}},
	{name: "failovers", title: "failover report", state: "client-impact", w: 120, h: 38, keys: []string{"5"}},
	{name: "impact", title: "impact of a failover on each client", state: "client-impact", w: 120, h: 18, keys: []string{"5", "enter"}},
	{name: "queue", title: "message browser", state: "healthy", w: 120, h: 28, keys: []string{"down", "enter"}},
	{name: "queues", title: "all queues", state: "many", w: 120, h: 16, keys: []string{"6"}},
	{name: "clients", title: "clients and their risky settings", state: "healthy", w: 140, h: 16, keys: []string{"6", "C", "down"}},
	{name: "lesson", title: "a lesson", state: "lesson-step-passed", w: 120, h: 32, keys: []string{"7"}},
	{name: "lessons", title: "all lessons", state: "lesson", w: 140, h: 26, keys: []string{"7", "t"}},
	{name: "actions", title: "action menu with a forecast", state: "catching-up", w: 100, h: 30, keys: []string{"x"}},
	{name: "palette", title: "command palette", state: "healthy", w: 100, h: 30, keys: []string{":", "k", "i", "l", "l"}},
}

// TestPictures checks that the README's screenshots are current. Use -update to regenerate them.
func TestPictures(t *testing.T) {
	for _, p := range pictures {
		t.Run(p.name, func(t *testing.T) {
			snap := manyQueues(0)
			if p.state == "incident" {
				snap = withSymptoms(stalledConsumer, deadLetters)
			} else if p.state != "many" {
				snap = tuitest.MustState(p.state)
			}
			cfg := configFor(style.New(style.Colour, false, false), snap)
			cfg.Queues = &pagetest.Queues{}
			m := startModel(cfg, snap, p.w, p.h)
			settle(t, m, p.keys...)
			m.ctx.Status.Clear()
			checkPicture(t, p.name, p.title, m)
		})
	}
	t.Run("replay", func(t *testing.T) {
		m := modelAfterFailover(t, style.New(style.Colour, false, false))
		press(m, "A")
		for at := time.Unix(0, 0); !strings.Contains(m.View(), "is elected because"); at = at.Add(40 * time.Millisecond) {
			m.Update(playback.FrameMsg{At: at, Generation: 1})
		}
		checkPicture(t, "replay", "slow-motion replay of a failover", m)
	})
}

func checkPicture(t *testing.T, name, title string, m *Model) {
	t.Helper()
	svg := shot.SVG(m.View(), shot.Options{Title: "baton: " + title, Cols: m.w, Rows: m.h})
	pagetest.Golden(t, "pictures/"+name+".svg", string(svg))
}
