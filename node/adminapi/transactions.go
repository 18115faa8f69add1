package adminapi

import (
	"context"
	"net/http"
	"net/url"
)

// Transaction is a prepared XA transaction that awaits its commit or rollback. Until then, its
// sends are invisible and the messages that it acknowledges are not redelivered.
type Transaction struct {
	ID       string    `json:"id"`
	Login    string    `json:"login,omitempty"` // user that prepared the transaction
	Prepared UnixMilli `json:"prepared"`        // time of the prepare
	Sends    int       `json:"sends"`           // number of messages
	Acks     int       `json:"acks"`            // number of acknowledgements
}

// Transactions returns the prepared transactions, oldest first.
func (c *Client) Transactions(ctx context.Context) (list []Transaction, err error) {
	err = c.callJSON(ctx, http.MethodGet, "/v1/transactions", nil, &list)
	return list, err
}

// ResolveTransaction commits a prepared transaction, or rolls it back if commit is false.
func (c *Client) ResolveTransaction(ctx context.Context, id string, commit bool) error {
	verb := "rollback"
	if commit {
		verb = "commit"
	}
	return c.callJSON(ctx, http.MethodPost, "/v1/transactions/"+url.PathEscape(id)+"/"+verb, nil, nil)
}
