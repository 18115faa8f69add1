package durable_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/budget"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/directory"
	"baton/node/broker/internal/durable"
	"baton/node/broker/internal/idle"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/route"
	"baton/node/broker/selector"
	"baton/store/record"
)

func TestOnlyAStoredSelectorMayHaveAStringInDoubleQuotes(t *testing.T) {
	c := &core{log: brokertest.NewLog()}
	stored := record.Subscribe{ClientID: "client", Name: "name", Destination: "t", Selector: `region = "eu"`}
	p := &proposal.Proposal{}
	p.Add(record.TypeSubscribe, stored.AppendTo, 0)
	p.Submit(c.log)
	tm := c.log.Term(t)
	c.table = durable.Load(tm, durable.Config{
		Routes:         route.Default(),
		Max:            1,
		SelectorMemory: budget.New("selectors", 1<<20),
	}, c, directory.New(1), idle.NewRemover(tm, nil, nil))
	client := c.table.NewClient(t.Context(), &access.Identity{ClientID: "client"}, c)
	subscribe := func(text string) error {
		s, err := selector.ParseConverting(text)
		require.NoError(t, err)
		topics := []destination.Destination{destination.TopicNamed("t")}
		hold, err := client.Subscribe(durable.Options{Name: "name", Topics: topics, Selector: s})
		if err == nil {
			hold.Release()
		}
		return err
	}
	require.ErrorIs(t, subscribe(`region = "us"`), selector.ErrInvalid)
	require.NoError(t, subscribe(stored.Selector))
	require.Equal(t, stored, c.log.UnsortedSubscriptions()[0].Subscribe)
}
