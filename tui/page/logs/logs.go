// Package logs implements the log screen. It merges the output of all processes by time, and filters
// it by source, level and text. It can also show the details of one node.
package logs

import (
	"slices"
	"strings"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
)

// Screen is the registry entry of this screen.
var Screen = page.Screen{
	Name:  page.LogsScreen,
	Help:  "merged logs of all processes",
	Nouns: []string{"event", "error"},
	New: func(ctx *page.Context) page.Page {
		return &Page{ctx: ctx, minLevel: slices.Index(levels, data.LevelInfo)}
	},
}

var explanation = dialog.Explanation{
	Title: "logs",
	Text: "This screen merges the logs of all processes by time. A horizontal line marks the end of a failover. " +
		"Press / to search and n to see each match in context.",
	Terms: []string{"suspected", "sealed", "promoted"},
}

// Page is the model of the log screen.
type Page struct {
	ctx         *page.Context
	minLevel    int    // lowest log level shown, as an index into levels
	logSource   string // selected log source; empty shows all
	filter      component.Pattern
	wrap        bool
	showDetails bool // show the details of the selected node
	showContext bool // highlight matches instead of hiding the other lines
	cache       lineCache

	paused       bool      // automatic scrolling to new lines is off
	pausedAt     time.Time // time of the last visible line while paused
	pausedSeq    uint64    // sequence number of the last visible line while paused
	totalAtPause uint64    // total number of lines at the start of the pause
}

// Init implements [tea.Model].
func (p *Page) Init() tea.Cmd { return nil }

// View implements [tea.Model].
func (p *Page) View() string { return page.JoinLines(p.render(p.ctx.Frame)) }

// Update implements [tea.Model].
func (p *Page) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case page.MoveMsg:
		p.moveCursor(msg, p.ctx.Frame)
	case page.OpenMsg:
		p.logSource = msg.Item
		p.showDetails = msg.Details
		p.paused = false
	case page.FilterMsg:
		p.filter = component.NewPattern(string(msg))
		p.showContext = false
	case page.FindMsg:
		if !p.findMatch(int(msg), p.ctx.Frame) {
			return p, p.ctx.Status.Info("no matches; press esc to clear the search")
		}
	}
	return p, nil
}

// KeyMap implements [page.Page].
func (p *Page) KeyMap() keymap.Map {
	return keymap.Map{
		{
			Keys:     []string{"f"},
			Label:    "follow",
			Help:     "pause or resume automatic scrolling",
			InFooter: true,
			Run:      p.toggleFollow,
		},
		{
			Keys:     []string{"v"},
			Label:    "level",
			Help:     "change the minimum log level",
			InFooter: true,
			Run:      p.cycleLevel,
		},
		{
			Keys:     []string{"w"},
			Label:    "wrap",
			Help:     "wrap or truncate long lines",
			InFooter: true,
			Run:      keymap.Toggle(&p.wrap),
		},
		{
			Keys:     []string{"d"},
			Label:    "details",
			Help:     "show or hide the selected node's details",
			InFooter: true,
			Run:      p.toggleDetails,
		},
	}
}

// State implements [page.Page].
func (p *Page) State() page.State {
	s := page.State{
		Title:       "logs",
		Explanation: explanation,
		Sideways:    "source",
		Filterable:  true,
		Filter:      p.filter.String(),
		Selection:   p.selectedLine,
	}
	if p.ctx.Snap.NodeByID(p.logSource) != nil {
		s.Node = p.logSource
	}
	return s
}

// toggleFollow resumes automatic scrolling, or pauses it at the newest visible line.
func (p *Page) toggleFollow() tea.Cmd {
	if p.paused {
		p.paused = false
		return p.ctx.Status.Info("following the log")
	}
	lines, _ := p.visibleLines(p.ctx.Snap)
	if len(lines) == 0 {
		return nil
	}
	p.pauseAt(lines[len(lines)-1], p.ctx.Snap, p.paused)
	return p.ctx.Status.Info("log paused; press f to resume")
}

func (p *Page) cycleLevel() tea.Cmd {
	p.minLevel = (p.minLevel + 1) % len(levels)
	return p.ctx.Status.Info("minimum log level: " + levels[p.minLevel])
}

