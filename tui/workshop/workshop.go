// Package workshop runs a workshop in which each participant has a demo cluster. A [Room] assigns
// the clusters to SSH logins. The trainer's screen lists all seats and can inject the same fault
// into every cluster.
package workshop

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
	"baton/tui/terminal"
)

// Seat is the state of one participant's cluster.
type Seat struct {
	Number     int
	Login      string // SSH login; "" if the seat is free
	Consoles   int    // number of open consoles
	BasePort   int
	StartError string         // error from starting the cluster; "" if none
	Snapshot   *data.Snapshot // latest snapshot; nil before the first one
}

// Config configures the trainer's screen. All function fields are required.
type Config struct {
	Seats func() []Seat // returns the seats in order; must not block
	// InjectFault injects a fault into every cluster and returns a one-line summary.
	InjectFault func(ctx context.Context, verb, target string) string
	SSHInfo     func() *data.SSHInfo // returns the connection details; may return nil
	Budget      string               // one-line summary of the host resources that the workshop needs
	Theme       style.Theme
}

// refresh is the redraw interval of the seat table.
const refresh = 500 * time.Millisecond

// faultTimeout limits the time for injecting a fault into all clusters.
const faultTimeout = 30 * time.Second

type (
	tickMsg        struct{}
	faultResultMsg struct{ text string }
)

// Model is the Bubble Tea model of the trainer's screen.
type Model struct {
	ctx         context.Context // parent context for fault injection
	cfg         Config
	w, h        int
	cursor      page.Cursor
	menu        bool
	verb        page.Cursor
	target      int // selected fault target, as an index into targets
	confirmQuit bool
	status      string
}

// targets lists the fault targets that exist in every cluster.
var targets = []string{"leader", "follower"}

// New returns the model of the trainer's screen.
func New(ctx context.Context, cfg Config) *Model {
	if cfg.Theme.Glyphs.Leader == "" {
		cfg.Theme = style.New(cfg.Theme.Level, cfg.Theme.Light, cfg.Theme.ASCII)
	}
	return &Model{ctx: ctx, cfg: cfg, w: 80, h: 24}
}

// Run shows the trainer's screen until the trainer quits or ctx is done.
func Run(ctx context.Context, cfg Config) error {
	if err := tui.CheckTerminal(os.Stdin, os.Stdout); err != nil {
		return err
	}
	_, err := terminal.NewProgram(New(ctx, cfg), os.Stdin, tea.WithAltScreen(), tea.WithContext(ctx)).Run()
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func tick() tea.Cmd { return tea.Tick(refresh, func(time.Time) tea.Msg { return tickMsg{} }) }

// Init implements tea.Model.
func (m *Model) Init() tea.Cmd { return tick() }

// Update implements tea.Model.
func (m *Model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		m.w, m.h = terminal.LimitSize(msg.Width, msg.Height)
	case tickMsg:
		return m, tick()
	case faultResultMsg:
		m.status = msg.text
	case tea.KeyMsg:
		return m, m.handleKey(msg.String())
	}
	return m, nil
}

func (m *Model) handleKey(k string) tea.Cmd {
	move, ok := page.ListKeys[k]
	switch {
	case m.confirmQuit:
		m.confirmQuit = false
		if k == "y" || k == "ctrl+c" {
			return tea.Quit
		}
	case k == "q" && !m.menu || k == "ctrl+c":
		m.confirmQuit = true
	case m.menu && ok:
		m.verb.Move(move, len(data.Verbs()), 10)
	case m.menu && (k == "left" || k == "right" || k == "tab"):
		m.target = 1 - m.target
	case m.menu && k == "enter":
		m.menu = false
		return m.injectFault(data.Verbs()[m.verb.At])
	case m.menu:
		m.menu = false
	case ok:
		m.cursor.Move(move, len(m.cfg.Seats()), m.h-6)
	case k == "x":
		m.menu = true
	}
	return nil
}

func (m *Model) injectFault(v data.Verb) tea.Cmd {
	target := v.EffectiveTarget(targets[m.target])
	m.status = "applying " + v.Name + " " + target + " to all seats" + m.cfg.Theme.Glyphs.Ellipsis
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(m.ctx, faultTimeout)
		defer cancel()
		return faultResultMsg{m.cfg.InjectFault(ctx, v.Name, target)}
	}
}

// View implements tea.Model.
func (m *Model) View() string {
	t := m.cfg.Theme
	seats := m.cfg.Seats()
	taken := 0
	for _, s := range seats {
		if s.Login != "" {
			taken++
		}
	}
	title := " " + t.Paint(style.Strong, "baton workshop") + fmt.Sprintf("  %d of %d seats taken", taken, len(seats))
	lines := []string{component.FitSpread(m.w, [2]string{title, m.cfg.Budget + " "}, [2]string{title, ""})}
	if a := m.cfg.SSHInfo(); a != nil {
		join, key := " "+t.Paint(style.Accent, a.Command), t.Paint(style.Dim, " host key "+a.Fingerprint)
		if component.Width(join)+component.Width(key) < m.w { // the host key fingerprint fits on the same line
			join, key = join+" "+key, ""
		}
		if lines = append(lines, join); key != "" {
			lines = append(lines, key)
		}
	}
	table := component.Box{Title: t.Paint(style.Strong, "seats"), Focus: !m.menu}
	height := m.h - len(lines) - 1
	rows := m.seatRows(seats)
	show := max(1, height-3)
	from := component.Scroll(m.cursor.At, show, len(rows)-1)
	shown := append([]string{rows[0]}, rows[1+from:min(len(rows), 1+from+show)]...)
	lines = append(lines, table.Render(t, shown, m.w, height)...)
	lines = append(lines, m.footerLine())
	if m.menu {
		box := m.faultMenu()
		lines = component.Overlay(lines, box, max(0, (m.w-component.Width(box[0]))/2), max(0, (m.h-len(box))/2), m.w)
	}
	return component.Finalize(t, lines, m.w, m.h)
}

