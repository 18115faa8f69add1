package tui

import (
	"cmp"
	"slices"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
)

// paletteKey opens the command palette.
const paletteKey = ":"

// paletteEntries returns the views, objects and actions that the command palette searches.
func (m *Model) paletteEntries(query string) []dialog.Entry {
	entries := slices.Concat(viewEntries(m.router, query), objectEntries(m.ctx, query))
	for _, b := range m.ctx.Offered(m.activeKeys(m.router.localKeys())) {
		b.Disabled = m.ctx.DisabledReason(b)
		listedAsView := b.Topic == "screens"
		if b.Key() == paletteKey || listedAsView {
			continue
		}
		e := dialog.Entry{Binding: b, Name: b.Label}
		if b.Label == "quit" {
			e.Aliases = b.Keys
		}
		entries = append(entries, e)
	}
	return append(entries, m.menu.PaletteEntries()...)
}

// linkEntry returns a palette entry that follows a link.
func linkEntry(ctx *page.Context, kind dialog.EntryKind, name, help string, l page.Link) dialog.Entry {
	return dialog.Entry{
		Kind: kind,
		Name: name,
		Binding: keymap.Binding{
			Label:    name,
			Help:     help,
			Disabled: ctx.NoSnapshotReason(),
			Run:      func() tea.Cmd { return ctx.Open(l) },
		},
	}
}

// viewEntries returns an entry for each screen and each of its nouns. For a query of the form
// "NOUN NAME", it also returns an entry that opens the view with the named object selected.
func viewEntries(r *router, query string) []dialog.Entry {
	var screens, nouns []dialog.Entry
	for i, b := range r.screenKeys() {
		s := r.screens[i]
		for _, view := range append([]string{""}, s.Nouns...) {
			noun := cmp.Or(view, s.Name)
			link := page.Link{Screen: s.Name, View: view}
			e := linkEntry(r.ctx, dialog.ViewEntry, noun, "open this view on the "+s.Name+" screen", link)
			isDefaultView := view == ""
			if isDefaultView {
				e.Keys = b.Keys
				e.Help = s.Help
				screens = append(screens, e)
			} else if query != "" {
				e.Aliases = []string{strings.ReplaceAll(noun, "-", " "), strings.ReplaceAll(noun, "-", "")}
				nouns = append(nouns, e)
			}
			if name, ok := parseObjectQuery(query, noun, s.Nouns); ok {
				link.Item = name
				nouns = append(nouns, linkEntry(r.ctx, dialog.ObjectEntry, query, s.Name+" screen", link))
			}
		}
	}
	return append(screens, nouns...)
}

// parseObjectQuery returns NAME if the query has the form "NOUN NAME" for the given noun. A query such as
// "dead letter" names no object if it is the start of one of screenNouns.
func parseObjectQuery(query, noun string, screenNouns []string) (name string, ok bool) {
	firstWord, name, _ := strings.Cut(query, " ")
	firstWord = strings.ToLower(firstWord)
	name = strings.TrimSpace(name)
	phrase := firstWord + "-" + strings.ToLower(name)
	isOneNoun := slices.ContainsFunc(screenNouns, func(n string) bool { return strings.HasPrefix(n+"s", phrase) })
	return name, name != "" && !isOneNoun && dialog.IsNoun(firstWord, noun)
}

// objectEntries returns an entry for each node and queue. A query that starts with /queue/ or /topic/
// names a destination.
func objectEntries(ctx *page.Context, query string) (entries []dialog.Entry) {
	s := ctx.Snap
	if s == nil || query == "" {
		return nil
	}
	for prefix, screen := range map[string]string{"/queue/": page.QueueScreen, "/topic/": page.TopicsScreen} {
		if name, ok := strings.CutPrefix(query, prefix); ok {
			link := page.Link{Screen: screen, Item: name}
			return []dialog.Entry{linkEntry(ctx, dialog.ObjectEntry, query, strings.Trim(prefix, "/"), link)}
		}
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		entries = append(entries, linkEntry(ctx, dialog.ObjectEntry, n.ID, "node, "+n.StateText(), page.NodeLink(n.ID)))
	}
	for i := range s.Queues {
		name := s.Queues[i].Name
		link := page.Link{Screen: page.QueueScreen, Item: name}
		entries = append(entries, linkEntry(ctx, dialog.ObjectEntry, name, "queue", link))
	}
	return entries
}
