package adminapi

import (
	"context"
	"net/http"
	"net/url"
)

// Transaction is one that a coordinator has prepared and not decided. It stays until
// somebody decides: what it sends is invisible, and what it acknowledges is delivered to
// nobody.
type Transaction struct {
	ID       string `json:"id"`
	Login    string `json:"login,omitempty"` // who has prepared it
	Prepared int64  `json:"prepared"`        // when, Unix milliseconds
	Sends    int    `json:"sends"`           // messages
	Acks     int    `json:"acks"`            // the same
}

// Transactions asks the leader for the prepared transactions, the oldest first.
func (c *Client) Transactions(ctx context.Context) (list []Transaction, err error) {
	return list, c.call(ctx, http.MethodGet, "/v1/transactions", nil, &list)
}

// Decide asks the leader to commit a prepared transaction, or to roll it back.
func (c *Client) Decide(ctx context.Context, id string, commit bool) error {
	verb := "rollback"
	if commit {
		verb = "commit"
	}
	return c.call(ctx, http.MethodPost, "/v1/transactions/"+url.PathEscape(id)+"/"+verb, nil, nil)
}
