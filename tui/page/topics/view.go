package topics

import (
	"cmp"
	"fmt"
	"slices"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/style"
)

func (m *model) table(list []adminapi.Topic, _ int) component.Table {
	numberColumn := func(title string) component.Column {
		return component.Column{Title: title, Width: max(5, len(title)), Right: true}
	}
	table := component.Table{
		Columns: []component.Column{
			{Title: "TOPIC", Distinct: component.CutMiddle},
			numberColumn("SUBS"),
			numberColumn("DURABLE"),
			numberColumn("IN/s"),
			numberColumn("OUT/s"),
			numberColumn("DROPPED"),
			numberColumn("PUBLISHED"),
			numberColumn("DELIVERED"),
		},
	}
	for _, topic := range list {
		table.Rows = append(table.Rows, m.topicRow(topic))
	}
	return table
}

// topicRow returns the cells of a topic. If the topic drops messages, its name and that count are highlighted.
func (m *model) topicRow(topic adminapi.Topic) []string {
	t := m.ctx.Theme
	figure := func(n float64) string {
		if topic.Wildcard || topic.Uncounted { // the messages are counted in other rows
			return "-"
		}
		return component.Short(n)
	}
	name := nameCell(t, topic)
	dropped := figure(float64(topic.Dropped))
	if m.isDropping(topic) {
		name = t.Paint(style.Warn, name)
		dropped = t.Paint(style.Warn, dropped)
	}
	return []string{
		name,
		fmt.Sprint(topic.Subscribers),
		fmt.Sprint(topic.Durable),
		figure(topic.InRate),
		figure(topic.OutRate),
		dropped,
		figure(float64(topic.Published)),
		figure(float64(topic.Delivered)),
	}
}

// nameCell returns the name of a topic. An exclamation mark precedes a topic with a problem.
func nameCell(t style.Theme, topic adminapi.Topic) string {
	name := escape.Name(topic.Name)
	if topic.Symptom != "" {
		return t.Paint(style.Warn, "! "+name)
	}
	return name
}

// isDropping reports whether the topic has dropped a message within recentDrop.
func (m *model) isDropping(topic adminapi.Topic) bool {
	return topic.LastDrop != nil && m.ctx.Snap.LeaderTime().Sub(topic.LastDrop.At) < recentDrop
}

// details describes the last drop and the subscriptions of a topic. They take the rows that the table leaves, and at least
// a third of the screen.
func (m *model) details(topic adminapi.Topic, w int) []string {
	const otherRows = 4 // the border, the header of the table and a blank line
	t := m.ctx.Theme
	list := m.subscriptionsOf(topic)
	name := component.CutMiddle(escape.Name(topic.Name), max(8, w-26), t.Glyphs.Ellipsis)
	heading := t.Paint(style.Strong, "subscriptions of ") + name + t.Paint(style.Dim, "  "+component.Grouped(uint64(len(list))))
	lines := append([]string{heading}, m.lastDropLines(topic, w)...)
	if len(list) == 0 {
		return append(lines, t.Paint(style.Dim, "no subscriptions; messages sent to this topic are discarded"))
	}
	h := max(2, m.ctx.H/3-len(lines), m.ctx.H-otherRows-len(m.Rows())-len(lines))
	return append(lines, subscriptionTable(list[:min(len(list), h)], w).Render(t, w, h)...)
}

// lastDropLines describes the last dropped message of a topic, wrapped at w cells. It returns nil if there is none.
func (m *model) lastDropLines(topic adminapi.Topic, w int) []string {
	drop := topic.LastDrop
	if drop == nil {
		return nil
	}
	role := style.Dim
	if m.isDropping(topic) {
		role = style.Warn
	}
	age := textfmt.Age(m.ctx.Snap.LeaderTime(), drop.At)
	text := fmt.Sprintf("Last drop %s ago, for %s: %s.", age, cmp.Or(drop.Subscriber, "all subscribers"), drop.Reason)
	return component.Paragraph(m.ctx.Theme, role, "", component.Clean(text), w)
}

// subscriptionTable returns the table of subscriptions for a pane of w cells.
func subscriptionTable(list []subscription, w int) component.Table {
	table := component.Table{
		Cursor: -1,
		Columns: []component.Column{
			{Title: "CLIENT", Width: max(12, w/4), Distinct: component.CutMiddle},
			{Title: "STATE", Width: 9},
			{Title: "BACKLOG", Width: 7, Right: true},
			{Title: "DROPPED", Width: 7, Right: true},
			{Title: "SUBSCRIPTION", Distinct: component.Cut},
		},
	}
	for _, s := range list {
		table.Rows = append(table.Rows, subscriptionRow(s, w))
	}
	return table
}

// subscriptionRow returns the cells of a subscription for a pane of w cells.
func subscriptionRow(s subscription, w int) []string {
	const maxRuneBytes = 4
	state := "offline"
	if s.Connected {
		state = "connected"
	}
	text := s.topic
	if s.Durable != "" {
		text = "durable " + s.Durable + ": " + text
	}
	if s.Selector != "" {
		text += " where " + s.Selector
	}
	return []string{
		component.Clean(cmp.Or(s.Client, "-")),
		state,
		component.Short(float64(s.Backlog)),
		component.Short(float64(s.Dropped)),
		component.Clean(component.Prefix(text, maxRuneBytes*w)),
	}
}

// subscription pairs a topic subscription with its topic name or wildcard.
type subscription struct {
	*adminapi.TopicSubscription
	topic string
}

// subscriptionsOf returns the subscriptions that receive a topic's messages, directly or through a wildcard.
// Those with the most dropped messages and the largest backlog come first.
func (m *model) subscriptionsOf(topic adminapi.Topic) (list []subscription) {
	// An entry that combines several topics, such as adminapi.OtherTopics, has an invalid name.
	_, err := destination.CheckName(topic.Name)
	isSingleTopic := err == nil && !topic.Wildcard
	for _, other := range m.all {
		viaWildcard := isSingleTopic && other.Wildcard && destination.Matches(other.Name, topic.Name)
		if other.Name != topic.Name && !viaWildcard {
			continue
		}
		for i := range other.Subscriptions {
			list = append(list, subscription{TopicSubscription: &other.Subscriptions[i], topic: other.Name})
		}
	}
	slices.SortStableFunc(list, func(a, b subscription) int {
		return cmp.Or(cmp.Compare(b.Dropped, a.Dropped), cmp.Compare(b.Backlog, a.Backlog))
	})
	return list
}