func (m *Model) footerLine() string {
	t := m.cfg.Theme
	switch {
	case m.confirmQuit:
		return t.Paint(style.Bad, " stop all clusters and quit?") + "  y quit   any other key cancels"
	case m.status != "":
		return " " + component.Cut(t.Paint(style.Accent, m.status), m.w-30, t.Glyphs.Ellipsis) + t.Paint(style.Dim, "   x inject fault   q quit")
	}
	return " " + t.Paint(style.Strong, "x") + t.Paint(style.Dim, " inject a fault into all clusters   ") + t.Paint(style.Strong, "q") + t.Paint(style.Dim, " quit")
}

// seatRows returns the table header and one line per seat.
func (m *Model) seatRows(seats []Seat) []string {
	t := m.cfg.Theme
	cells := func(lead string, c ...string) string {
		widths := []int{3, 13, 10, 7, 6, 10, 8, 5, 20}
		line := lead
		if m.w < 90 { // omit the PORTS column on narrow terminals
			c = c[:min(len(c), len(widths))]
		}
		for i, s := range c {
			if i < len(widths) {
				s = component.Cut(s, widths[i]-1, t.Glyphs.Ellipsis)
			}
			if i < len(c)-1 {
				s = component.Pad(s, widths[i])
			}
			line += s
		}
		return line
	}
	out := []string{t.Paint(style.Dim, cells("  ", "#", "LOGIN", "HEALTH", "LEADER", "EPOCH", "FAILOVERS", "LAST", "LOST", "LESSON", "PORTS"))}
	for i, s := range seats {
		lead := component.CursorMark(t, i == m.cursor.At)
		login := s.Login
		switch {
		case login == "":
			out = append(out, cells(lead, fmt.Sprint(s.Number), t.Paint(style.Dim, "free")))
			continue
		case s.StartError != "":
			out = append(out, lead+fmt.Sprintf("%-3d%s ", s.Number, component.Pad(login, 12))+t.Paint(style.Bad, s.StartError))
			continue
		case s.Consoles == 0:
			login += " (left)"
		}
		if s.Snapshot == nil {
			out = append(out, cells(lead, fmt.Sprint(s.Number), login, t.Paint(style.Warn, "starting")))
			continue
		}
		out = append(out, cells(lead, append([]string{fmt.Sprint(s.Number), login}, m.clusterCells(s)...)...))
	}
	return out
}

// clusterCells returns the table cells that describe the cluster of a seat.
func (m *Model) clusterCells(s Seat) []string {
	t, snap := m.cfg.Theme, s.Snapshot
	_, role := page.HealthStyle(t, snap.Health)
	count, last := 0, ""
	for _, r := range snap.Failovers {
		if r.FalseAlarm() {
			continue
		}
		count++
		last = "ongoing"
		if r.Done() {
			last = component.Span(r.FirstReceipt.Sub(r.Fault))
		}
	}
	lost := t.Paint(style.Good, "0")
	if snap.Ledger.Lost > 0 {
		lost = t.Paint(style.Bad, fmt.Sprint(snap.Ledger.Lost))
	}
	taken := ""
	if l := snap.Lesson; l != nil && l.Name != "" {
		taken = fmt.Sprintf("%s %d/%d", l.Name, min(l.Step+1, len(l.Steps)), len(l.Steps))
		if l.Step >= len(l.Steps) {
			taken = l.Name + " " + t.Glyphs.OK
		}
	}
	return []string{t.Paint(role, strings.ToLower(snap.Health.Label())), snap.Leader, fmt.Sprint(snap.Epoch), fmt.Sprint(count), last, lost, taken, fmt.Sprint(s.BasePort)}
}

// faultMenu renders the menu of faults that can be injected into all clusters.
func (m *Model) faultMenu() []string {
	t, verbs := m.cfg.Theme, data.Verbs()
	show := max(1, min(len(verbs), m.h-8))
	from := component.Scroll(m.verb.At, show, len(verbs))
	line := "  target: "
	for i, name := range targets {
		if i == m.target {
			name = t.Paint(style.Badge, " "+name+" ")
		}
		line += name + "  "
	}
	lines := []string{line, ""}
	for i := from; i < min(len(verbs), from+show); i++ {
		lead := component.CursorMark(t, i == m.verb.At)
		lines = append(lines, lead+t.Paint(style.Strong, component.Pad(verbs[i].Name, 17))+verbs[i].Help)
	}
	box := component.Box{Title: t.Paint(style.Strong, "inject a fault into all clusters"), Footer: t.Paint(style.Dim, "enter apply  ←→ target  esc close"), Focus: true}
	return box.Render(t, lines, min(76, m.w), len(lines)+2)
}