func (p *Page) toggleDetails() tea.Cmd {
	if p.ctx.Snap.NodeByID(p.logSource) == nil {
		return p.ctx.Status.Info("press right to select a node first")
	}
	p.showDetails = !p.showDetails
	return nil
}

var levels = []string{data.LevelDebug, data.LevelInfo, data.LevelWarn, data.LevelError}

// findMatch pauses at the next (step 1) or previous (step -1) line that matches the filter,
// wrapping around at the ends. It reports whether any line matches.
// It also turns on showContext.
func (p *Page) findMatch(step int, f page.Frame) bool {
	p.showContext = true
	visible, _ := p.visibleLines(f.Snap)
	all := p.filteredLines(f.Snap)
	n := len(all)
	index := len(visible) - 1 // the line at which the view is paused; visible is a prefix of all
	if !p.paused {
		// Search backward. The first step moves from n to the newest line.
		index = n
		step = -1
	}
	for range n {
		index = page.Cycle(index, step, n)
		if p.matchesText(all[index]) {
			p.pauseAt(all[index], f.Snap, p.paused)
			return true
		}
	}
	return false
}

// moveCursor scrolls the log or selects a source. Scrolling up pauses automatic scrolling, and
// reaching the end resumes it.
func (p *Page) moveCursor(move page.MoveMsg, f page.Frame) {
	const wholeLog = 1 << 30 // more lines than any log has
	pageLines := max(1, f.H-3)
	switch move {
	case page.Up:
		p.scrollBy(-1, f)
	case page.Down:
		p.scrollBy(1, f)
	case page.PageUp:
		p.scrollBy(-pageLines, f)
	case page.PageDown:
		p.scrollBy(pageLines, f)
	case page.Top:
		p.scrollBy(-wholeLog, f)
	case page.Bottom:
		p.paused = false
	case page.Right:
		p.cycleSource(f.Snap, 1)
	case page.Left:
		p.cycleSource(f.Snap, -1)
	}
}

// scrollBy moves the last visible line by step lines. The view is paused unless it reaches the end of the log.
func (p *Page) scrollBy(step int, f page.Frame) {
	wasPaused := p.paused
	visible, _ := p.visibleLines(f.Snap)
	p.paused = false
	lines := p.filteredLines(f.Snap)
	if len(lines) == 0 {
		return
	}

	last := len(lines) - 1
	bottom := last // index of the line at the bottom of the pane
	if wasPaused {
		bottom = len(visible) - 1
	}
	paneRows := f.H - 2                   // without the border
	bottom = max(bottom+step, paneRows-1) // keep the pane full
	bottom = min(bottom, last)
	if bottom == last && step > 0 {
		return // resume automatic scrolling at the end of the log
	}
	p.pauseAt(lines[max(0, bottom)], f.Snap, wasPaused)
}

// pauseAt stops automatic scrolling with l as the last visible line. Unless the view was already paused, it
// also restarts the count of new lines.
func (p *Page) pauseAt(l line, s *data.Snapshot, wasPaused bool) {
	p.paused = true
	p.pausedAt = l.at
	p.pausedSeq = l.seq
	if !wasPaused {
		p.totalAtPause = s.LogsTotal + s.EventsTotal
	}
}

// listSources returns the sorted names of the log sources, preceded by "" for all sources.
func (p *Page) listSources(s *data.Snapshot) []string {
	out := []string{""}
	for _, l := range p.allLines(s) {
		if !l.separator && !slices.Contains(out, l.source) {
			out = append(out, l.source)
		}
	}
	slices.Sort(out)
	return out
}

func (p *Page) cycleSource(s *data.Snapshot, step int) {
	choices := p.listSources(s)
	i := max(0, slices.Index(choices, p.logSource))
	p.logSource = choices[page.Cycle(i, step, len(choices))]
}

// selectedLine returns the last visible line as plain text.
func (p *Page) selectedLine() (description, text string) {
	lines, _ := p.visibleLines(p.ctx.Snap)
	if len(lines) == 0 {
		return "", ""
	}
	l := lines[len(lines)-1]
	if l.separator {
		return "the last line", l.at.Format(time.RFC3339Nano) + " " + l.text
	}
	return "the last line", strings.Join([]string{l.at.Format(time.RFC3339Nano), l.source, l.level, l.text}, " ")
}
