package tui

import (
	"cmp"
	"slices"
	"strconv"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/component"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/style"
)

// tabNamesWidth is the minimum terminal width for showing screen names in the tab bar.
const tabNamesWidth = 120

// maxFilterLength limits the filter text, in characters.
const maxFilterLength = 128

// filterBar replaces the footer while the user types a filter.
type filterBar struct {
	screen   string // name of the screen being filtered
	previous string // filter text that esc restores
	input    *dialog.Input
}

func newFilterBar(screen, text string) *filterBar {
	return &filterBar{screen: screen, previous: text, input: dialog.NewInput(text, maxFilterLength)}
}

// handleKey edits the filter. It returns the new text and reports whether editing has ended.
func (b *filterBar) handleKey(key tea.KeyMsg) (text string, done bool) {
	switch key.String() {
	case "esc":
		return b.previous, true
	case "enter":
		return b.input.Text(), true
	}
	b.input.HandleKey(key)
	return b.input.Text(), false
}

// button is a clickable part of the footer.
type button struct {
	text    string
	binding keymap.Binding
}

func joinButtons(buttons []button) (text string) {
	for _, b := range buttons {
		text += b.text
	}
	return text
}

// renderFooter draws the last line. It shows the key hints and the tab bar unless there is a notice.
func (m *Model) renderFooter() string {
	if line := m.footerNotice(); line != "" {
		return line
	}
	hints, tabs := m.footerButtons()
	return component.FitSpread(m.w, [2]string{joinButtons(hints), joinButtons(tabs)}, [2]string{joinButtons(hints), ""})
}

// footerNotice returns the filter bar, the status message or the replay caption, in that order of
// priority. It returns "" if there is none.
func (m *Model) footerNotice() string {
	t, status := m.ctx.Theme, m.ctx.Status
	switch {
	case m.filter != nil:
		return component.Spread(" "+t.Paint(style.Focus, filterKey)+m.filter.input.View(t), t.Paint(style.Dim, "enter apply  esc cancel "), m.w)
	case status.IsError:
		return t.Paint(style.Bad, component.Pad(" "+t.Glyphs.Down+" "+status.Text, m.w))
	case status.Text != "":
		return t.Paint(style.Accent, component.Pad(" "+t.Glyphs.Cursor+" "+status.Text, m.w))
	}
	return m.playback.Caption()
}

// clickFooter runs the binding of the footer button in column x, if there is one.
func (m *Model) clickFooter(x int) tea.Cmd {
	if m.footerNotice() != "" {
		return nil
	}
	buttons, tabs := m.footerButtons()
	if from := m.w - component.Width(joinButtons(tabs)); x >= from {
		buttons, x = tabs, x-from
	}
	for _, b := range buttons {
		if x -= component.Width(b.text); x < 0 {
			return m.ctx.Run(b.binding)
		}
	}
	return nil
}

// footerButtons returns the tab bar and as many key hints as fit beside it. The hints start with help
// and quit, followed by the keys of the current screen.
func (m *Model) footerButtons() (hints, tabs []button) {
	t := m.ctx.Theme
	tabs = tabButtons(m.router)
	space := m.w - component.Width(joinButtons(tabs))
	local, global := m.router.localKeys(), m.activeKeys(nil)
	for i, b := range slices.Concat(global[:2], local, global[2:]) {
		if !b.InFooter || m.ctx.DisabledReason(b) != "" {
			continue
		}
		if _, overridden := local.Find(b.Keys[0]); overridden && (i < 2 || i >= 2+len(local)) {
			continue
		}
		text := " " + t.Paint(style.Strong, b.Key()) + " " + t.Paint(style.Dim, cmp.Or(b.FooterLabel, b.Label)) + " "
		if space -= component.Width(text); space <= 0 {
			break
		}
		hints = append(hints, button{text, b})
	}
	return hints, tabs
}

// tabButtons returns the tab bar, with one button per screen.
func tabButtons(r *router) (tabs []button) {
	t := r.ctx.Theme
	for i, b := range r.screenKeys() {
		role, mark, number := style.Dim, "", strconv.Itoa(i+1)
		if i == r.current {
			role, mark = style.Focus, t.Glyphs.Cursor
		}
		text := t.Paint(role, mark+number) + " "
		if r.ctx.W >= tabNamesWidth {
			text = t.Paint(style.Strong, number) + " " + t.Paint(role, mark+b.Label) + "  "
		}
		tabs = append(tabs, button{text, b})
	}
	return tabs
}
