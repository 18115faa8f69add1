package management

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/internal/topicstats"
	"baton/node/broker/selector"
)

// TopicCounters calls f with the published and delivered totals of each entry of [Admin.Topics]
// that has counters.
func (a *Admin) TopicCounters(f func(name string, published, delivered uint64)) {
	for _, c := range a.features.TopicStats.Totals() {
		f(c.Name, c.Published, c.Delivered)
	}
}

// topicRows collects the result of [Admin.Topics].
type topicRows map[string]*adminapi.Topic

func (rows topicRows) findOrAdd(name string) *adminapi.Topic {
	if rows[name] == nil {
		wildcard, _ := destination.CheckName(name) // the combined entries are not valid names
		rows[name] = &adminapi.Topic{Name: name, Wildcard: wildcard}
	}
	return rows[name]
}

func (rows topicRows) addSubscription(name string, s adminapi.TopicSubscription) {
	row := rows.findOrAdd(name)
	row.Subscriptions = append(row.Subscriptions, s)
	row.Backlog += s.Backlog
	if s.Connected {
		row.Subscribers++
	}
	if s.Durable != "" {
		row.Durable++
	}
}

// Topics returns the statistics of each existing topic and each subscribed wildcard, sorted by name.
// It leaves the rates at zero.
func (a *Admin) Topics() []adminapi.Topic {
	rows := topicRows{}
	for _, name := range a.features.Directory.Names(destination.Topic) {
		rows.findOrAdd(name)
	}
	for _, c := range a.features.TopicStats.Totals() {
		row := rows.findOrAdd(c.Name)
		row.Published = c.Published
		row.Delivered = c.Delivered
		row.Dropped = c.Dropped
		row.LastDrop = c.LastDrop
	}
	for _, sub := range a.topics.Subscribers() {
		s := sub.Status()
		row := adminapi.TopicSubscription{
			Client:    s.Client,
			Connected: true,
			Dropped:   s.Dropped,
			Backlog:   uint64(s.Backlog),
		}
		if s.Selector != nil {
			row.Selector = selector.Condition(s.Selector.String())
		}
		rows.addSubscription(topicstats.ListedName(s.Topic), row)
	}
	for _, d := range a.DurableSubscriptions() {
		for topic := range strings.SplitSeq(d.Destination, ",") {
			rows.addSubscription(strings.TrimPrefix(topic, destination.TopicPrefix),
				adminapi.TopicSubscription{
					Client:    d.ClientID,
					Durable:   d.Name,
					Selector:  d.Selector,
					Connected: d.Consumers > 0,
					Backlog:   d.Depth,
				})
		}
	}

	// A topic also counts the subscribers of the wildcards that match it.
	var wildcards destination.Tree[*adminapi.Topic]
	for name, row := range rows {
		if row.Wildcard {
			wildcards.Add(name, row)
		}
	}
	list := make([]adminapi.Topic, 0, len(rows))
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		row := *rows[name]
		isAggregate := name == adminapi.TemporaryTopics || name == adminapi.OtherTopics
		if !row.Wildcard && !isAggregate {
			for w := range wildcards.PatternsMatching(name) {
				row.Subscribers += w.Subscribers
				row.Durable += w.Durable
				row.Backlog += w.Backlog
			}
		}
		slices.SortStableFunc(row.Subscriptions, func(x, y adminapi.TopicSubscription) int {
			return cmp.Or(cmp.Compare(x.Client, y.Client), cmp.Compare(x.Durable, y.Durable))
		})
		list = append(list, row)
	}
	return list
}
