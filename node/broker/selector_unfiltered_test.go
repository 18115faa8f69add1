package broker_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/store/record"
)

// requireOnlySelected checks that a queue holds only the message "selected", without the mark of an unfiltered copy.
func requireOnlySelected(t *testing.T, b *broker.Broker, queue string) {
	t.Helper()
	require.Equal(t, map[string]uint64{queue: 1}, depths(b))
	page, err := b.Admin().Browse(queue, adminapi.Browse{Limit: 10})
	require.NoError(t, err)
	require.Equal(t, "selected", page.Messages[0].ID)
	for _, h := range page.Messages[0].Headers {
		require.NotEqual(t, "baton-unfiltered", h.Name)
	}
}

// An unfilteredCase describes how a subscription gets unfiltered copies.
type unfilteredCase struct {
	group      bool // a selector-aware consumer group instead of a durable subscription
	budgetFull bool // the selector is cheap, but the leader has not compiled it
	failover   bool // another leader takes over after the sends
}

// store sends one message that matches and two that do not. It returns the leader and the name of the queue. The
// subscription has no consumer afterwards.
func (x unfilteredCase) store(t *testing.T) (b *broker.Broker, queue string) {
	const text = "REGEX('a{0,20}b', p)"
	log := brokertest.NewLog()
	routes := withRoutes(t, selectorAwareRoute)
	b = log.Broker(t, routes)
	c := selectorClient(t, b)
	o := broker.SubscribeOptions{From: destinations(t, "/topic/vt.a"), Durable: "d"}
	queue = destination.Label(destination.Durable("client", "d", 0))
	if x.group {
		o = broker.SubscribeOptions{From: queueNamed(awareQueue)}
		queue = awareQueue
	}
	c.subscribeSelecting(t, o, text)
	require.NoError(t, b.Admin().PauseQueue(t.Context(), queue, true))

	value := strings.Repeat("a", 20_000)
	restart := func() {
		b.Close()
		b = log.Broker(t, routes, func(c *broker.Config) {
			if x.budgetFull {
				c.SelectorBytes = 1
			}
		})
	}
	if x.budgetFull {
		value = "a"
		restart()
	}
	sender := attach(t, b)
	for id, suffix := range map[string]string{"first": "", "selected": "b", "second": ""} {
		m := record.Message{
			ID:       id,
			Priority: 4,
			Deadline: time.Now().Add(time.Hour).UnixMilli(),
			Headers:  []record.HeaderField{{Name: "p", Value: value + suffix}},
		}
		require.NoError(t, sender.sess.Send(destinations(t, "/topic/vt.a"), m, "", ""))
		require.NoError(t, sender.sess.Drain())
	}
	if !x.budgetFull {
		require.NoError(t, c.sess.Leave(false))
	}
	if x.failover {
		restart()
	}
	require.Equal(t, map[string]uint64{queue: 3}, depths(b))
	return b, queue
}

var unfilteredCases = map[string]unfilteredCase{
	"durable":                  {},
	"durable after a failover": {failover: true},
	"durable with full budget": {budgetFull: true},
	"group":                    {group: true},
	"group after a failover":   {group: true, failover: true},
	"group with full budget":   {group: true, budgetFull: true},
}

func TestExpiredUnfilteredCopyIsDeadLetteredOnlyIfSelected(t *testing.T) {
	for name, x := range unfilteredCases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, _ := x.store(t)
				synctest.Sleep(time.Hour + time.Minute)
				requireOnlySelected(t, b, "DLQ")
			})
		})
	}
}

func TestUnfilteredCopyIsMovedOnlyIfSelected(t *testing.T) {
	for name, x := range unfilteredCases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, queue := x.store(t)
				progress, err := b.Admin().Move(t.Context(), queue, "target", nil, nil)
				require.NoError(t, err)
				requireOnlySelected(t, b, "target")
				require.Equal(t, adminapi.Progress{Total: 1, Done: 1, Finished: true}, progress)
			})
		})
	}
}
