// Package failovers implements the failover report screen. For each failover it shows the phases and
// their durations, the impact on each client, the election candidates, the message counts and a
// comparison with other failovers.
package failovers

import (
	"fmt"
	"slices"

	"github.com/charmbracelet/bubbles/viewport"
	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi/failover"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/report"
)

const (
	screenName = "failovers"
	impactView = "impact" // noun of the view that lists the clients of a failover
)

// Screen is the registry entry of this screen.
var Screen = page.Screen{
	Name:  screenName,
	Short: "failover",
	Help:  "phases, causes and client impact of each failover",
	Nouns: []string{impactView},
	New:   func(ctx *page.Context) page.Page { return &Page{ctx: ctx} },
}

// Explanation describes this screen.
var Explanation = dialog.Explanation{
	Title: "failovers",
	Text: "This view shows each phase of a failover, from the fault to the first confirmed send. " +
		"Press A to replay the last failover in slow motion.",
	Terms: []string{"suspected", "sealed", "elected", "promoted", "confirmed", "in doubt"},
}

var impactExplanation = dialog.Explanation{
	Title: "client impact",
	Text: "This view lists the clients that were connected before the failover. " +
		"The time to reconnect is measured from the start of the failover. " +
		"A question mark means that the client has no stable ID, so the match is uncertain.",
	Terms: []string{"in doubt", "redelivered"},
}

// Page is the model of the failover report screen.
type Page struct {
	ctx        *page.Context
	fromNewest int            // position of the displayed failover, counted from the newest
	scroll     viewport.Model // position in the phase explanations

	showClients bool // the list of clients replaces the report
	client      page.Cursor
}

// Init implements [tea.Model].
func (p *Page) Init() tea.Cmd { return nil }

// View implements [tea.Model].
func (p *Page) View() string { return page.JoinLines(p.render(p.ctx.Frame)) }

// Update implements [tea.Model].
func (p *Page) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case page.MoveMsg:
		p.moveCursor(msg)
	case page.OpenMsg:
		p.showClients = msg.View == impactView
		p.client = page.Cursor{}
	case page.CloseMsg:
		p.showClients = false
	}
	return p, nil
}

// KeyMap implements [page.Page].
func (p *Page) KeyMap() keymap.Map { return nil }

// State implements [page.Page].
func (p *Page) State() page.State {
	state := page.State{Title: "failovers", Explanation: Explanation, Selection: p.selectedReport, Sideways: "failover"}
	r, ok := p.selectedFailover(p.ctx.Snap)
	switch {
	case ok && p.showClients:
		state.Title = "client impact"
		state.Explanation = impactExplanation
		state.InDetail = true
	case ok && r.Clients != nil:
		state.Link = page.Link{Screen: screenName, View: impactView, Label: "clients"}
	}
	return state
}

// moveCursor selects an older or a newer failover, or scrolls the explanations. While the clients are
// listed, it also moves the cursor in that list.
func (p *Page) moveCursor(move page.MoveMsg) {
	count := len(actualFailovers(p.ctx.Snap))
	r, _ := p.selectedFailover(p.ctx.Snap)
	if p.showClients && r.Clients != nil {
		p.client.Move(move, len(r.Clients.Clients), p.ctx.H/2)
	}
	switch move {
	case page.Left:
		p.fromNewest++ // an older failover
		p.scroll.YOffset = 0
	case page.Right:
		p.fromNewest--
		p.scroll.YOffset = 0
	case page.Up:
		p.scroll.ScrollUp(1)
	case page.Down:
		p.scroll.ScrollDown(1)
	case page.PageUp, page.Top:
		p.scroll.GotoTop()
	case page.PageDown, page.Bottom:
		p.scroll.PageDown()
	}
	p.fromNewest = max(0, min(p.fromNewest, count-1))
}

// actualFailovers returns the failovers without false alarms, oldest first.
func actualFailovers(s *data.Snapshot) []failover.Run {
	return slices.DeleteFunc(slices.Clone(s.Failovers), func(r failover.Run) bool { return r.FalseAlarm() })
}

// selectedFailover returns the displayed failover, or false if there is none.
func (p *Page) selectedFailover(s *data.Snapshot) (failover.Run, bool) {
	all := actualFailovers(s)
	if len(all) == 0 {
		return failover.Run{}, false
	}
	newest := len(all) - 1
	return all[max(0, newest-p.fromNewest)], true
}

// selectedReport returns the report of the selected failover as plain text.
func (p *Page) selectedReport() (description, text string) {
	r, ok := p.selectedFailover(p.ctx.Snap)
	if !ok {
		return "", ""
	}
	return fmt.Sprintf("the report for failover %d", r.ID), report.NewFailover(r, p.ctx.Snap.Events).Text()
}
