package adminapi

import (
	"context"
	"net/http"
	"time"
)

// AuditEntry is an audit log entry. It records a change, or an attempted change, by an operator or a
// client.
type AuditEntry struct {
	At       time.Time `json:"at"`
	Node     string    `json:"node"`
	User     string    `json:"user"`   // "anonymous" for an anonymous caller
	Remote   string    `json:"remote"` // caller's address as host:port
	Action   string    `json:"action"`
	Details  string    `json:"details,omitempty"`  // target of the operation, usually a queue
	Messages *uint64   `json:"messages,omitempty"` // number of affected messages; nil if not applicable
	Outcome  string    `json:"outcome"`            // OutcomeDone, or the error message
}

// OutcomeDone is the outcome of a successful change.
const OutcomeDone = "done"

// AnonymousUser is the user name of an anonymous caller.
const AnonymousUser = "anonymous"

// Audit returns the node's most recent audit log entries, oldest first.
func (c *Client) Audit(ctx context.Context) ([]AuditEntry, error) {
	var list []AuditEntry
	err := c.callJSON(ctx, http.MethodGet, "/v1/audit", nil, &list)
	return list, err
}
