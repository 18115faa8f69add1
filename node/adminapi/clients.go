package adminapi

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"baton/node/broker/destination"
)

// Connection describes a client connection to the leader.
type Connection struct {
	ID       uint64    `json:"id"` // connection ID; below 2^53, and not reused after a failover
	Remote   string    `json:"remote"`
	ClientID string    `json:"client_id,omitempty"` // client ID supplied by the client
	Login    string    `json:"login,omitempty"`     // user name supplied by the client
	Name     string    `json:"name,omitempty"`      // value of the client-name header
	Protocol string    `json:"protocol"`
	Since    time.Time `json:"since"`
	Closed   time.Time `json:"closed,omitzero"` // end of the connection; set only in ConnectionChanges

	Sent        uint64  `json:"sent"`         // messages sent by the client
	Delivered   uint64  `json:"delivered"`    // messages delivered to the client
	SendRate    float64 `json:"send_rate"`    // increase of Sent per second, over the last 5 seconds
	ReceiveRate float64 `json:"receive_rate"` // increase of Delivered per second, over the last 5 seconds

	// IdleMS is the time since the last send, delivery, acknowledgement, commit or rollback, to within a second. It is nil
	// if the leader does not report it. IdleAtLeast means that the connection has had none, so IdleMS is its age.
	IdleMS      *int64 `json:"idle_ms,omitempty"`
	IdleAtLeast bool   `json:"idle_at_least,omitempty"`

	Unacked   int   `json:"unacknowledged"`    // delivered but unacknowledged messages
	UnackedMS int64 `json:"unacknowledged_ms"` // age of the oldest unacknowledged delivery
	Unread    int   `json:"unread_bytes"`      // bytes waiting to be written to the client

	// Consumers lists up to [ConsumersMax] subscriptions of the connection. Subscriptions is their
	// total number.
	Consumers     []Consumer `json:"consumers,omitempty"`
	Subscriptions int        `json:"subscriptions"`

	Activity Activity `json:"activity"`
	// Symptom is the kind of the most important problem that names the client, if there is one.
	Symptom string `json:"symptom,omitempty"`
}

// Activity describes the settings of a client and how it has used its connection so far.
type Activity struct {
	// ConnectionID is the OpenWire connection ID, which the failover transport keeps when it reconnects.
	ConnectionID      string `json:"connection_id,omitempty"`
	FailoverTransport bool   `json:"failover_transport,omitempty"` // the OpenWire client uses a failover: URI
	BrokerHeartbeatMS int64  `json:"broker_heartbeat_ms"`          // interval of the broker's heartbeats; 0 if the client requested none
	ClientHeartbeats  bool   `json:"client_heartbeats"`            // the client sends heartbeats

	// SendsTo and ReceivesFrom are the first [DestinationsMax] destinations that the client has used,
	// sorted by name. The name of a temporary destination is "*".
	SendsTo      []string `json:"sends_to,omitempty"`
	ReceivesFrom []string `json:"receives_from,omitempty"`
	// AutoAck and OptimizedAck report whether the client has consumed from a queue or a durable
	// subscription in STOMP's auto mode, or with the JMS option optimizeAcknowledge.
	AutoAck      bool `json:"auto_ack,omitempty"`
	OptimizedAck bool `json:"optimized_ack,omitempty"`

	Unconfirmed    uint64 `json:"unconfirmed"`      // sends for which the client requested no confirmation
	WithoutDedupID uint64 `json:"without_dedup_id"` // sends without a deduplication ID, except in a STOMP transaction with an ACK
	// Duplicates counts the sends that a queue dropped as duplicates. It is a lower bound for the
	// client's resends, because the broker recognizes a resend only if it stored the first attempt.
	Duplicates uint64 `json:"duplicates"`
	// PossiblyRedelivered counts the deliveries of messages that an earlier leader had stored. It is an
	// upper bound for redeliveries after a failover, because deliveries are not replicated.
	PossiblyRedelivered uint64 `json:"possibly_redelivered"`
}

