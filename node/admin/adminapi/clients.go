package adminapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Connection is a client of the leader.
type Connection struct {
	ID       uint64    `json:"id"` // among all since the node began to serve
	Address  string    `json:"address"`
	ClientID string    `json:"client_id,omitempty"` // as the client gave it
	Login    string    `json:"login,omitempty"`     // the same
	Name     string    `json:"name,omitempty"`      // the same: header client-name
	Protocol string    `json:"protocol"`
	Since    time.Time `json:"since"`

	Sent      uint64  `json:"sent"`      // messages from it
	Delivered uint64  `json:"delivered"` // messages to it
	InRate    float64 `json:"in_rate"`   // of Sent, messages per second, recently
	OutRate   float64 `json:"out_rate"`  // of Delivered

	Unsettled   int   `json:"unsettled"`    // messages that it has and has not acknowledged
	UnsettledMS int64 `json:"unsettled_ms"` // since it was given the oldest of them
	Unread      int   `json:"unread"`       // bytes that it has yet to read

	// Consumers are its subscriptions, ConsumersMax at most; Subscriptions is how
	// many there are.
	Consumers     []Consumer `json:"consumers,omitempty"`
	Subscriptions int        `json:"subscriptions"`
}

// ConsumersMax bounds what is told of one connection's subscriptions.
const ConsumersMax = 100

// Who is what the client says of itself: its client id, name or login; "" if it
// says nothing.
func (c Connection) Who() string { return cmp.Or(c.ClientID, c.Name, c.Login) }

// Consumer is a subscription that receives messages.
type Consumer struct {
	ID          string `json:"id,omitempty"` // as the client gave it
	Destination string `json:"destination"`
	Selector    string `json:"selector,omitempty"`
	Ack         string `json:"ack"` // auto, cumulative or individual
	Prefetch    int    `json:"prefetch"`
	Unsettled   int    `json:"unsettled"`
	UnsettledMS int64  `json:"unsettled_ms"`
	Delivered   uint64 `json:"delivered"`
	Browser     bool   `json:"browser,omitempty"` // it looks, and takes nothing
}

// Connections asks the leader for its clients, by ID: all, or those that consume
// a queue, with what they have of that.
func (c *Client) Connections(ctx context.Context, queue string) ([]Connection, error) {
	q := url.Values{}
	set(q, "queue", queue)
	var list []Connection
	return list, c.call(ctx, http.MethodGet, "/v1/clients", q, &list)
}

// Disconnect asks the leader to end a client's connection. What the client has not
// settled goes back to its queues. For as long as keepOut says, at most
// KeepOutMax, the leader refuses the client if it comes again: by its client id
// or, if it gave none, by its login, its name and the address of its host.
func (c *Client) Disconnect(ctx context.Context, id uint64, keepOut time.Duration) error {
	q := url.Values{}
	setNumber(q, "keep-out-ms", keepOut.Milliseconds())
	return c.call(ctx, http.MethodDelete, "/v1/clients/"+strconv.FormatUint(id, 10), q, nil)
}

// KeepOutMax bounds for how long a client can be kept out.
const KeepOutMax = 24 * time.Hour
