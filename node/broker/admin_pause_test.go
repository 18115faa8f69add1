package broker_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/selector"
)

// A pause survives a failover and lasts until the queue is resumed or deleted.
func TestPauseQueue(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	ctx := context.Background()
	require.ErrorIs(t, b.Admin().PauseQueue(ctx, "q", true), broker.ErrNoQueue)
	require.ErrorIs(t, b.Admin().PauseQueue(ctx, "q.*", true), broker.ErrDestination)
	require.NoError(t, b.Admin().PauseQueue(ctx, "q", false), "it is not paused")
	put(t, b, "q", 4, "1")
	put(t, b, "q", 9, "0")
	require.NoError(t, b.Admin().PauseQueue(ctx, "q", true))
	b.Close()

	b = log.Broker(t)
	c := attach(t, b)
	c.subscribe(t, "q", broker.Auto, 10)
	put(t, b, "q", 4, "2")
	put(t, b, "other", 4, "x")
	c.subscribe(t, "other", broker.Auto, 10)
	require.Equal(t, "x", string(c.next(t, 1)[0].Message.Body), "from there it goes on")
	list := b.Admin().Snapshot()
	require.Equal(t, []any{"q", true, "the queue is paused"}, []any{list[1].Name, list[1].Paused, list[1].Waiting})
	require.Len(t, browse(t, b, "q", 10), 3, "it can be looked at")
	require.NoError(t, b.Admin().PauseQueue(ctx, "q", false))
	for _, want := range []string{"0", "1", "2"} {
		require.Equal(t, want, string(c.next(t, 1)[0].Message.Body))
	}
	require.False(t, b.Admin().Snapshot()[1].Paused)

	put(t, b, "gone", 4, "1")
	require.NoError(t, b.Admin().PauseQueue(ctx, "gone", true))
	_, err := b.Admin().Remove(ctx, "gone", nil, nil)
	require.NoError(t, err)
	require.NoError(t, b.Admin().DeleteQueue(ctx, "gone"))
	put(t, b, "gone", 4, "2")
	c.subscribe(t, "gone", broker.Auto, 10)
	require.Equal(t, "2", string(c.next(t, 1)[0].Message.Body))
}

func TestBrowseFilters(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	for i, body := range []string{"Timeout of A", "fine", "timeout of b", "ÄRGER"} {
		put(t, b, "q", uint8(i), body)
	}
	found := func(o adminapi.Browse) (bodies []string) {
		o.Limit, o.Body = 1, 100
		for {
			page, err := b.Admin().Browse("q", o)
			require.NoError(t, err)
			for _, m := range page.Messages {
				bodies = append(bodies, m.Text)
			}
			o.After = page.Next
			if o.After == "" {
				return bodies
			}
		}
	}
	require.Equal(t, []string{"timeout of b", "Timeout of A"}, found(adminapi.Browse{Text: "TimeOut"}))
	require.Equal(t, []string{"ÄRGER"}, found(adminapi.Browse{Text: "ärg"}))
	require.Equal(t, []string{"timeout of b"}, found(adminapi.Browse{Text: "timeout", Selector: "JMSPriority > 1"}))
	require.Empty(t, found(adminapi.Browse{Selector: "no = 'such'"}))
	_, err := b.Admin().Browse("q", adminapi.Browse{Limit: 1, Selector: "a ="})
	require.ErrorIs(t, err, selector.ErrInvalid)
}

// A search ends its page after a bounded number of messages, even without a match.
func TestBrowseSearchIsBounded(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	c := attach(t, b)
	for range adminapi.BrowseSearch + 1 {
		c.send(t, "q", "x")
	}
	require.NoError(t, c.sess.Drain())
	page, err := b.Admin().Browse("q", adminapi.Browse{Limit: 10, Text: "y"})
	require.NoError(t, err)
	require.Empty(t, page.Messages)
	require.NotEmpty(t, page.Next)
	page, err = b.Admin().Browse("q", adminapi.Browse{Limit: 10, Text: "y", After: page.Next})
	require.NoError(t, err)
	require.Empty(t, page.Next)
}
