package proposal_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/proposal"
)

func TestResourcesEndOnceAndInOrder(t *testing.T) {
	var ended []string
	named := func(name string) proposal.Resource {
		return proposal.ResourceFunc(func(o proposal.Outcome) {
			ended = append(ended, fmt.Sprint(name, " ", o.Stored()))
		})
	}
	var p, other proposal.Proposal
	p.Attach(named("a"))
	p.Attach(named("released"))
	p.ReleaseSince(1)
	other.Attach(named("adopted"))
	p.Adopt(&other)
	other.Reset()
	p.SetFirst(named("first"))
	p.Submit(nil) // a proposal without records needs no log
	require.Equal(t, []string{"released false", "first true", "a true", "adopted true"}, ended)
	require.Panics(t, func() { p.End(proposal.Canceled) })
}
