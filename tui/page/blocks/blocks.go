// Package blocks implements the screen that lists and lifts the blocks on clients.
package blocks

import (
	"context"
	"strconv"
	"strings"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
)

// Screen is the registry entry of this screen. The item of a link is the ID of a block.
var Screen = page.ListScreen(page.Screen{Name: page.BlocksScreen, Help: "clients that may not reconnect"}, open)

var explanation = dialog.Explanation{
	Title: "blocks",
	Text: "The leader refuses the logins of these clients, because an operator has disconnected one of them with a block. " +
		"A block on a client without a client ID covers all clients with the same host, login and name. " +
		"REFUSED counts the refused logins. A failover ends all blocks.",
}

func open(ctx *page.Context, link page.Link) *page.List[adminapi.Block] {
	l := page.NewList(ctx, page.ListSpec[adminapi.Block]{
		Title:       "blocks",
		Noun:        "block",
		Explanation: explanation,
		Fetch:       fetch,
		Key:         func(b adminapi.Block) string { return strconv.FormatUint(b.ID, 10) },
		Texts:       func(b adminapi.Block) []string { return []string{b.ClientID, b.Name, b.Login, b.Remote} },
		Table:       table,
		Details: func(b adminapi.Block, w int) []string {
			return component.WrapHanging("refuses ", b.Scope().String(), w)
		},
	})
	l.Actions = func() keymap.Map {
		return keymap.Map{{
			Keys:     []string{"u"},
			Label:    "unblock",
			Help:     "lift the blocks",
			InFooter: true,
			Mutates:  true,
			Run:      func() tea.Cmd { return confirmUnblock(ctx, l.Targets(), l.Reload) },
		}}
	}
	l.Follow(link)
	return l
}

func fetch(ctx context.Context, q page.Query[adminapi.Block]) (page.Fetched[adminapi.Block], error) {
	list, err := q.Queues.Blocks(ctx)
	return page.Fetched[adminapi.Block]{Rows: list, Empty: "no client is blocked"}, err
}

// confirmUnblock asks for confirmation, and then lifts the blocks of a list that is not empty.
func confirmUnblock(c *page.Context, list []adminapi.Block, reload func() tea.Cmd) tea.Cmd {
	const timeoutPerBlock = 100 * time.Millisecond
	text := "The leader will again accept " + list[0].Scope().String()
	if len(list) > 1 {
		text += "; and the clients of " + textfmt.Count(len(list)-1, "more block")
	}
	unblock := func(ctx context.Context, q page.Queues) (string, error) { return q.Unblock(ctx, list) }
	return c.Confirm("lift "+textfmt.Count(len(list), "block"), []string{text + "."}, "", func() tea.Cmd {
		return c.Change(data.ListTimeout+time.Duration(len(list))*timeoutPerBlock, unblock, reload)
	})
}

func table(list []adminapi.Block, _ int) component.Table {
	t := component.Table{Columns: []component.Column{
		{Title: "CLIENT", Distinct: component.CutMiddle},
		{Title: "ENDS IN", Width: 7, Right: true},
		{Title: "REFUSED", Width: 7, Right: true},
	}}
	for _, b := range list {
		c := b.Connection()
		name := component.Clean(strings.TrimSpace(c.DisplayName() + " " + c.Remote))
		t.Rows = append(t.Rows, []string{name, textfmt.CoarseDuration(b.Remaining()), component.Grouped(b.Refused)})
	}
	return t
}
