package tui

import (
	"slices"
	"strconv"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/data"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/page/logs"
)

type action = keymap.Action[*Model]

// actions is the table of everything a user can do. No action outside the
// menu of faults changes the cluster: no single key on a page can hurt.
func actions() keymap.Table[*Model] {
	about := keymap.About[*Model]
	t := about("leave",
		action{ID: "help", Keys: []string{"?"}, Label: "help", Help: "show or hide this help", Short: true, Run: func(m *Model) { m.open(&help{}) }},
		action{ID: "quit", Keys: []string{"q"}, Label: "quit", Help: "leave; asks first when launched nodes would stop", Short: true, Run: (*Model).quit},
	)
	t = append(t, about("open", openActions()...)...)
	t = append(t, about("find", findActions()...)...)
	t = append(t, pageActions()...)
	t = append(t, about("do", savingActions()...)...)
	t = append(t, about("screens", screenActions()...)...)
	t = append(t, about("time", timeActions()...)...)
	t = append(t, lessonActions()...)
	t = append(t, about("do", queueActions()...)...)
	t = append(t, about("move", moveActions()...)...)
	t = append(t, about("leave",
		action{ID: "redraw", Keys: []string{"ctrl+l"}, Label: "redraw", Help: "draw the whole screen again", Run: func(m *Model) { m.cmds = append(m.cmds, tea.ClearScreen) }},
		action{ID: "suspend", Keys: []string{"ctrl+z"}, Label: "suspend", Help: "back to the shell; fg returns (launched nodes go on)", Run: (*Model).suspend},
	)...)
	return append(t, faults()...)
}

// screenActions show the screens.
func screenActions() []action {
	var t []action
	for i, name := range pageNames {
		t = append(t, action{ID: "page." + name, Keys: []string{strconv.Itoa(i + 1)}, Label: name, Help: pageHelp[name],
			Run: func(m *Model) {
				if i == m.shown && name == pageQueue {
					m.queuePage().Open("") // back to all of them
				}
				m.show(i)
			}})
	}
	return t
}

// openActions lead to what is under the cursor, and back.
func openActions() []action {
	opens := func(v keymap.View) (bool, string) {
		return v.Opens != "", "nothing to open has the focus: tab or the mouse choose"
	}
	return []action{
		{ID: "open", Keys: []string{"enter", "d"}, Label: "open", Help: "open what has the focus: details, messages, a screen", Short: true, Enabled: opens, Run: (*Model).openFocused},
		{ID: "chaos", Keys: []string{"x"}, Label: "actions", Help: "what can be done to nodes, links, disks and load", Short: true,
			Enabled: func(v keymap.View) (bool, string) {
				switch {
				case v.ReadOnly:
					return false, v.Refusal()
				case v.Snap == nil || len(v.Snap.Targets()) == 0:
					return false, "no node is known yet"
				}
				return true, ""
			}, Run: (*Model).openChaos},
		{ID: "explain", Keys: []string{"i"}, Label: "explain", Help: "explain what has the focus, and its words", Short: true, Run: func(m *Model) { m.open(&explained{}) }},
		{ID: "logs", Keys: []string{"l"}, Label: "logs", Help: "logs of the node under the cursor", Enabled: hasSnap, Run: func(m *Model) {
			m.goTo(page.Place{Screen: pageLogs, Subject: m.page().Target(m.snap())}, false)
		}},
		{ID: "back", Keys: []string{"esc"}, Label: "back", Help: "close, clear the filter, go back, go live", Run: (*Model).back},
	}
}

// findActions search and order rows.
func findActions() []action {
	on := func(why string, pages ...string) func(keymap.View) (bool, string) {
		return func(v keymap.View) (bool, string) { return v.Snap != nil && slices.Contains(pages, v.Page), why }
	}
	rows := on("this screen has no rows to sort: 6 lists the queues", "overview", "queues")
	lines := on("nothing can be searched here: 4 has the logs, 6 the queues", "overview", "queues", pageLogs)
	find := func(step int) func(*Model) {
		return func(m *Model) {
			p, ok := m.page().(page.Finder)
			if f, _ := m.page().(page.Filterer); !ok || f == nil || f.Filter() == "" {
				m.say("first / and a text; then n and N go from one match to the next", false)
				return
			}
			if text := p.Find(step, m.frame()); text != "" {
				m.say(text, false)
			}
		}
	}
	return []action{
		{ID: "filter", Keys: []string{"/"}, Label: "filter", Help: "show only what contains a text", Short: true, Enabled: lines, Run: (*Model).beginFilter},
		{ID: "find.next", Keys: []string{"n"}, Label: "next match", Help: "next match; in logs among all lines", Enabled: lines, Run: find(1)},
		{ID: "find.prev", Keys: []string{"N"}, Label: "match before", Help: "match before", Enabled: lines, Run: find(-1)},
		{ID: "sort", Keys: []string{"s"}, Label: "sort", Help: "order the queues by the next column", Short: true, Enabled: rows,
			Run: func(m *Model) { m.say("sorted by "+m.page().(page.Sorter).NextSort(), false) }},
		{ID: "sort.reverse", Keys: []string{"S"}, Label: "reverse", Help: "turn the order round", Enabled: rows,
			Run: func(m *Model) { m.say("sorted by "+m.page().(page.Sorter).Reverse(), false) }},
		{ID: "palette", Keys: []string{":"}, Label: "command", Help: "find any action by its name and do it", Short: true, Run: (*Model).openPalette},
	}
}

