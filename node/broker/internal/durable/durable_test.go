package durable_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/budget"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/directory"
	"baton/node/broker/internal/durable"
	"baton/node/broker/internal/idle"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/topicindex"
	"baton/node/broker/route"
	"baton/node/broker/selector"
)

// core stands for the broker, its queues and one session. It applies each record immediately.
type core struct {
	log   *brokertest.Log
	table *durable.Table
}

func (*core) FindStored(func(string) bool) []string { return nil }
func (*core) CheckRoom(string) error                { return nil }

func (*core) Abandon(string)                        {}
func (*core) HasUnsettled(string) bool              { return false }
func (*core) Activity(string) (exists, active bool) { return false, false }
func (*core) Flush() error                          { return nil }
func (*core) Audit(string, string, *uint64)         {}

func (c *core) Commit(p *proposal.Proposal) error {
	p.Submit(c.log)
	if stored := c.log.UnsortedSubscriptions(); len(stored) > 0 {
		c.table.Subscribed(stored[0])
	} else {
		c.table.Unsubscribed("client", "name")
	}
	return nil
}

func TestSubscriptionLifecycle(t *testing.T) {
	c := &core{log: brokertest.NewLog()}
	dir := directory.New(1)
	tm := c.log.Term(t)
	c.table = durable.Load(tm, durable.Config{
		Routes:         route.Default(),
		Max:            1,
		SelectorMemory: budget.New("selectors", 1<<20),
	}, c, dir, idle.NewRemover(tm, nil, nil))
	client := c.table.NewClient(t.Context(), &access.Identity{ClientID: "client"}, c)
	o := durable.Options{Name: "name", Topics: []destination.Destination{destination.TopicNamed("t")}}
	first, err := client.Subscribe(o)
	require.NoError(t, err)
	var queues []string
	c.table.EachQueue(nil, nil, "t", &topicindex.Selection{}, func(queue string, _ selector.Verdict) {
		queues = append(queues, queue)
	})
	require.Equal(t, []string{first.Queue}, queues)
	require.ErrorIs(t, c.table.Remove(t.Context(), "client", "name", 0), brokererr.ErrInUse)
	first.Release()

	o.NoLocal = true
	second, err := client.Subscribe(o)
	require.NoError(t, err)
	second.Release()
	require.NotEqual(t, first.Queue, second.Queue, "a changed subscription starts empty")
	require.True(t, c.table.IsAbandoned(first.Queue))
	require.Equal(t, []string{"t"}, dir.Names(destination.Topic))

	require.NoError(t, client.Delete("name"))
	require.Empty(t, dir.Names(destination.Topic))
}

func TestOrderOfTopicsDoesNotChangeASubscription(t *testing.T) {
	c := &core{log: brokertest.NewLog()}
	tm := c.log.Term(t)
	c.table = durable.Load(tm, durable.Config{
		Routes:         route.Default(),
		Max:            1,
		SelectorMemory: budget.New("selectors", 1<<20),
	}, c, directory.New(1), idle.NewRemover(tm, nil, nil))
	client := c.table.NewClient(t.Context(), &access.Identity{ClientID: "client"}, c)
	subscribe := func(topics ...string) string {
		o := durable.Options{Name: "name"}
		for _, name := range topics {
			o.Topics = append(o.Topics, destination.TopicNamed(name))
		}
		hold, err := client.Subscribe(o)
		require.NoError(t, err)
		hold.Release()
		return hold.Queue
	}
	first := subscribe("a", "b")
	require.Equal(t, first, subscribe("b", "a", "b"))
	require.NotEqual(t, first, subscribe("b"))
}
