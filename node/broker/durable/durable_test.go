package durable_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/access"
	"baton/node/broker/brokererr"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/directory"
	"baton/node/broker/durable"
	"baton/node/broker/idle"
	"baton/node/broker/proposal"
	"baton/node/broker/route"
	"baton/node/broker/topicindex"
)

// core stands for the broker, its queues and one session. It applies each record immediately.
type core struct {
	log   *brokertest.Log
	table *durable.Table
}

func (*core) FindStored(func(string) bool) []string { return nil }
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
	c, dir := &core{log: brokertest.NewLog()}, directory.New(1)
	tm := c.log.Term(t)
	c.table = durable.Load(tm, durable.Config{Routes: route.Default(), Max: 1}, c, dir, idle.NewRemover(tm, nil, nil))
	client := c.table.NewClient(t.Context(), &access.Identity{ClientID: "client"}, c)
	o := durable.Options{Name: "name", Topics: []destination.Destination{destination.TopicNamed("t")}}
	first, release, err := client.Subscribe(o)
	require.NoError(t, err)
	require.Equal(t, []string{first}, c.table.AppendQueues(nil, nil, "t", &topicindex.Selection{}))
	require.ErrorIs(t, c.table.Remove(t.Context(), "client", "name"), brokererr.ErrInUse)
	release()

	o.NoLocal = true
	second, release, err := client.Subscribe(o)
	require.NoError(t, err)
	release()
	require.NotEqual(t, first, second, "a changed subscription starts empty")
	require.True(t, c.table.IsAbandoned(first))
	require.Equal(t, []string{"t"}, dir.Names(destination.Topic))

	require.NoError(t, client.Delete("name"))
	require.Empty(t, dir.Names(destination.Topic))
}

func TestOrderOfTopicsDoesNotChangeASubscription(t *testing.T) {
	c := &core{log: brokertest.NewLog()}
	tm := c.log.Term(t)
	c.table = durable.Load(tm, durable.Config{Routes: route.Default(), Max: 1}, c, directory.New(1), idle.NewRemover(tm, nil, nil))
	client := c.table.NewClient(t.Context(), &access.Identity{ClientID: "client"}, c)
	subscribe := func(topics ...string) string {
		o := durable.Options{Name: "name"}
		for _, name := range topics {
			o.Topics = append(o.Topics, destination.TopicNamed(name))
		}
		queue, release, err := client.Subscribe(o)
		require.NoError(t, err)
		release()
		return queue
	}
	first := subscribe("a", "b")
	require.Equal(t, first, subscribe("b", "a", "b"))
	require.NotEqual(t, first, subscribe("b"))
}
