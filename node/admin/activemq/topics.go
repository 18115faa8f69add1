package activemq

import (
	"slices"
	"strings"

	"baton/node/admin/adminapi"
)

// subscriber is a durable subscription with the statistics of its queue.
type subscriber struct {
	adminapi.Subscription // Destination has no "/topic/" prefix
	Figures               adminapi.Queue
}

// listSubscribers returns the durable subscriptions, sorted by topic.
func (s Source) listSubscribers(queues []adminapi.Queue) []subscriber {
	figures := map[[2]string]adminapi.Queue{}
	for _, q := range queues {
		if q.Subscription != "" {
			figures[[2]string{q.ClientID, q.Subscription}] = q
		}
	}
	list, _ := s.Subscriptions() // Subscriptions fails only if this node is not the leader
	all := make([]subscriber, len(list))
	for i, d := range list {
		d.Destination = strings.TrimPrefix(d.Destination, "/topic/")
		all[i] = subscriber{d, figures[[2]string{d.ClientID, d.Name}]}
	}
	slices.SortStableFunc(all, func(a, b subscriber) int { return strings.Compare(a.Destination, b.Destination) })
	return all
}

// aggregateTopics computes topic statistics from durable subscriptions, which must be sorted by
// topic. A topic's enqueue count is the highest count of its subscriptions. It is exact if at least
// one subscription has no selector.
func aggregateTopics(all []subscriber) (out []adminapi.Queue) {
	for _, d := range all {
		if len(out) == 0 || out[len(out)-1].Name != d.Destination {
			out = append(out, adminapi.Queue{Name: d.Destination})
		}
		t, f := &out[len(out)-1], d.Figures
		t.Enqueued = max(t.Enqueued, f.Enqueued)
		t.Consumers += d.Consumers
		t.Acked += f.Acked
		t.Pending += f.Pending
		t.Redelivered += f.Redelivered
		t.Expired += f.Expired
		t.Bytes = max(t.Bytes, f.Bytes)
	}
	return out
}

func subscriberAttributes(d *subscriber) map[string]any {
	return map[string]any{
		"ClientId": d.ClientID, "SubscriptionName": d.Name, "DestinationName": d.Destination, "Selector": d.Selector, "NoLocal": d.NoLocal,
		"Active": d.Consumers > 0, "Durable": true, "DestinationTopic": true, "DestinationQueue": false,
		"PendingQueueSize": d.Depth, "MessageCountAwaitingAcknowledge": d.Figures.Pending, "DispatchedQueueSize": d.Figures.Pending,
		"DispatchedCounter": dispatchCount(d.Figures), "EnqueueCounter": d.Figures.Enqueued, "DequeueCounter": d.Figures.Acked,
	}
}
