package tui

import (
	"fmt"
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/page/chaos"
	"baton/tui/style"
)

// dialog lies over the page and sees keys first.
type dialog interface {
	key(m *Model, msg tea.KeyMsg)
	render(m *Model, f page.Frame) []string
}

func (m *Model) open(d dialog) { m.dialogs = append(m.dialogs, d) }

func (m *Model) close() {
	if n := len(m.dialogs); n > 0 {
		m.dialogs = m.dialogs[:n-1]
	}
}

// confirm asks before something that cannot be taken back.
type confirm struct {
	title  string
	text   []string
	action *keymap.Action[*Model]
	target string
	word   string // to be typed; "" means y
	typed  *input // nil if no word has to be typed
	quits  bool
}

// nameMax bounds what is typed where a node's name is asked for.
const nameMax = 64

func quitText(n int) []string {
	if n == 1 {
		return []string{"1 launched process stops with the console."}
	}
	return []string{fmt.Sprintf("%d launched processes stop with the console.", n)}
}

func (c *confirm) key(m *Model, msg tea.KeyMsg) {
	k := msg.String()
	switch {
	case k == "esc":
		m.close()
	case c.word == "" && (k == "y" || k == "Y"):
		c.accept(m)
	case c.word == "":
		m.close() // anything else is no
	case k == "enter":
		if c.typed.text() == c.word {
			c.accept(m)
		} else {
			m.close()
			m.say("not done: the name did not match", false)
		}
	default:
		c.typed.key(msg)
	}
}

// accept runs the action if it is still allowed: while the question stood, the
// cluster moved on.
func (c *confirm) accept(m *Model) {
	m.close()
	if c.quits {
		m.cmds = append(m.cmds, tea.Quit)
		return
	}
	m.target = c.target
	if ok, why := c.action.Allowed(m.keyView()); !ok {
		m.say("not done: "+why, true)
		return
	}
	c.action.Run(m)
}

func (c *confirm) render(_ *Model, f page.Frame) []string {
	t := f.Theme
	w := min(70, f.W)
	lines := []string{""}
	for _, s := range c.text {
		for i, l := range component.Wrap(s, w-8) {
			lead := "  " + t.Glyphs.Dot + " "
			if i > 0 || len(c.text) == 1 {
				lead = "    "
			}
			lines = append(lines, lead+l)
		}
	}
	lines = append(lines, "")
	if c.word == "" {
		lines = append(lines, "  "+t.Paint(style.Bad, "y")+" yes    "+t.Paint(style.Strong, "N")+" no (any other key)")
	} else {
		lines = append(lines, "  attached cluster: type "+t.Paint(style.Strong, c.word)+" to go on", "  > "+c.typed.render(t),
			"  "+t.Paint(style.Bad, "enter")+" do it    "+t.Paint(style.Strong, "esc")+" cancel")
	}
	lines = append(lines, "")
	box := component.Box{Title: t.Paint(style.Bad, component.CutAround(c.title, max(8, w-10), "", t.Glyphs.Ellipsis)+"?"), Focus: true}
	return box.Render(t, lines, w, min(len(lines)+2, f.H))
}

// menu is the menu of actions: a target, what can be done to it, and the
// forecast for the row that the cursor is on.
type menu struct{ row int }

func (m *Model) openChaos() {
	if t := m.page().Target(m.live); t != "" {
		m.target = t
	}
	if targets := m.live.Targets(); !slices.Contains(targets, m.target) {
		m.target = targets[0]
	}
	m.open(&menu{})
}

// menuRows are the rows of the menu and their verbs: on somebody else's cluster
// those alone that can be done from here at all, and behind them, without verbs,
// what operators do to queues and clients.
func (m *Model) menuRows() (rows []action, verbs []data.Verb) {
	all := data.Verbs()
	for i, a := range m.table.In(keymap.Chaos) {
		if !m.cfg.Launched {
			if ok, _ := m.cfg.Source.Can(all[i].Name); !ok {
				continue
			}
		}
		rows, verbs = append(rows, a), append(verbs, all[i])
	}
	if !m.cfg.Launched && m.cfg.Queues != nil {
		for _, o := range operations {
			a := *m.table.ByID(o.id)
			a.Label, a.Help = o.label, o.help
			rows = append(rows, a)
		}
	}
	return rows, verbs
}

