package tui

import (
	"strings"

	"baton/tui/component"
	"baton/tui/style"
)

// In a terminal narrower than minWidth or lower than minHeight, the console shows one summary line.
const (
	minWidth  = 30
	minHeight = 6
)

// View implements [tea.Model]. The result always fits the terminal.
func (m *Model) View() string {
	if m.w == 0 {
		return "starting" + m.ctx.Theme.Glyphs.Ellipsis
	}
	return component.Finish(m.ctx.Theme, m.renderLines(), m.w, m.h)
}

// renderLines draws the header, the current screen, the footer and the dialogs.
func (m *Model) renderLines() []string {
	t := m.ctx.Theme
	if m.ctx.Snap == nil {
		return []string{" " + t.Paint(style.Strong, m.cfg.Product) + "  " + m.cfg.Cluster, "",
			"  " + t.Paint(style.Warn, t.Glyphs.Starting) + " connecting to the cluster" + t.Glyphs.Ellipsis + "  (press q to quit)"}
	}
	if m.w < minWidth || m.h < minHeight {
		return m.ctx.Dialogs.Overlay([]string{summaryLine(m.ctx.Frame)}, m.w, m.h)
	}
	lines := make([]string, m.h)
	lines[0], lines[m.h-1] = m.renderHeader(), m.renderFooter()
	copy(lines[1:m.h-1], strings.Split(m.router.currentPage().View(), "\n"))
	return m.ctx.Dialogs.Overlay(lines, m.w, m.h)
}
