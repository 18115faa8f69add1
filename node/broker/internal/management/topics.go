package management

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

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

// TrimTopicCounters frees the counters of topics whose subscriptions have ended, if the counters are scarce. Call it
// periodically.
func (a *Admin) TrimTopicCounters() {
	durables := sync.OnceValue(func() *destination.Tree[bool] {
		var topics destination.Tree[bool]
		for _, durable := range a.DurableSubscriptions() {
			for topic := range strings.SplitSeq(durable.Destination, ",") {
				topics.Add(strings.TrimPrefix(topic, destination.TopicPrefix), true)
			}
		}
		return &topics
	})
	a.features.TopicStats.MakeRoom(func(topic string) bool {
		if a.topics.HasSubscriber(topic) {
			return true
		}
		for range durables().PatternsMatching(topic) {
			return true
		}
		return false
	})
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

// addSubscription adds a subscription to the row of a topic or wildcard, and updates the row's totals.
func (rows topicRows) addSubscription(name string, s adminapi.TopicSubscription) {
	row := rows.findOrAdd(name)
	row.Subscriptions = append(row.Subscriptions, s)
	row.Backlog += s.Backlog
	if s.Connected {
		row.Subscribers++
	}
	isDurable := s.Durable != ""
	if isDurable {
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
	for _, counters := range a.features.TopicStats.Totals() {
		row := rows.findOrAdd(counters.Name)
		row.Published = counters.Published
		row.Delivered = counters.Delivered
		row.Dropped = counters.Dropped
		row.LastDrop = counters.LastDrop
	}
	a.addSubscriberRows(rows)
	a.addDurableRows(rows)
	if rows[adminapi.OtherTopics] != nil {
		for name, row := range rows {
			hasCounters := row.Published+row.Delivered+row.Dropped > 0
			row.Uncounted = !hasCounters && !row.Wildcard && name != adminapi.TemporaryTopics
		}
	}

	return rows.listWithWildcardTotals()
}

// addSubscriberRows adds each non-durable subscriber to the row of its topic.
func (a *Admin) addSubscriberRows(rows topicRows) {
	for _, sub := range a.topics.Subscribers() {
		status := sub.Status()
		row := adminapi.TopicSubscription{
			Client:    status.Client,
			Connected: true,
			Dropped:   status.Dropped,
			Backlog:   uint64(status.Backlog),
		}
		if status.Selector != nil {
			row.Selector = selector.Condition(status.Selector.String())
		}
		rows.addSubscription(topicstats.ListedName(status.Topic), row)
	}
}

// addDurableRows adds each durable subscription to the rows of all its topics.
func (a *Admin) addDurableRows(rows topicRows) {
	for _, durable := range a.DurableSubscriptions() {
		for topic := range strings.SplitSeq(durable.Destination, ",") {
			rows.addSubscription(strings.TrimPrefix(topic, destination.TopicPrefix),
				adminapi.TopicSubscription{
					Client:    durable.ClientID,
					Durable:   durable.Name,
					Selector:  durable.Selector,
					Connected: durable.Consumers > 0,
					Backlog:   durable.Depth,
				})
		}
	}
}

// listWithWildcardTotals returns the rows and their subscriptions in sorted order. Each topic also counts the
// subscribers and the backlog of the wildcards that match it.
func (rows topicRows) listWithWildcardTotals() []adminapi.Topic {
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
			for wildcard := range wildcards.PatternsMatching(name) {
				row.Subscribers += wildcard.Subscribers
				row.Durable += wildcard.Durable
				row.Backlog += wildcard.Backlog
			}
		}
		slices.SortStableFunc(row.Subscriptions, func(x, y adminapi.TopicSubscription) int {
			return cmp.Or(cmp.Compare(x.Client, y.Client), cmp.Compare(x.Durable, y.Durable))
		})
		list = append(list, row)
	}
	return list
}
