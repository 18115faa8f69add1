package queue

import (
	"cmp"
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/page"
)

// subscriptionOrders is the cycle of the sort key.
var subscriptionOrders = []struct {
	name, title string
	words       [2]string                // names the first row in the default and in the reversed order
	value       func(subscription) int64 // the highest value comes first; nil keeps the leader's order
}{
	{"client", "CLIENT", [2]string{"A", "Z"}, nil},
	{"offline time", "OFFLINE", [2]string{"longest", "shortest"}, offlineRank},
	{"age of messages", "OLDEST", [2]string{"oldest", "newest"}, oldestRank},
	{"depth", "DEPTH", [2]string{"highest", "lowest"}, func(s subscription) int64 { return int64(s.Depth) }},
}

// offlineRank returns the offline time in milliseconds. It returns 0 if the time is unknown, and -1 if there is a consumer.
func offlineRank(s subscription) int64 {
	if s.Consumers > 0 {
		return -1
	}
	return s.Offline().Duration.Milliseconds()
}

// oldestRank returns the age of the oldest message in milliseconds, or -1 if there is none.
func oldestRank(s subscription) int64 {
	if s.OldestMS == nil {
		return -1
	}
	return *s.OldestMS
}

// Update implements [tea.Model].
func (p *subscriptionsPage) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	sort, ok := msg.(page.SortMsg)
	if !ok {
		return p.List.Update(msg)
	}
	p.reversed = sort.Reverse && !p.reversed
	if !sort.Reverse {
		p.order = page.Cycle(p.order, 1, len(subscriptionOrders))
	}
	p.Reorder()
	order := subscriptionOrders[p.order]
	first := order.words[0]
	if p.reversed {
		first = order.words[1]
	}
	return p, p.ctx.Status.Info("sorted by " + order.name + ", " + first + " first")
}

// State implements [page.Page].
func (p *subscriptionsPage) State() page.State {
	s := p.List.State()
	s.Sortable = true
	return s
}

// sort sorts subscriptions that are in the leader's order, which is by client and name. The age of the messages breaks
// ties, because an election makes all offline times equal.
func (p *subscriptionsPage) sort(list []subscription) []subscription {
	if value := subscriptionOrders[p.order].value; value != nil {
		slices.SortStableFunc(list, func(x, y subscription) int {
			return cmp.Or(cmp.Compare(value(y), value(x)), cmp.Compare(oldestRank(y), oldestRank(x)))
		})
	}
	if p.reversed {
		slices.Reverse(list)
	}
	return list
}

// title adds the direction to the title of the sort column.
func (p *subscriptionsPage) title(column string) string {
	order := subscriptionOrders[p.order]
	ascends := (order.value == nil) != p.reversed
	switch {
	case column != order.title:
		return column
	case ascends:
		return column + p.ctx.Theme.Glyphs.Rising
	}
	return column + p.ctx.Theme.Glyphs.Falling
}
