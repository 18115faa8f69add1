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
	outcomes, err := unblockActive(ctx, c, list)
	if err != nil {
		s.logQueueAction(err, "lift "+textfmt.Count(len(list), "block"))
		return "", err
	}
	result = sets.DescribeUnblock(outcomes)
	s.logQueueAction(nil, result)
	return result, nil
}

// unblockActive is like [sets.Unblock], but first checks that the leader lists each block. A new leader reuses the IDs.
func unblockActive(ctx context.Context, c *adminapi.Client, list []adminapi.Block) (sets.Outcomes[adminapi.Block], error) {
	present, err := c.Blocks(ctx)
	if err != nil {
		return nil, err
	}
	remotes := make(map[uint64]string, len(present))
	for _, b := range present {
		remotes[b.ID] = b.Remote
	}
	var active []adminapi.Block
	var gone sets.Outcomes[adminapi.Block]
	for _, b := range list {
		if remotes[b.ID] == b.Remote {
			active = append(active, b)
		} else {
			gone = append(gone, sets.Outcome[adminapi.Block]{Item: b, State: sets.Gone})
		}
	}
	outcomes, err := sets.Unblock(ctx, c, active)
	return append(outcomes, gone...), err
}
