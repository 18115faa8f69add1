package metrics

import "baton/node/adminapi"

// TopicsMax is the maximum number of topics that have their own time series.
const TopicsMax = 200

var (
	topicSubscribers = newDesc("topic_subscribers",
		"Number of connected subscribers of the topic, including wildcard subscribers.",
		"topic")
	topicDurable = newDesc("topic_durable_subscriptions",
		"Number of durable subscriptions that receive the topic's messages.",
		"topic")
	topicPublished = newDesc("topic_published_total",
		"Total number of messages published to the topic since this node became leader.",
		"topic")
	topicDelivered = newDesc("topic_delivered_total",
		"Total number of deliveries to the topic's subscribers since this node became leader.",
		"topic")
	topicDropped = newDesc("topic_dropped_total",
		"Total number of the topic's messages that subscribers missed since this node became leader.",
		"topic")

	topicCount = newDesc("topics",
		"Number of topics in GET /v1/topics, excluding wildcards. Reported by the leader only.")
	unlistedTopics = newDesc("topics_unlisted",
		"Number of topics omitted from the per-topic metrics to limit cardinality.")
)

func (c collector) collectTopics(out output) {
	list, err := c.src.Topics()
	if err != nil { // only the leader has topic statistics
		return
	}
	var all []adminapi.Topic
	for _, t := range list {
		if !t.Wildcard {
			all = append(all, t)
		}
	}

	nameAndSize := func(t adminapi.Topic) (string, uint64) { return t.Name, t.Published }
	own, others := splitSeries(c.topicSeries, all, TopicsMax, nameAndSize)
	for _, t := range own {
		out.gauge(topicSubscribers, float64(t.Subscribers), t.Name)
		out.gauge(topicDurable, float64(t.Durable), t.Name)
		out.counter(topicPublished, t.Published, t.Name)
		out.counter(topicDelivered, t.Delivered, t.Name)
		out.counter(topicDropped, t.Dropped, t.Name)
	}
	out.gauge(topicCount, float64(len(all)))
	out.gauge(unlistedTopics, float64(len(others)))
}