// pageActions belong to one screen each.
func pageActions() []action {
	return []action{
		{ID: "election.raw", Keys: []string{"v"}, Label: "raw", Help: "the selected member as ZooKeeper holds it, or the decision", Scope: "election", Short: true, Run: pressed("election.raw")},
		{ID: "replication.scale", Keys: []string{"v"}, Label: "scale", Help: "one scale for the lag of all followers, or one for each", Scope: "replication", Short: true, Run: pressed("replication.scale")},
		{ID: "logs.follow", Keys: []string{"f"}, Label: "follow", Help: "hold the lines, or follow them again", Scope: pageLogs, Short: true, Enabled: hasSnap, Run: pressed("logs.follow")},
		{ID: "logs.level", Keys: []string{"v"}, Label: "level", Help: "show lines from the next level up", Scope: pageLogs, Short: true, Enabled: hasSnap, Run: pressed("logs.level")},
		{ID: "logs.wrap", Keys: []string{"w"}, Label: "wrap", Help: "break long lines, or cut them", Scope: pageLogs, Short: true, Enabled: hasSnap, Run: pressed("logs.wrap")},
		{ID: "logs.about", Keys: []string{"d"}, Label: "details", Help: "show or hide the details of the chosen node", Scope: pageLogs, Short: true, Enabled: hasSnap, Run: pressed("logs.about")},
	}
}

// moveActions move the focus and the cursor.
func moveActions() []action {
	return []action{
		{ID: "pane.next", Keys: []string{"tab"}, Label: "next pane", Help: "focus the next pane", Short: true, Enabled: hasSnap, Run: move(page.NextPane)},
		{ID: "pane.prev", Keys: []string{"shift+tab"}, Label: "pane back", Help: "focus the previous pane", Enabled: hasSnap, Run: move(page.PrevPane)},
		{ID: "left", Keys: []string{"left", "h"}, Label: "left", Help: "previous node", Enabled: hasSnap, Run: move(page.Left)},
		{ID: "right", Keys: []string{"right"}, Label: "right", Help: "next node", Enabled: hasSnap, Run: move(page.Right)},
		{ID: "up", Keys: []string{"up", "k"}, Label: "up", Help: "one row up", Enabled: hasSnap, Run: move(page.Up)},
		{ID: "down", Keys: []string{"down", "j"}, Label: "down", Help: "one row down", Enabled: hasSnap, Run: move(page.Down)},
		{ID: "pageup", Keys: []string{"pgup", "ctrl+u"}, Label: "page up", Help: "one page up", Enabled: hasSnap, Run: move(page.PageUp)},
		{ID: "pagedown", Keys: []string{"pgdown", "ctrl+d"}, Label: "page down", Help: "one page down", Enabled: hasSnap, Run: move(page.PageDown)},
		{ID: "top", Keys: []string{"home", "g"}, Label: "top", Help: "first row, oldest event", Enabled: hasSnap, Run: move(page.Top)},
		{ID: "bottom", Keys: []string{"end", "G"}, Label: "bottom", Help: "last row, newest event", Enabled: hasSnap, Run: move(page.Bottom)},
		{ID: "mouse", Keys: []string{"m"}, Label: "mouse", Help: "mouse on or off; off lets the terminal select text", Run: (*Model).toggleMouse},
	}
}

// savingActions take back what was done, and take something out of the console.
func savingActions() []action {
	files := func(v keymap.View) (bool, string) { return v.Snap != nil && v.Files, "nothing can be saved from here" }
	return []action{
		{ID: "undo", Keys: []string{"U"}, Label: "undo", Help: "take the last action back: start what was killed, heal what was cut", Mutates: true,
			Enabled: func(v keymap.View) (bool, string) { return v.Undo != "", "nothing to take back" }, Run: (*Model).undoLast},
		{ID: "export", Keys: []string{"E"}, Label: "export", Help: "write a report of this run, with a picture", Short: true, Enabled: files, Run: (*Model).export},
		{ID: "copy", Keys: []string{"y"}, Label: "copy", Help: "copy what is selected: a message, a log line, a report", Enabled: hasSnap, Run: (*Model).copySelected},
		{ID: "picture", Keys: []string{"ctrl+s"}, Label: "picture", Help: "save this screen as SVG and text", Enabled: files, Run: (*Model).picture},
	}
}

func move(c page.Command) func(*Model) {
	return func(m *Model) { m.page().Command(c, m.frame()) }
}

