package durable

import (
	"context"
	"errors"
	"strings"

	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/term"
	"baton/node/pkg/sleep"
)

// generatedPrefix starts the client IDs of GenerateClientID.
const generatedPrefix = "baton-connection-"

func isGenerated(clientID string) bool { return strings.HasPrefix(clientID, generatedPrefix) }

// GenerateClientID gives a connection without a client ID one that no other connection can use. Its
// durable subscriptions cannot be resumed later, so Close or the next leader deletes them. Call it
// before the first operation of the connection.
func (c *Client) GenerateClientID() {
	c.user.GeneratedID = generatedPrefix + c.table.term.NextID(nil)
	c.generated = map[key]bool{}
}

// Close deletes the subscriptions of a generated client ID in the background. Their consumers must be
// closed.
func (c *Client) Close() {
	for id := range c.generated {
		c.table.orphans.Add(id)
	}
	clear(c.generated)
}

// runOrphanRemovals deletes the subscriptions whose connection has ended, until the term ends.
func (ds *Table) runOrphanRemovals() {
	ctx := ds.term.Context()
	const batchMax = 1000
	ds.orphans.Run(ctx, batchMax, func(list []key) bool {
		failed := ds.removeAll(ctx, list)
		ds.orphans.Add(failed...)
		if len(failed) == 0 {
			return true
		}
		return sleep.For(ctx, term.RetryInterval)
	})
}

// removeAll deletes subscriptions, and returns those that still exist.
func (ds *Table) removeAll(ctx context.Context, list []key) (failed []key) {
	for _, id := range list {
		err := ds.Remove(ctx, id.client, id.name, 0)
		wasGone := errors.Is(err, brokererr.ErrNoSubscription) && !ds.existsOrChanges(id)
		if err != nil && !wasGone {
			failed = append(failed, id)
		}
	}
	return failed
}

// existsOrChanges reports whether a subscription exists or has a pending change, such as its creation.
func (ds *Table) existsOrChanges(id key) bool {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return ds.changes[id] != nil || ds.byID[id] != nil
}
