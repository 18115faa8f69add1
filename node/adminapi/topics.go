package adminapi

import (
	"context"
	"net/http"
	"time"
)

// Names of the two [Topic] entries that combine several topics. Neither is a valid topic name,
// because both contain a comma.
const (
	// TemporaryTopics combines all temporary topics. Their names are not listed, because a client
	// that knows such a name can publish to the topic.
	TemporaryTopics = "(temporary, combined)"
	// OtherTopics combines the topics that exceed the leader's limit on tracked topics.
	OtherTopics = "(other, combined)"
)

// Topic holds the statistics of one topic or subscribed wildcard. Totals start at zero when a node
// becomes leader. They also restart if the leader has evicted an idle topic from its statistics.
type Topic struct {
	Name string `json:"name"` // name without the "/topic/" prefix
	// Wildcard is true if Name is a pattern. Messages are counted under the topic that they were
	// published to, not under the pattern.
	Wildcard bool `json:"wildcard,omitempty"`

	// The next three fields include the subscriptions to matching wildcards.
	Subscribers int    `json:"subscribers"` // connected subscribers, durable or not
	Durable     int    `json:"durable"`     // durable subscriptions and virtual topic queues, connected or not
	Backlog     uint64 `json:"backlog"`     // messages that the subscriptions have not acknowledged

	// Uncounted is true if the topic has no counters of its own while [OtherTopics] has messages. Its totals
	// and rates are then unknown.
	Uncounted bool `json:"uncounted,omitempty"`

	Published uint64  `json:"published"` // confirmed sends, including those that had no subscriber
	Delivered uint64  `json:"delivered"` // deliveries to subscribers, excluding consumers of virtual topic queues
	InRate    float64 `json:"in_rate"`   // recent publish rate, per second
	OutRate   float64 `json:"out_rate"`  // recent delivery rate, per second

	Dropped  uint64     `json:"dropped"`             // messages dropped, counted once per subscriber
	LastDrop *TopicDrop `json:"last_drop,omitempty"` // nil if Dropped is 0

	// Symptom is the kind of the topic's most important problem, if it has one.
	Symptom string `json:"symptom,omitempty"`

	// Subscriptions lists the subscriptions to exactly this name or pattern.
	Subscriptions []TopicSubscription `json:"subscriptions,omitempty"`
}

// TopicDrop describes a dropped topic message.
type TopicDrop struct {
	At time.Time `json:"at"`
	// Subscriber is the client ID, name or address of the subscriber that missed the message. It is
	// empty if a blocked send failed.
	Subscriber string `json:"subscriber,omitempty"`
	Reason     string `json:"reason"`
}

// TopicSubscription describes one subscription to a topic or wildcard.
type TopicSubscription struct {
	Client    string `json:"client,omitempty"`  // client ID, name or address; empty for a virtual topic queue
	Durable   string `json:"durable,omitempty"` // name of the durable subscription or virtual topic queue
	Selector  string `json:"selector,omitempty"`
	Connected bool   `json:"connected"`
	Backlog   uint64 `json:"backlog"` // undelivered and unacknowledged messages
	Dropped   uint64 `json:"dropped"`
}

// Topics returns the leader's topic statistics, sorted by name.
func (c *Client) Topics(ctx context.Context) ([]Topic, error) {
	var list []Topic
	err := c.callJSON(ctx, http.MethodGet, "/v1/topics", nil, &list)
	return list, err
}
