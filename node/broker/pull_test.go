package broker_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
)

func bodies(list []broker.Delivery) (out []string) {
	for _, d := range list {
		if d.End {
			out = append(out, "end")
		} else {
			out = append(out, string(d.Message.Body))
		}
	}
	return out
}

// A pull consumer gets one message per request, or an end marker. This holds for one queue and for
// several.
func TestPull(t *testing.T) {
	for what, from := range map[string][]destination.Destination{
		"one queue":             queueNamed("a.1"),
		"wildcard subscription": {{Kind: destination.Queue, Name: "a.*", Pattern: true}},
		"two queues":            append(queueNamed("a.2"), queueNamed("a.1")...),
	} {
		t.Run(what, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t)
			p := attach(t, b)
			c := attach(t, b)
			other := attach(t, b)
			sub, err := c.sess.Subscribe(broker.SubscribeOptions{From: from, Mode: broker.Individual})
			require.NoError(t, err)
			c.sess.Start(sub)
			sub.Resume()

			sub.CancelPullIfEmpty(sub.Pull())
			require.Equal(t, []string{"end"}, bodies(c.next(t, 1)))

			p.publish(t, "a.1", 1, 4)
			require.NoError(t, p.sess.Drain())
			sub.CancelPullIfEmpty(sub.Pull())
			require.Equal(t, []string{"1"}, bodies(c.next(t, 1)), "what was committed before")

			first := sub.Pull()
			require.Equal(t, []string{"2"}, bodies(c.next(t, 1)), "however many it has")
			sub.CancelPull(first)
			second := sub.Pull()
			require.Equal(t, []string{"3"}, bodies(c.next(t, 1)))
			sub.CancelPull(second)

			other.subscribe(t, "a.1", broker.Individual, 10)
			require.Equal(t, []string{"4"}, bodies(other.next(t, 1)), "no more than it asked for")
			old := sub.Pull()
			newest := sub.Pull()
			sub.CancelPull(old)
			require.Zero(t, c.count(), "it has asked again since")
			sub.CancelPull(newest)
			require.Equal(t, []string{"end"}, bodies(c.next(t, 1)))
		})
	}
}

func TestSetPrefetch(t *testing.T) {
	for what, from := range map[string][]destination.Destination{
		"one queue":             queueNamed("a"),
		"wildcard subscription": {{Kind: destination.Queue, Name: "*", Pattern: true}},
	} {
		t.Run(what, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t)
			p := attach(t, b)
			c := attach(t, b)
			other := attach(t, b)
			p.publish(t, "a", 1, 6)
			require.NoError(t, p.sess.Drain())
			sub, err := c.sess.Subscribe(broker.SubscribeOptions{From: from, Mode: broker.Individual})
			require.NoError(t, err)
			c.sess.Start(sub)
			sub.Resume()
			sub.SetPrefetch(2)
			require.Equal(t, []string{"1", "2"}, bodies(c.next(t, 2)))
			sub.SetPrefetch(3)
			got := c.next(t, 1)
			require.Equal(t, []string{"3"}, bodies(got))
			sub.SetPrefetch(1)
			require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: got[0].Tag}, "", ""))
			other.subscribe(t, "a", broker.Individual, 10)
			require.Equal(t, []string{"4", "5", "6"}, bodies(other.next(t, 3)), "two are above the prefetch that it has now")
			require.Zero(t, c.count())
		})
	}
}

// Messages that the application never saw do not count as redelivered.
func TestUnsubscribeAt(t *testing.T) {
	for what, from := range map[string][]destination.Destination{
		"one queue":             queueNamed("a"),
		"wildcard subscription": {{Kind: destination.Queue, Name: "*", Pattern: true}},
	} {
		t.Run(what, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t)
			p, c := attach(t, b), attach(t, b)
			p.publish(t, "a", 1, 4)
			for seen := range 5 {
				sub, err := c.sess.Subscribe(broker.SubscribeOptions{From: from, Mode: broker.Individual, Prefetch: 4})
				require.NoError(t, err)
				c.sess.Start(sub)
				sub.Resume()
				for i, d := range c.next(t, 4) {
					require.Equal(t, strconv.Itoa(i+1), string(d.Message.Body))
					require.Equal(t, i < seen-1, d.Redelivered, "message %d after %d were seen", i+1, seen-1)
				}
				c.sess.JMS.UnsubscribeAt(sub, uint64(seen))
			}
		})
	}
}
