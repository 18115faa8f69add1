package tui

import (
	"cmp"
	"slices"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/broker/destination"
	"baton/node/pkg/escape"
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
		hasNoEffect := b.Unlisted || b.Disabled != "" // a search still finds the action, and shows the reason
		if b.Key() == paletteKey || listedAsView || hasNoEffect && query == "" {
			continue
		}
		e := dialog.Entry{Binding: b, Name: b.Label}
		if b.Label == "quit" {
			e.Aliases = b.Keys
		}
		entries = append(entries, e)
	}
	return append(entries, m.menu.PaletteEntries(query)...)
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
		if b.Unlisted {
			continue
		}
		s := r.screens[i]
		screen := linkEntry(r.ctx, dialog.ViewEntry, s.Name, s.Help, page.Link{Screen: s.Name})
		screen.Keys = b.Keys
		screens = append(screens, screen)
		nouns = append(nouns, namedObjectEntries(r.ctx, s, "", query)...)
		if s.SearchWord != "" {
			nouns = append(nouns, namedObjectEntries(r.ctx, s, s.SearchWord, query)...)
		}

		for _, noun := range s.Nouns {
			if query != "" {
				link := page.Link{Screen: s.Name, View: noun}
				e := linkEntry(r.ctx, dialog.ViewEntry, noun, "open this view on the "+s.Name+" screen", link)
				e.Aliases = []string{strings.ReplaceAll(noun, "-", " "), strings.ReplaceAll(noun, "-", "")}
				nouns = append(nouns, e)
			}
			nouns = append(nouns, namedObjectEntries(r.ctx, s, noun, query)...)
		}
	}
	return append(screens, nouns...)
}

// namedObjectEntries returns one entry if the query has the form "NOUN NAME" and NOUN is the given view of s.
// Otherwise, it returns nil. The default view is "", and its noun is the name of the screen.
func namedObjectEntries(ctx *page.Context, s page.Screen, view, query string) []dialog.Entry {
	noun := cmp.Or(view, s.Name)
	name, ok := parseObjectQuery(query, noun, s.Nouns)
	if !ok {
		return nil
	}
	namesQueue := s.Name == page.PolicyScreen || s.Name == page.QueueScreen || s.Name == page.SchedulesScreen
	queue, err := destination.ParseQueue(escape.ParseName(name))
	if namesQueue && err == nil {
		name = escape.Name(queue)
	}
	link := page.Link{Screen: s.Name, View: view, Item: name}
	return []dialog.Entry{linkEntry(ctx, dialog.ObjectEntry, query, s.Name+" screen", link)}
}

// parseObjectQuery returns NAME if the query has the form "NOUN NAME" for the given noun. A query such as
// "dead letter" names no object if it is the start of one of screenNouns.
func parseObjectQuery(query, noun string, screenNouns []string) (name string, ok bool) {
	firstWord, name, _ := strings.Cut(query, " ")
	firstWord = strings.ToLower(firstWord)
	name = strings.TrimSpace(name)
	hyphenated := firstWord + "-" + strings.ToLower(name) // the spelling of a two-word noun, such as "dead-letter"
	startsTwoWordNoun := slices.ContainsFunc(screenNouns, func(screenNoun string) bool {
		plural := screenNoun + "s"
		return strings.HasPrefix(plural, hyphenated)
	})
	ok = name != "" && !startsTwoWordNoun && dialog.IsNoun(firstWord, noun)
	return name, ok
}

// destinationEntry returns the entry for a query that names one queue or topic with a prefix.
func destinationEntry(ctx *page.Context, query string) (entry dialog.Entry, ok bool) {
	text := escape.ParseName(query)
	list, err := destination.ParseInput(text)
	if err != nil || len(list) > 1 {
		return entry, false
	}
	d := list[0]
	hasPrefix := strings.TrimSpace(text) != strings.TrimSpace(d.Name)
	switch {
	case d.Kind == destination.Topic:
		link := page.Link{Screen: page.TopicsScreen, Item: escape.Name(d.String())}
		return linkEntry(ctx, dialog.ObjectEntry, query, "topic", link), true
	case d.Kind == destination.Queue && hasPrefix:
		link := page.Link{Screen: page.QueueScreen, Item: escape.Name(d.Name)}
		return linkEntry(ctx, dialog.ObjectEntry, query, "queue", link), true
	}
	return entry, false
}

// objectEntries returns an entry for each node and queue. A query with a prefix such as /queue/ or
// topic:// names a destination.
func objectEntries(ctx *page.Context, query string) (entries []dialog.Entry) {
	s := ctx.Snap
	if s == nil || query == "" {
		return nil
	}
	if entry, ok := destinationEntry(ctx, query); ok {
		return []dialog.Entry{entry}
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		entries = append(entries, linkEntry(ctx, dialog.ObjectEntry, n.ID, "node, "+n.StateText(), page.NodeLink(n.ID)))
	}
	for i := range s.Queues {
		q := &s.Queues[i]
		link := page.Link{Screen: page.QueueScreen, Item: q.Name}
		entries = append(entries, linkEntry(ctx, dialog.ObjectEntry, q.Label(), "queue", link))
	}
	return entries
}
