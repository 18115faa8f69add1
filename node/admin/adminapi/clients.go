package adminapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Connection describes a client connection to the leader.
type Connection struct {
	ID       uint64    `json:"id"` // connection ID; unique since the node started serving
	Address  string    `json:"address"`
	ClientID string    `json:"client_id,omitempty"` // client ID supplied by the client
	Login    string    `json:"login,omitempty"`     // user name supplied by the client
	Name     string    `json:"name,omitempty"`      // value of the client-name header
	Protocol string    `json:"protocol"`
	Since    time.Time `json:"since"`

	Sent      uint64  `json:"sent"`      // messages sent by the client
	Delivered uint64  `json:"delivered"` // messages delivered to the client
	InRate    float64 `json:"in_rate"`   // increase of Sent per second, over the last 5 seconds
	OutRate   float64 `json:"out_rate"`  // increase of Delivered per second, over the last 5 seconds

	Unacked   int   `json:"unsettled"`    // delivered but unacknowledged messages
	UnackedMS int64 `json:"unsettled_ms"` // age of the oldest unacknowledged delivery
	Unread    int   `json:"unread"`       // bytes waiting to be written to the client

	// Consumers lists up to [ConsumersMax] subscriptions of the connection. Subscriptions is their
	// total number.
	Consumers     []Consumer `json:"consumers,omitempty"`
	Subscriptions int        `json:"subscriptions"`
}

// ConsumersMax is the maximum length of Connection.Consumers.
const ConsumersMax = 100

// DisplayName returns the first non-empty value among the client ID, the name and the login.
func (c Connection) DisplayName() string { return cmp.Or(c.ClientID, c.Name, c.Login) }

// Consumer is a subscription that receives messages.
type Consumer struct {
	ID          string `json:"id,omitempty"` // subscription ID supplied by the client
	Destination string `json:"destination"`
	Selector    string `json:"selector,omitempty"`
	Ack         string `json:"ack"` // acknowledgement mode: auto, cumulative or individual
	Prefetch    int    `json:"prefetch"`
	Unacked     int    `json:"unsettled"`
	UnackedMS   int64  `json:"unsettled_ms"`
	Delivered   uint64 `json:"delivered"`
	Browser     bool   `json:"browser,omitempty"` // a queue browser, which does not consume
}

// Connections returns the leader's client connections, sorted by ID. If a queue is named, it
// returns only the consumers of that queue, and counts only that queue's messages.
func (c *Client) Connections(ctx context.Context, queue string) ([]Connection, error) {
	q := url.Values{}
	setString(q, "queue", queue)
	var list []Connection
	return list, c.callJSON(ctx, http.MethodGet, "/v1/clients", q, &list)
}

// Disconnect closes a client connection. Its unacknowledged messages return to their queues. The
// leader blocks reconnections for the given duration, which is at most [MaxBlockDuration]. It
// recognizes the client by its client ID, or else by its login, name and host address.
func (c *Client) Disconnect(ctx context.Context, id uint64, keepOut time.Duration) error {
	q := url.Values{}
	setNumber(q, "keep-out-ms", keepOut.Milliseconds())
	return c.callJSON(ctx, http.MethodDelete, "/v1/clients/"+strconv.FormatUint(id, 10), q, nil)
}

// MaxBlockDuration is the longest time for which a disconnected client can be blocked.
const MaxBlockDuration = 24 * time.Hour
