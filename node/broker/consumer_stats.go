package broker

import (
	"slices"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/selector"
)

func (m Mode) String() string { return [...]string{"auto", "cumulative", "individual"}[m] }

// Consumers describes the session's started subscriptions and returns the Data of each. A non-empty
// queue restricts the result to that queue. It may be called from any goroutine. It does not wait
// for the session or for a queue, so that operators can list the clients during a stall.
func (s *Session) Consumers(queue string) (views []adminapi.Consumer, data []any) {
	for _, sub := range s.subs.snapshot() {
		stats, ok := sub.from.deliveryStats(queue)
		if !ok {
			continue
		}
		v := adminapi.Consumer{
			Ack:       sub.mode.String(),
			Prefetch:  int(sub.prefetch.Load()),
			Unacked:   stats.count,
			Delivered: stats.delivered,
			Browser:   sub.options.Browse,
		}
		if stats.count > 0 {
			v.UnackedMS = max(sub.b.cfg.Now().UnixMilli()-stats.since, 0)
		}
		if sub.options.Selector != nil {
			v.Selector = selector.Condition(sub.options.Selector.String())
		}
		v.Destination = destination.Join(sub.options.From)
		views = append(views, v)
		data = append(data, sub.Data)
	}
	return views, data
}

type consumerStats struct {
	count     int    // number of unacknowledged messages
	since     int64  // delivery time of the oldest unacknowledged message, in Unix ms
	delivered uint64 // number of deliveries since the consumer was created
}

func (h *consumerStats) add(x consumerStats) {
	isOlder := h.count == 0 || x.since < h.since
	if x.count > 0 && isOlder {
		h.since = x.since
	}
	h.count += x.count
	h.delivered += x.delivered
}

func (p *queueConsumer) deliveryStats(queue string) (stats consumerStats, ok bool) {
	if queue != "" && destination.Label(p.d.name) != queue {
		return stats, false
	}
	stats.count, stats.since = p.c.Unacked()
	stats.delivered = p.c.Delivered()
	return stats, true
}

func (n *composite) deliveryStats(queue string) (total consumerStats, ok bool) {
	for _, p := range n.Parts() {
		if stats, consumes := p.(*queueConsumer).deliveryStats(queue); consumes {
			total.add(stats)
			ok = true
		}
	}
	return total, ok || queue == ""
}

func (w *browser) deliveryStats(queue string) (consumerStats, bool) {
	return consumerStats{}, queue == "" || slices.Contains(w.queues, queue)
}
