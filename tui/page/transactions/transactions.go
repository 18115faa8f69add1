// Package transactions implements the screen that lists the prepared XA transactions, oldest first.
package transactions

import (
	"context"
	"fmt"
	"strconv"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/keymap"
	"baton/tui/page"
)

// Screen is the registry entry of this screen.
var Screen = page.ListScreen(page.Screen{Name: page.TransactionsScreen, Help: "prepared XA transactions", Nouns: []string{"xa"}}, open)

type model struct {
	*page.List[adminapi.Transaction]
	ctx *page.Context
}

func open(ctx *page.Context, link page.Link) *model {
	m := &model{ctx: ctx}
	id := func(tx adminapi.Transaction) string { return tx.ID }
	m.List = page.NewList(ctx, page.ListSpec[adminapi.Transaction]{
		Title:   "prepared transactions",
		Noun:    "transaction",
		Fetch:   fetch,
		Key:     id,
		Copy:    id,
		Texts:   func(tx adminapi.Transaction) []string { return []string{tx.ID, tx.Login} },
		Table:   m.table,
		Actions: m.actions,
		NoMarks: true, // each transaction needs a decision of its own
	})
	m.Follow(link)
	return m
}

func fetch(ctx context.Context, q page.Query[adminapi.Transaction]) (page.Fetched[adminapi.Transaction], error) {
	list, err := q.Queues.Transactions(ctx)
	return page.Fetched[adminapi.Transaction]{Rows: list}, err
}

func (m *model) actions() keymap.Map {
	resolve := func(key, verb, done, effect string, commit bool) keymap.Binding {
		return keymap.Binding{
			Keys:     []string{key},
			Label:    verb,
			Help:     verb + " the selected transaction",
			InFooter: true,
			Mutates:  true,
			Run:      func() tea.Cmd { return m.confirm(verb, done, effect, commit) },
		}
	}
	return keymap.Map{
		resolve("c", "commit", "committed", "This delivers %s and removes %s.", true),
		resolve("b", "roll back", "rolled back", "This discards %s and redelivers %s.", false),
	}
}

// confirm asks before it commits the selected transaction, or rolls it back if commit is false. effect is a format for
// the sent and the acknowledged messages.
func (m *model) confirm(verb, done, effect string, commit bool) tea.Cmd {
	tx := m.Targets()[0]
	text := []string{
		fmt.Sprintf(effect, textfmt.Count(tx.Sends, "sent message"), textfmt.Count(tx.Acks, "acknowledged message")),
		"The decision is permanent. It must match the decision of the transaction manager.",
	}
	resolve := func(ctx context.Context, q page.Queues) (string, error) {
		return "transaction " + done, q.ResolveTransaction(ctx, tx.ID, commit)
	}
	accept := func() tea.Cmd { return m.ctx.Change(data.ListTimeout, resolve, m.Reload) }
	return m.ctx.Confirm(verb+" transaction "+tx.ID, text, tx.ID, accept)
}

func (m *model) table(list []adminapi.Transaction, _ int) component.Table {
	table := component.Table{Columns: []component.Column{
		{Title: "ID", Distinct: component.CutMiddle},
		{Title: "AGE", Width: 8, Right: true},
		{Title: "SENDS", Width: 6, Right: true},
		{Title: "ACKS", Width: 6, Right: true},
		{Title: "USER", Width: 12},
	}}
	for _, tx := range list {
		age := max(0, m.ctx.Snap.LeaderTime().Sub(tx.Prepared.Time()))
		table.Rows = append(table.Rows, []string{tx.ID, textfmt.Duration(age), strconv.Itoa(tx.Sends), strconv.Itoa(tx.Acks), tx.Login})
	}
	return table
}