// operations are actions of other screens, as the menu names them.
var operations = []struct{ id, label, help string }{
	{"clients", "disconnect", "choose among those who are connected"},
	{"queue.pause", "pause queue", "stop its deliveries, or let them go on"},
	{"queue.move", "move messages", "to another queue, or dead letters back"},
	{"queue.purge", "purge queue", "remove every message that no consumer has"},
}

// choose does what a row says. What is no verb happens on the screen below, and to no
// queue that is not seen there: then it shows the queues.
func (d *menu) choose(m *Model, a *action) {
	if a.Scope != keymap.Chaos {
		m.close()
	}
	if a.Scope != pageQueue || m.page().Name() == pageQueue {
		m.act(a)
		return
	}
	m.queuePage().Open("")
	m.showName(pageQueue)
	m.say(a.Label+": open one with enter, then press "+a.Key(), false)
}

func (d *menu) key(m *Model, msg tea.KeyMsg) {
	targets := m.live.Targets()
	at := slices.Index(targets, m.target)
	rows, verbs := m.menuRows()
	d.row = min(d.row, len(rows)-1)
	step := 0
	switch k := msg.String(); k {
	case "esc", "x", "q":
		m.close()
	case "left", "shift+tab":
		step = -1
	case "right", "tab":
		step = 1
	case "up":
		d.row = max(0, d.row-1)
	case "down":
		d.row = min(d.row+1, len(rows)-1)
	case "enter":
		d.choose(m, &rows[d.row])
	case "y":
		if d.row < len(verbs) {
			d.copyCommand(m, verbs[d.row])
		}
	default:
		if i := slices.IndexFunc(rows, func(a action) bool { return slices.Contains(a.Keys, k) }); i >= 0 {
			d.choose(m, &rows[i])
		} else {
			m.act(m.table.Find(k, keymap.Chaos)) // which says why not
		}
	}
	if step != 0 && len(targets) > 0 {
		m.target = targets[((at+step)%len(targets)+len(targets))%len(targets)]
	}
}

// copyCommand copies how another terminal does what the cursor is on.
func (d *menu) copyCommand(m *Model, verb data.Verb) {
	if c := verb.Command(m.cfg.CLI, m.target, m.live.Leader); c != "" {
		m.copyText("the command", c)
	}
}

func (d *menu) render(m *Model, f page.Frame) []string {
	f.Snap = m.live // never act on an old picture
	v := m.keyView()
	var rows []chaos.Row
	actions, verbs := m.menuRows()
	for i, a := range actions {
		r := chaos.Row{Key: a.Key(), Label: a.Label, Help: a.Help, Asks: i < len(verbs) && verbs[i].Confirm}
		if ok, why := a.Allowed(v); !ok && i < len(verbs) {
			r.Why = why
		}
		rows = append(rows, r)
	}
	row := min(d.row, len(rows)-1)
	if row >= len(verbs) {
		return chaos.Render(f, m.target, "", rows, row, chaos.Outlook{Lines: []string{m.table.ByID(actions[row].ID).Help}})
	}
	verb := verbs[row]
	return chaos.Render(f, m.target, verb.Aim(m.target), rows, row, chaos.Outlook{Lines: verb.Warning(m.live, m.target), CLI: verb.Command(m.cfg.CLI, m.target, m.live.Leader)})
}

// filterInput is the line in which a filter is typed.
type filterInput struct {
	before string
	*input
}

// filterMax bounds a filter, in characters.
const filterMax = 128

func (m *Model) beginFilter() {
	if p, ok := m.page().(page.Filterer); ok {
		m.input = &filterInput{before: p.Filter(), input: newInput(p.Filter(), filterMax)}
	}
}

func (m *Model) typed(msg tea.KeyMsg) {
	p, ok := m.page().(page.Filterer)
	if !ok {
		m.input = nil
		return
	}
	switch k := msg.String(); {
	case k == "enter":
		m.input = nil
	case k == "esc":
		p.SetFilter(m.input.before)
		m.input = nil
	default:
		m.input.key(msg)
		p.SetFilter(m.input.text())
	}
}
