package sets

import (
	"context"
	"fmt"
	"strings"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
)

// DescribeBlock returns the sentences that a question about a block on the targets must include. They name the clients
// that the block refuses, and count their connections. The list all holds every connection of the leader.
func DescribeBlock(targets, all []adminapi.Connection) string {
	const shownMax = 2
	var shown []string
	scopes := map[adminapi.BlockScope]bool{}
	isTarget := make(map[uint64]bool, len(targets))
	for _, c := range targets {
		scope := c.BlockScope()
		if !scopes[scope] && len(shown) < shownMax {
			shown = append(shown, scope.String())
		}
		scopes[scope] = true
		isTarget[c.ID] = true
	}
	if more := len(scopes) - len(shown); more > 0 {
		shown = append(shown, "and the clients of "+textfmt.Count(more, "more block"))
	}

	others := 0
	for _, c := range all {
		if !isTarget[c.ID] && scopes[c.BlockScope()] {
			others++
		}
	}
	text := fmt.Sprintf("A block refuses %s. That scope has %s.",
		strings.Join(shown, "; "), textfmt.Count(len(targets)+others, "connection"))
	if others > 0 {
		text += fmt.Sprintf(" %s will stay open, but cannot reconnect.", textfmt.Count(others, "other connection"))
	}
	return text
}

// Unblock lifts blocks. The error is the one that has ended the action early.
func Unblock(ctx context.Context, admin *adminapi.Client, list []adminapi.Block) (Outcomes[adminapi.Block], error) {
	outcomes, err := each(ctx, list, 1, nil, func(b adminapi.Block) error { return admin.Unblock(ctx, b.ID) })
	if err != nil && len(list) > 1 {
		err = fmt.Errorf("lifted %d of %d blocks: %w", outcomes.Count(Done), len(list), err)
	}
	return outcomes, err
}

// DescribeUnblock returns the result of an [Unblock] without an error, as a phrase.
func DescribeUnblock(outcomes Outcomes[adminapi.Block]) string {
	lifted := outcomes.Items(Done)
	text := "lifted " + textfmt.Count(len(lifted), "block")
	if len(lifted) == 1 {
		text = "lifted the block on " + lifted[0].Scope().String()
	}
	if ended := outcomes.Count(Gone); ended > 0 {
		text += "; " + textfmt.Count(ended, "block") + " had already ended"
	}
	return text
}