// pressed hands an action of a page to the page.
func pressed(id string) func(*Model) {
	return func(m *Model) {
		if p, ok := m.page().(page.Presser); ok {
			if text := p.Press(id, m.frame()); text != "" {
				m.say(text, false)
			}
		}
	}
}

func hasSnap(v keymap.View) (bool, string) { return v.Snap != nil, "nothing is known yet" }

// faults are the actions of the menu, one for each verb that the data layer knows.
func faults() []action {
	var out []action
	for _, v := range data.Verbs() {
		out = append(out, action{
			ID: "do." + v.Name, Keys: []string{v.Key}, Label: v.Label, Help: v.Help, Scope: keymap.Chaos, Mutates: true, Whole: v.Scope == data.ScopeCluster,
			Enabled: possible(v),
			Danger:  func(k keymap.View) []string { return v.Warning(k.Snap, k.Target) },
			Run:     func(m *Model) { m.do(v.Name, v.Aim(m.target)) },
		})
	}
	return out
}

// possible says whether a verb can be done to the target now.
func possible(verb data.Verb) func(keymap.View) (bool, string) {
	return func(v keymap.View) (bool, string) {
		if v.Snap == nil || v.Target == "" && verb.Scope != data.ScopeCluster {
			return false, "no target"
		}
		if v.Can != nil {
			if ok, why := v.Can(verb.Name); !ok {
				return false, why
			}
		}
		return verb.Fits(v.Snap, v.Target)
	}
}

func (m *Model) toggleMouse() {
	m.mouse = !m.mouse
	if m.mouse {
		m.cmds = append(m.cmds, tea.EnableMouseCellMotion)
		m.say("mouse on; shift or option and drag selects text", false)
		return
	}
	m.cmds = append(m.cmds, tea.DisableMouse)
	m.say("mouse off; the terminal selects text", false)
}

// back undoes the last step: what is shown again ends, a filter is cleared, a
// queue is left, the screen is shown from which this one was opened.
func (m *Model) back() {
	if m.film != nil {
		m.goLive()
		return
	}
	p, filters := m.page().(page.Filterer)
	switch n := len(m.trail); {
	case filters && p.Filter() != "" && m.page().Name() != pageQueue:
		p.SetFilter("")
	case n > 0:
		if m.page().Name() == pageQueue {
			m.queuePage().Open("")
		}
		m.shown, m.trail = m.trail[n-1], m.trail[:n-1]
	case m.page().Name() == pageQueue:
		m.queuePage().Open("")
	case m.shown != 0:
		m.shown = 0
	case m.frozen != nil:
		m.goLive()
	}
}

// opens is what enter opens now.
func (m *Model) opens() page.Place {
	s := m.snap()
	if s == nil {
		return page.Place{}
	}
	if p, ok := m.page().(page.Opener); ok {
		return p.Opens(s)
	}
	if n := m.page().Target(s); n != "" && m.page().Name() != pageLogs {
		return page.Place{Screen: pageLogs, Subject: n, Label: n + ": details"}
	}
	return page.Place{}
}

func (m *Model) openFocused() { m.goTo(m.opens(), true) }

// goTo shows a place; esc comes back.
func (m *Model) goTo(p page.Place, details bool) {
	trail := append(m.trail, m.shown)
	switch p.Screen {
	case "":
		return
	case pageQueue:
		switch {
		case m.cfg.Queues == nil:
			m.say("messages cannot be looked at from here", false)
			return
		case p.Subject == "":
			m.say("choose a queue first", false)
			return
		}
		m.queuePage().Open(p.Subject)
		m.browse(true)
	case pageLogs:
		for _, x := range m.pages {
			if l, ok := x.(*logs.Page); ok {
				l.Show(p.Subject, details)
			}
		}
	}
	m.showName(p.Screen)
	m.trail = trail
}

// habits are keys of other consoles, and how it is done here.
var habits = map[string]string{
	"ctrl+k": "x, then k kills the node under the cursor", "K": "x, then k kills the node under the cursor", "R": "x, then R restarts the node under the cursor",
	"p": "x, then p pauses the node under the cursor", "e": "E writes a report; queues are changed on their own screen", "z": "U takes the last action back",
	"r": "the screen refreshes by itself", "ctrl+r": "the screen refreshes by itself", "f5": "the screen refreshes by itself",
	"0": "1 to 7 show the screens", "f": "/ filters, and 4 has the logs", "ctrl+f": "/ filters", "f1": "? is the help", "f10": "q leaves", "ctrl+w": "q leaves",
	"backspace": "esc goes back", "o": "enter opens what has the focus", "w": "the table uses the whole width: 6 has all queues",
}

// unknown says what to press instead of a key that does nothing here.
func (m *Model) unknown(k string) {
	if text, ok := habits[k]; ok {
		m.say(text, false)
		return
	}
	m.say(keymap.KeyName(k)+" does nothing here: ? lists the keys, : finds an action by its name", false)
}
