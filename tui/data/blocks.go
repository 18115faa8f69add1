package data

import (
	"context"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/pkg/textfmt"
)

// Blocks returns the leader's active blocks on clients, oldest first.
func (s *Source) Blocks(ctx context.Context) ([]adminapi.Block, error) {
	c, err := s.leaderClient()
	if err != nil {
		return nil, err
	}
	list, err := c.Blocks(ctx)
	return Sanitized(list), err
}

// Unblock lifts blocks, and describes the result. It also records the result in the event list.
func (s *Source) Unblock(ctx context.Context, list []adminapi.Block) (result string, err error) {
	c, err := s.leaderClient()
	if err != nil {
		return "", err
	}
	outcomes, err := sets.Unblock(ctx, c, list)
	if err != nil {
		s.logQueueAction(err, "lift "+textfmt.Count(len(list), "block"))
		return "", err
	}
	result = sets.DescribeUnblock(outcomes)
	s.logQueueAction(nil, result)
	return result, nil
}
