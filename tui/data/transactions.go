package data

import (
	"context"

	"baton/node/adminapi"
)

// Transactions returns the prepared transactions, oldest first.
func (s *Source) Transactions(ctx context.Context) ([]adminapi.Transaction, error) {
	c, err := s.leaderClient()
	if err != nil {
		return nil, err
	}
	list, err := c.Transactions(ctx)
	return Sanitized(list), err
}

// ResolveTransaction commits a prepared transaction, or rolls it back if commit is false.
func (s *Source) ResolveTransaction(ctx context.Context, id string, commit bool) error {
	c, err := s.leaderClient()
	if err != nil {
		return err
	}
	verb := "roll back"
	if commit {
		verb = "commit"
	}
	err = c.ResolveTransaction(ctx, id, commit)
	s.logQueueAction(err, verb+" transaction "+id)
	return err
}
