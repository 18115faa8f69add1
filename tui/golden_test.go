package tui

import (
	"fmt"
	"slices"
	"testing"

	"baton/tui/style"
	"baton/tui/tuitest"
)

func TestGolden(t *testing.T) {
	for _, st := range tuitest.States() {
		if slices.Contains([]string{"hostile", "story", "lesson", "taught", "disturbed", "replayed", "foreign", "ensemble"}, st.Name) {
			continue // these are for other screens
		}
		for _, size := range [][2]int{{80, 24}, {140, 40}} {
			name := fmt.Sprintf("overview-%s-%d", st.Name, size[0])
			t.Run(name, func(t *testing.T) {
				golden(t, name, startModel(configFor(plain(), st.Snap), st.Snap, size[0], size[1]).View())
			})
		}
	}
}

// TestGoldenScreens pins every other screen in the states that it is about.
func TestGoldenScreens(t *testing.T) {
	for _, c := range screenCases {
		for _, size := range [][2]int{{80, 24}, {140, 40}} {
			name := fmt.Sprintf("%s-%d", c.name, size[0])
			t.Run(name, func(t *testing.T) {
				snap := tuitest.MustState(c.state)
				golden(t, name, startModel(configFor(plain(), snap), snap, size[0], size[1], c.keys...).View())
			})
		}
	}
}

// screens are all screens but the overview.
var screenCases = []struct {
	name, state string
	keys        []string
}{
	{"election-healthy", "healthy", []string{"2"}},
	{"election-story", "story", []string{"2"}},
	{"election-failover", "failover", []string{"2"}},
	{"election-raw", "story", []string{"2", "down", "v"}},
	{"election-no-quorum", "no-quorum", []string{"2"}},
	{"election-zk-down", "zk-down", []string{"2"}},
	{"election-ensemble", "ensemble", []string{"2"}},
	{"actions-ensemble", "ensemble", []string{"x", "left", "k"}},
	{"election-activemq", "foreign", nil},
	{"overview-activemq", "foreign", []string{"1"}},
	{"overview-recording", "replayed", nil},
	{"replication-healthy", "healthy", []string{"3"}},
	{"replication-catching-up", "catching-up", []string{"3"}},
	{"replication-disturbed", "disturbed", []string{"3"}},
	{"logs-story", "story", []string{"4"}},
	{"logs-held", "story", []string{"4", "up", "w"}},
	{"logs-attached", "attached", []string{"4"}},
	{"failovers-none", "attached", []string{"5"}},
	{"failovers-story", "story", []string{"5"}},
	{"failovers-older", "story", []string{"5", "left"}},
	{"lesson", "lesson", []string{"7"}},
	{"lessons", "lesson", []string{"7", "t"}},
	{"lessons-elsewhere", "healthy", []string{"7", "down"}},
	{"queue-none", "healthy", []string{"6"}},
	{"palette", "healthy", []string{":", "k", "i", "l", "l"}},
	{"actions-forecast", "story", []string{"right", "x", "down", "down", "down", "down"}},
}

// scenes are screens that need keys.
var scenes = []struct {
	name, state string
	w, h        int
	level       style.Level
	ascii       bool
	readOnly    bool
	keys        []string
}{
	{name: "chaos-80", state: "healthy", w: 80, h: 24, keys: []string{"x"}},
	{name: "chaos-140", state: "failed-over", w: 140, h: 40, keys: []string{"right", "x"}},
	{name: "chaos-follower-80", state: "failed-over", w: 80, h: 24, keys: []string{"x"}},
	{name: "confirm-80", state: "healthy", w: 80, h: 24, keys: []string{"x", "k"}},
	{name: "quit-80", state: "healthy", w: 80, h: 24, keys: []string{"q"}},
	{name: "help-80", state: "healthy", w: 80, h: 24, keys: []string{"?"}},
	{name: "help-140", state: "healthy", w: 140, h: 40, keys: []string{"?"}},
	{name: "filter-80", state: "healthy", w: 80, h: 24, keys: []string{"/", "o", "r"}},
	{name: "queues-80", state: "healthy", w: 80, h: 24, keys: []string{"down", "down", "s"}},
	{name: "frozen-80", state: "healthy", w: 80, h: 24, keys: []string{" "}},
	{name: "attached-refused-80", state: "attached", w: 80, h: 24, readOnly: true, keys: []string{"x"}},
	{name: "small-46", state: "catching-up", w: 46, h: 12},
	{name: "small-failover-46", state: "failover", w: 46, h: 12},
	{name: "small-queues-60", state: "healthy", w: 60, h: 16, keys: []string{"tab", "tab", "tab", "tab", "tab"}},
	{name: "tiny-24", state: "healthy", w: 24, h: 3},
	{name: "middle-100", state: "catching-up", w: 100, h: 30},
	{name: "wide-200", state: "catching-up", w: 200, h: 60},
	{name: "ascii-80", state: "catching-up", w: 80, h: 24, ascii: true},
	{name: "ascii-failover-140", state: "failover", w: 140, h: 40, ascii: true},
	{name: "mono-80", state: "failed-over", w: 80, h: 24, level: style.Mono},
	{name: "colour-80", state: "failover", w: 80, h: 24, level: style.Colour},
	{name: "colour-140", state: "catching-up", w: 140, h: 40, level: style.Colour},
}

func TestGoldenScenes(t *testing.T) {
	for _, sc := range scenes {
		t.Run(sc.name, func(t *testing.T) {
			snap := tuitest.MustState(sc.state)
			cfg := configFor(style.New(sc.level, false, sc.ascii), snap)
			cfg.ReadOnly = sc.readOnly
			golden(t, sc.name, startModel(cfg, snap, sc.w, sc.h, sc.keys...).View())
		})
	}
}
