// Package topics implements the topics screen. It lists the leader's topics with their subscribers,
// rates and dropped messages, and the subscriptions of the selected topic.
package topics

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi"
	"baton/node/pkg/escape"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/page"
)

// Screen is the registry entry of this screen.
var Screen = page.ListScreen(page.Screen{
	Name:  page.TopicsScreen,
	Help:  "topics, subscribers and dropped messages",
	Nouns: []string{"topic"},
}, open)

var explanation = dialog.Explanation{
	Title: "topics",
	Text: "A topic copies each message to all of its subscribers. " +
		"A non-durable subscriber that reads too slowly is disconnected, and DROPPED counts the messages that it missed. " +
		"Totals start at zero after each election.",
}

// recentDrop is the time for which a dropped message highlights its topic.
const recentDrop = time.Minute

type model struct {
	*page.List[adminapi.Topic]
	ctx   *page.Context
	all   []adminapi.Topic       // includes the topics that the filter hides; the texts are not escaped
	rates map[string]steadyRates // by topic name
}

// steadyRates holds the rates of a topic.
type steadyRates struct{ in, out data.Steady }

func open(ctx *page.Context, link page.Link) *model {
	m := &model{ctx: ctx}
	name := func(t adminapi.Topic) string { return escape.Name(t.Name) }
	m.List = page.NewList(ctx, page.ListSpec[adminapi.Topic]{
		Title:       "topics",
		Noun:        "topic",
		Explanation: explanation,
		Interval:    time.Second,
		Fetch:       m.fetch,
		Key:         func(t adminapi.Topic) string { return t.Name },
		Texts:       func(t adminapi.Topic) []string { return []string{name(t)} },
		Table:       m.table,
		Details:     m.details,
		Copy:        name,
	})
	link.Item = escape.ParseName(strings.TrimPrefix(link.Item, "/topic/"))
	m.Follow(link)
	return m
}

// fetch returns the topics. Those with dropped messages come first.
func (m *model) fetch(ctx context.Context, q page.Query[adminapi.Topic]) (page.Fetched[adminapi.Topic], error) {
	list, err := q.Queues.Topics(ctx)
	slices.SortStableFunc(list, func(x, y adminapi.Topic) int {
		// Compare only whether a topic has dropped messages, and not how many.
		return cmp.Compare(min(y.Dropped, 1), min(x.Dropped, 1))
	})
	return page.Fetched[adminapi.Topic]{
		Rows:   list,
		Empty:  "No topics. A topic appears when a client subscribes or sends to a destination such as /topic/prices.",
		Accept: func() tea.Cmd { return m.accept(list) },
	}, err
}

// accept stores the topics, and removes the jitter from their rates.
func (m *model) accept(list []adminapi.Topic) tea.Cmd {
	next := make(map[string]steadyRates, len(list))
	for i := range list {
		topic := &list[i]
		rates := m.rates[topic.Name]
		topic.InRate = rates.in.Rate(m.ctx.Live.At, topic.InRate)
		topic.OutRate = rates.out.Rate(m.ctx.Live.At, topic.OutRate)
		next[topic.Name] = rates
	}
	m.all = list
	m.rates = next
	return nil
}