// DestinationsMax is the maximum length of Activity.SendsTo and Activity.ReceivesFrom.
const DestinationsMax = 16

// ConnectionChanges lists the connections that changed after a revision. A connection changes when
// it logs in, closes, uses a new destination or shows a new [Risk], and when Activity.Duplicates or
// Activity.PossiblyRedelivered increases. The entries omit consumers, delivery statistics and rates.
// If a connection appears twice, either entry may be used.
type ConnectionChanges struct {
	Epoch    uint64 `json:"epoch"`    // the leader's epoch
	Revision uint64 `json:"revision"` // revision to pass in the next request
	// Complete is true if the list includes all open connections. Any other connection has closed.
	Complete    bool         `json:"complete"`
	Connections []Connection `json:"connections"`
}

// ConnectionChanges returns the changes to the leader's connections after a revision. Pass 0 to get
// all connections. [Clients.Revision] shows whether there are changes.
func (c *Client) ConnectionChanges(ctx context.Context, after uint64) (ConnectionChanges, error) {
	var changes ConnectionChanges
	err := c.callJSON(ctx, http.MethodGet, "/v1/clients/changes", url.Values{"after": {strconv.FormatUint(after, 10)}}, &changes)
	return changes, err
}

// ConsumersMax is the maximum length of Connection.Consumers.
const ConsumersMax = 100

// DisplayName returns the first non-empty value among the client ID, the name and the login.
func (c Connection) DisplayName() string { return cmp.Or(c.ClientID, c.Name, c.Login) }

// Host returns the IP address of the client, or "" if Remote has no port.
func (c Connection) Host() string {
	host, _, _ := net.SplitHostPort(c.Remote)
	return host
}

// Consumer is a subscription that receives messages.
type Consumer struct {
	ID          string `json:"id,omitempty"` // subscription ID supplied by the client
	Destination string `json:"destination"`
	Selector    string `json:"selector,omitempty"`
	Ack         string `json:"ack"` // acknowledgement mode: auto, cumulative or individual
	Prefetch    int    `json:"prefetch"`
	Unacked     int    `json:"unacknowledged"`
	UnackedMS   int64  `json:"unacknowledged_ms"`
	Delivered   uint64 `json:"delivered"`
	Browser     bool   `json:"browser,omitempty"` // a queue browser, which does not consume
}

// Connections returns the leader's client connections, sorted by ID. If a queue is named, it
// returns only the consumers of that queue, and counts only that queue's messages.
func (c *Client) Connections(ctx context.Context, queue string) ([]Connection, error) {
	q := url.Values{}
	setString(q, "queue", destination.FormatQueue(queue))
	var list []Connection
	err := c.callJSON(ctx, http.MethodGet, "/v1/clients", q, &list)
	return list, err
}

// Disconnect closes a client connection. Its unacknowledged messages return to their queues. The
// leader blocks reconnections for the given duration, which is at most [MaxBlockDuration]. The
// block covers every client in the connection's [BlockScope].
func (c *Client) Disconnect(ctx context.Context, id uint64, keepOut time.Duration) error {
	q := url.Values{}
	setNumber(q, "keep_out_ms", keepOut.Milliseconds())
	return c.callJSON(ctx, http.MethodDelete, "/v1/clients/"+strconv.FormatUint(id, 10), q, nil)
}

// MaxBlockDuration is the longest time for which a disconnected client can be blocked.
const MaxBlockDuration = 24 * time.Hour

// ConsumerSelectors returns the distinct selectors of the connections' consumers, sorted.
func ConsumerSelectors(list []Connection) (selectors []string) {
	for _, c := range list {
		for _, consumer := range c.Consumers {
			if consumer.Selector != "" && !consumer.Browser {
				selectors = append(selectors, consumer.Selector)
			}
		}
	}
	slices.Sort(selectors)
	return slices.Compact(selectors)
}
