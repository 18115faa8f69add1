package page

import tea "github.com/charmbracelet/bubbletea"

// ListScreen completes the registry entry of a screen that consists of a [List]. Each link to the screen creates a new
// page with open, so no state and no pending request passes from one view to the next. The default view has the zero link.
// The page receives snapshots only while it is visible. open must not read the snapshots, which can be nil.
func ListScreen[P Page](s Screen, open func(*Context, Link) P) Screen {
	s.New = func(ctx *Context) Page {
		p := &listScreen{ctx: ctx, screen: s, open: func(l Link) Page { return open(ctx, l) }}
		p.Page = p.open(Link{})
		return p
	}
	return s
}

type listScreen struct {
	Page
	ctx    *Context
	screen Screen
	open   func(Link) Page
}

// Update implements [tea.Model].
func (p *listScreen) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case OpenMsg:
		p.Page = p.open(Link(msg))
	case CloseMsg:
		p.Page = p.open(Link{})
	case SnapshotMsg:
		if p.ctx.Screen != p.screen.Name {
			if p.screen.Transient {
				p.Page = p.open(Link{})
			}
			return p, nil
		}
	}
	_, cmd := p.Page.Update(msg)
	return p, cmd
}
