package broker_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/selector"
	"baton/store/record"
)

const (
	billing  = "durable:billing:s"
	shipping = "durable:shipping:s"
)

// createSubscription creates or replaces the durable subscription "s" of a client, and disconnects.
func createSubscription(t *testing.T, b *broker.Broker, client, topic, condition string) {
	t.Helper()
	options := broker.SubscribeOptions{From: destinations(t, topic), Durable: "s"}
	if condition != "" {
		var err error
		options.Selector, err = selector.Parse(condition)
		require.NoError(t, err)
	}
	c := attach(t, b)
	c.sess.Identity.SetClientID(client)
	c.listen(t, options)
	require.NoError(t, c.sess.Close(false))
}

// failInBilling returns a broker whose queue DLQ holds a dead letter of the subscription billing. The
// subscription shipping still holds its copy of the message.
func failInBilling(t *testing.T) *broker.Broker {
	t.Helper()
	b := brokertest.NewLog().Broker(t)
	createSubscription(t, b, "shipping", "/topic/t", "")
	c := attach(t, b)
	c.sess.Identity.SetClientID("billing")
	sub := c.listen(t, broker.SubscribeOptions{From: destinations(t, "/topic/t"), Durable: "s", Mode: broker.Individual, Prefetch: 1})
	producer := attach(t, b)
	require.NoError(t, producer.sess.Send(destinations(t, "/topic/t"), record.Message{Priority: 4, Body: []byte("event")}, "", ""))
	require.NoError(t, producer.sess.Flush())
	require.NoError(t, c.sess.JMS.Reject(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "failed", ""))
	require.NoError(t, c.sess.Flush())
	eventually(t, "the message is dead-lettered", func() bool {
		page, _ := b.Admin().Browse("DLQ", adminapi.Browse{Limit: 1})
		return len(page.Messages) == 1
	})
	require.NoError(t, c.sess.Close(false))
	return b
}

// moveLetter moves the one message in DLQ. It returns the reason why the message has stayed, or "".
func moveLetter(t *testing.T, b *broker.Broker, to string) (refusal string) {
	t.Helper()
	p, err := b.Admin().Move(t.Context(), "DLQ", to, nil, nil)
	require.NoError(t, err)
	require.EqualValues(t, 1, p.Done+p.Kept)
	require.Len(t, browse(t, b, "DLQ", 10), int(p.Kept))
	return p.Reason
}

func TestDeadLetterReturnsOnlyToItsSubscription(t *testing.T) {
	for _, to := range []string{"", billing} {
		b := failInBilling(t)
		require.Contains(t, moveLetter(t, b, shipping), "accepts only its own")
		require.Empty(t, moveLetter(t, b, to))
		require.Len(t, browse(t, b, shipping, 10), 1)

		c := attach(t, b)
		c.sess.Identity.SetClientID("billing")
		c.listen(t, broker.SubscribeOptions{From: destinations(t, "/topic/t"), Durable: "s", Mode: broker.Individual, Prefetch: 1})
		m := c.next(t, 1)[0].Message
		require.Equal(t, "event", string(m.Body))
		require.Equal(t, record.HeaderField{Name: "destination", Value: "/topic/t"}, m.Headers[0])
	}
}

func TestDeadLetterOfADeletedSubscriptionStays(t *testing.T) {
	b := failInBilling(t)
	require.NoError(t, b.Admin().RemoveDurable(t.Context(), "billing", "s", 0))
	require.Contains(t, moveLetter(t, b, ""), "was deleted; specify a target queue")
	_, err := b.Admin().Move(t.Context(), "DLQ", billing, nil, nil)
	require.ErrorIs(t, err, broker.ErrNoSubscription)

	createSubscription(t, b, "billing", "/topic/other", "")
	require.Contains(t, moveLetter(t, b, billing), "does not match")
	createSubscription(t, b, "billing", "/topic/t", "region = 'eu'")
	require.Contains(t, moveLetter(t, b, billing), "does not match")

	createSubscription(t, b, "billing", "/topic/t", "")
	require.Contains(t, moveLetter(t, b, ""), "--to "+billing)
	require.Empty(t, moveLetter(t, b, billing))
	require.Equal(t, []string{"event"}, texts(browse(t, b, billing, 10)))
}

func TestSubscriptionRefusesOrdinaryMessages(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	createSubscription(t, b, "billing", "/topic/t", "")
	origin := record.HeaderField{Name: "original-destination", Value: "/topic/t"}
	_, err := b.Admin().Publish(t.Context(), "DLQ", record.Message{Headers: []record.HeaderField{origin}})
	require.NoError(t, err)
	require.Contains(t, moveLetter(t, b, billing), "accepts only its own")
	require.Contains(t, moveLetter(t, b, ""), "no original queue")
}
