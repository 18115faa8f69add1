package tui

import (
	"cmp"
	"fmt"
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
)

// The keys that screens mention in their borders.
const (
	filterKey = "/"
	sortKey   = "s"
)

// activeKeys returns the global bindings in display order, with the given local bindings inserted
// after the search keys. The help and quit bindings are always the first two.
func (m *Model) activeKeys(local keymap.Map) keymap.Map {
	state := m.router.currentState()
	return slices.Concat(
		keymap.Map{
			{Keys: []string{"?"}, Label: "help", Help: "show or hide this help", InFooter: true, Run: m.openHelp},
			{Keys: []string{"q"}, Label: "quit", Help: "leave; asks first when launched nodes would stop", InFooter: true, Run: m.requestQuit},
		}.WithTopic("leave"),
		m.navigationKeys(state).WithTopic("open"),
		m.searchKeys(state).WithTopic("find"),
		local,
		m.exportKeys(state).WithTopic("do"),
		m.router.screenKeys().WithTopic("screens"),
		m.playback.KeyMap().WithTopic("time"),
		m.router.collectKeys(keymap.Global),
		m.movementKeys().WithTopic("move"),
		keymap.Map{
			{Keys: []string{"ctrl+l"}, Label: "redraw", Help: "draw the whole screen again", Run: func() tea.Cmd { return tea.ClearScreen }},
			{Keys: []string{"ctrl+z"}, Label: "suspend", Help: "back to the shell; fg returns (launched nodes go on)", Run: m.suspendToShell},
		}.WithTopic("leave"),
	)
}

func (m *Model) navigationKeys(state page.State) keymap.Map {
	return keymap.Map{
		{Keys: []string{"enter", "d"}, Label: "open", Help: "open what has the focus: details, messages, a screen",
			InFooter: true, FooterLabel: component.Cut(state.Link.Label, 24, m.ctx.Theme.Glyphs.Ellipsis),
			Disabled: keymap.Unless(state.Link.Screen != "", "nothing to open has the focus: tab or the mouse choose"),
			Run:      func() tea.Cmd { return m.ctx.Open(state.Link) }},
		m.menu.OpenBinding(state.Node),
		{Keys: []string{"i"}, Label: "explain", Help: "explain what has the focus, and its words", InFooter: true, Run: m.openExplanation},
		{Keys: []string{"l"}, Label: "logs", Help: "logs of the node under the cursor", Disabled: m.ctx.NoSnapshot(),
			Run: func() tea.Cmd { return m.ctx.Open(page.Link{Screen: page.LogsScreen, Item: state.Node}) }},
		{Keys: []string{"esc"}, Label: "back", Help: "close, clear the filter, go back, go live", Run: m.goBack},
	}
}

func (m *Model) searchKeys(state page.State) keymap.Map {
	noSort := keymap.Unless(state.Sortable, "this screen has no rows to sort: 6 lists the queues")
	noFilter := keymap.Unless(state.Filterable, "nothing can be searched here: 4 has the logs, 6 the queues")
	find := func(step page.FindMsg) func() tea.Cmd {
		if state.Filter == "" {
			return func() tea.Cmd {
				return m.ctx.Status.Info("first / and a text; then n and N go from one match to the next")
			}
		}
		return m.sendAction(step)
	}
	return keymap.Map{
		{Keys: []string{filterKey}, Label: "filter", Help: "show only what contains a text", InFooter: true, Disabled: noFilter, Run: func() tea.Cmd {
			m.filter = newFilterBar(m.ctx.Screen, state.Filter)
			return nil
		}},
		{Keys: []string{"n"}, Label: "next match", Help: "next match; in logs among all lines", Disabled: noFilter, Run: find(1)},
		{Keys: []string{"N"}, Label: "match before", Help: "match before", Disabled: noFilter, Run: find(-1)},
		{Keys: []string{sortKey}, Label: "sort", Help: "order the queues by the next column", InFooter: true, Disabled: noSort, Run: m.sendAction(page.SortMsg{})},
		{Keys: []string{"S"}, Label: "reverse", Help: "turn the order round", Disabled: noSort, Run: m.sendAction(page.SortMsg{Reverse: true})},
		{Keys: []string{paletteKey}, Label: "command", Help: "find any action by its name and do it", InFooter: true,
			Run: func() tea.Cmd { return m.ctx.OpenDialog(dialog.NewPalette(m.paletteEntries, m.ctx.Run)) }},
	}
}

