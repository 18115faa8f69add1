package adminapi

import (
	"context"
	"net/http"
	"time"
)

// Change is something that somebody changed, by the admin port or as a client, or tried to.
type Change struct {
	At       time.Time `json:"at"`
	Node     string    `json:"node"`
	User     string    `json:"user"`   // "anybody" where nobody has to say who he is
	Remote   string    `json:"remote"` // host:port
	Verb     string    `json:"verb"`
	What     string    `json:"what,omitempty"`     // a queue, mostly
	Messages *uint64   `json:"messages,omitempty"` // how many it was about; nil: it was not about messages
	Outcome  string    `json:"outcome"`            // ChangeDone, or why not
}

// ChangeDone is the outcome of a change that was made.
const ChangeDone = "done"

// Anybody is the user where nobody has to say who he is.
const Anybody = "anybody"

// Audit asks for the newest changes that were made by this node, the oldest first.
func (c *Client) Audit(ctx context.Context) ([]Change, error) {
	var list []Change
	return list, c.call(ctx, http.MethodGet, "/v1/audit", nil, &list)
}
