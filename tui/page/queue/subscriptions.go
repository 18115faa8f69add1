package queue

import (
	"cmp"
	"context"
	"strconv"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/tui/component"
	"baton/tui/keymap"
	"baton/tui/operation"
	"baton/tui/page"
)

// SubscriptionsScreen is the registry entry of the screen that lists the durable subscriptions, and the consumer queues of
// virtual topics. The item of a link is a filter.
var SubscriptionsScreen = page.ListScreen(page.Screen{Name: "subscriptions", Help: "durable subscriptions"}, openSubscriptions)

// subscription is a row of that screen. Its texts are not escaped.
type subscription = adminapi.Subscription

func openSubscriptions(ctx *page.Context, link page.Link) *page.List[subscription] {
	l := page.NewList(ctx, page.ListSpec[subscription]{
		Title: "durable subscriptions",
		Noun:  "subscription",
		Fetch: fetchSubscriptions,
		Key:   func(s subscription) string { return strconv.Quote(s.ClientID) + s.Name },
		Texts: subscriptionNames,
		Table: subscriptionTable,
		Copy:  func(s subscription) string { return escape.Name(s.Name) },
	})
	onQueues := &actions{ctx: ctx, reload: l.Reload}
	queues := func() []string { return page.Keys(l.Targets(), func(s subscription) string { return s.Queue }) }
	l.Actions = func() keymap.Map {
		remove := deleteBinding("delete with all messages", func() tea.Cmd {
			var names []sets.SubscriptionName
			for _, s := range l.Targets() {
				names = append(names, nameOf(s))
			}
			return ctx.Ask("delete subscriptions", operation.Unsubscribe(names), l.Done())
		})
		remove.InFooter = true
		remove.Disabled = ctx.Live.MissingRole("admin")
		return append(onQueues.queueActions(queues), remove)
	}
	l.SetFilter(link.Item)
	return l
}

func fetchSubscriptions(ctx context.Context, q page.Query[subscription]) (result page.Fetched[subscription], err error) {
	admin, err := q.Queues.Leader()
	if err == nil {
		result.Rows, err = admin.Subscriptions(ctx)
	}
	return result, err
}

// subscriptionNames returns the client, the name and the topic of a subscription for display.
func subscriptionNames(s subscription) []string {
	return []string{escape.Name(nameOf(s).ClientID), escape.Name(s.Name), destination.Display(s.Destination)}
}

func nameOf(s subscription) sets.SubscriptionName {
	return sets.SubscriptionName{ClientID: cmp.Or(s.ClientID, "-"), Name: s.Name}
}

func subscriptionTable(list []subscription, w int) component.Table {
	table := component.Table{
		Columns: []component.Column{
			{Title: "CLIENT", Width: max(12, w/5), Distinct: component.CutMiddle},
			{Title: "NAME", Distinct: component.CutMiddle},
			{Title: "TOPIC", Width: max(12, w/5), Distinct: component.CutMiddle},
			{Title: "DEPTH", Width: 9, Right: true},
			{Title: "STATE", Width: 9},
		},
	}
	for _, s := range list {
		state := "offline"
		if s.Consumers > 0 {
			state = "connected"
		}
		table.Rows = append(table.Rows, append(subscriptionNames(s), component.Grouped(s.Depth), state))
	}
	return table
}
