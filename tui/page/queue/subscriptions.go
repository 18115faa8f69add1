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
	"baton/node/pkg/textfmt"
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

// subscriptionsPage is the list of subscriptions with its sort order.
type subscriptionsPage struct {
	*page.List[subscription]
	ctx      *page.Context
	order    int // index of subscriptionOrders
	reversed bool
}

func openSubscriptions(ctx *page.Context, link page.Link) *subscriptionsPage {
	p := &subscriptionsPage{ctx: ctx}
	l := page.NewList(ctx, page.ListSpec[subscription]{
		Title:   "durable subscriptions",
		Noun:    "subscription",
		Fetch:   fetchSubscriptions,
		Key:     func(s subscription) string { return strconv.Quote(s.ClientID) + s.Name },
		Texts:   subscriptionNames,
		Table:   p.table,
		Details: describeOffline,
		Arrange: p.sort,
		Copy:    func(s subscription) string { return escape.Name(s.Name) },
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
	p.List = l
	return p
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

func (p *subscriptionsPage) table(list []subscription, w int) component.Table {
	const wordsMinWidth = 100 // table width from which a lower bound says "at least"
	formatOffline := adminapi.Inactivity.Short
	offlineWidth := len("connected")
	if w >= wordsMinWidth {
		formatOffline = adminapi.Inactivity.String
		offlineWidth = len("at least 23h59m")
	}
	nameWidth := max(12, w/6)
	table := component.Table{
		Columns: []component.Column{
			{Title: p.title("CLIENT"), Width: nameWidth, Distinct: component.CutMiddle},
			{Title: "NAME", Distinct: component.CutMiddle},
			{Title: "TOPIC", Width: nameWidth, Distinct: component.CutMiddle},
			{Title: p.title("DEPTH"), Width: 9, Right: true},
			{Title: p.title("OLDEST"), Width: 7, Right: true},
			{Title: p.title("OFFLINE"), Width: offlineWidth, Right: true},
		},
	}
	for _, s := range list {
		offline := "connected"
		if s.Consumers == 0 {
			offline = formatOffline(s.Offline())
		}
		table.Rows = append(table.Rows, append(subscriptionNames(s), component.Grouped(s.Depth), s.OldestText(), offline))
	}
	return table
}

// describeOffline says in lines of w cells for how long a subscription has had no consumer.
func describeOffline(s subscription, w int) []string {
	text := "offline " + s.Offline().String()
	switch {
	case s.Consumers > 0:
		text = textfmt.Count(s.Consumers, "consumer")
	case s.OfflineMS == nil:
		text = "offline; the leader does not report since when"
	case s.OfflineAtLeast:
		text += "; no consumer has connected since the last election"
	}
	return textfmt.Wrap(text, w)
}