func (m *Model) exportKeys(state page.State) keymap.Map {
	noExport := m.ctx.ExportDisabled()
	return keymap.Map{
		m.menu.UndoBinding(),
		{Keys: []string{"E"}, Label: "export", Help: "write a report of this run, with a picture", InFooter: true, Disabled: noExport, Run: m.saveReport},
		{Keys: []string{"y"}, Label: "copy", Help: "copy what is selected: a message, a log line, a report", Disabled: m.ctx.NoSnapshot(),
			Run: func() tea.Cmd { return copySelection(m.ctx, state) }},
		{Keys: []string{"ctrl+s"}, Label: "picture", Help: "save this screen as SVG and text", Disabled: noExport, Run: m.saveScreenshot},
	}
}

func (m *Model) movementKeys() keymap.Map {
	move := func(msg page.MoveMsg, label, help string, keys ...string) keymap.Binding {
		return keymap.Binding{Keys: keys, Label: label, Help: help, InFooter: msg == page.NextPane, Disabled: m.ctx.NoSnapshot(), Run: m.sendAction(msg)}
	}
	return keymap.Map{
		move(page.NextPane, "next pane", "focus the next pane", "tab"),
		move(page.PrevPane, "pane back", "focus the previous pane", "shift+tab"),
		move(page.Left, "left", "previous node", "left", "h"),
		move(page.Right, "right", "next node", "right"),
		move(page.Up, "up", "one row up", "up", "k"),
		move(page.Down, "down", "one row down", "down", "j"),
		move(page.PageUp, "page up", "one page up", "pgup", "ctrl+u"),
		move(page.PageDown, "page down", "one page down", "pgdown", "ctrl+d"),
		move(page.Top, "top", "first row, oldest event", "home", "g"),
		move(page.Bottom, "bottom", "last row, newest event", "end", "G"),
		{Keys: []string{"m"}, Label: "mouse", Help: "mouse on or off; off lets the terminal select text", Run: m.toggleMouse},
	}
}

// sendAction returns an action that delivers msg to the current screen.
func (m *Model) sendAction(msg tea.Msg) func() tea.Cmd {
	return func() tea.Cmd { return m.router.sendToCurrent(msg) }
}

func (m *Model) openHelp() tea.Cmd {
	return m.ctx.OpenDialog(&dialog.Help{Topics: m.activeKeys(m.router.localKeys()).Topics(), Forward: m.handleKey})
}

func (m *Model) openExplanation() tea.Cmd {
	e := m.router.currentState().Explanation
	if s := m.router.screens[m.router.current]; e.Title == "" {
		e = dialog.Explanation{Title: s.Name, Text: s.Help}
	}
	return m.ctx.OpenDialog(&dialog.Explain{Explanation: e, Forward: m.handleKey})
}

// paletteKey opens the command palette.
const paletteKey = ":"

func (m *Model) paletteEntries() []dialog.Entry {
	var entries []dialog.Entry
	for _, b := range m.activeKeys(m.router.localKeys()) {
		if b.Disabled = m.ctx.Refusal(b); b.Key() != paletteKey {
			entries = append(entries, dialog.Entry{Binding: b, Name: b.Label})
		}
	}
	return append(entries, m.menu.PaletteEntries()...)
}

// goBack handles the esc key. It ends a replay, or undoes a navigation step, or ends a freeze.
func (m *Model) goBack() tea.Cmd {
	if !m.playback.Replaying() {
		if cmd, ok := m.router.goBack(); ok || !m.playback.Frozen() {
			return cmd
		}
	}
	return m.playback.GoLive()
}

func (m *Model) toggleMouse() tea.Cmd {
	if m.mouse = !m.mouse; m.mouse {
		return tea.Batch(tea.EnableMouseCellMotion, m.ctx.Status.Info("mouse on; shift or option and drag selects text"))
	}
	return tea.Batch(tea.DisableMouse, m.ctx.Status.Info("mouse off; the terminal selects text"))
}

// foreignKeyHints maps keys that are common in other programs to the equivalent in this console.
var foreignKeyHints = map[string]string{
	"ctrl+k": "x, then k kills the node under the cursor", "K": "x, then k kills the node under the cursor", "R": "x, then R restarts the node under the cursor",
	"p": "x, then p pauses the node under the cursor", "e": "E writes a report; queues are changed on their own screen", "z": "U takes the last action back",
	"r": "the screen refreshes by itself", "ctrl+r": "the screen refreshes by itself", "f5": "the screen refreshes by itself",
	"f": "/ filters, and 4 has the logs", "ctrl+f": "/ filters", "f1": "? is the help", "f10": "q leaves", "ctrl+w": "q leaves",
	"backspace": "esc goes back", "o": "enter opens what has the focus", "w": "the table uses the whole width: 6 has all queues",
}

// unboundKeyHint returns the status message for a key that has no binding.
func unboundKeyHint(key string, screens int) string {
	if key == "0" {
		return fmt.Sprintf("1 to %d show the screens", min(screens, 9))
	}
	return cmp.Or(foreignKeyHints[key], keymap.KeyName(key)+" does nothing here: ? lists the keys, : finds an action by its name")
}
