package broker_test

import (
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/selector"
)

func TestGroupWaitsForPreparedTransaction(t *testing.T) {
	for _, event := range []string{"unsubscribe before the prepare", "disconnect", "failover"} {
		for _, commit := range []bool{false, true} {
			for _, condition := range []string{"", "JMSPriority = 4"} {
				t.Run(fmt.Sprintf("%s, commit=%t, selector=%q", event, commit, condition), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { testGroupWaits(t, event, commit, condition) })
				})
			}
		}
	}
}

func testGroupWaits(t *testing.T, event string, commit bool, condition string) {
	log := brokertest.NewLog()
	smallWindow := func(c *broker.Config) { c.Window = 4 }
	b := log.Broker(t, smallWindow)
	c := attach(t, b)
	var want []string
	for i := range 100 {
		want = append(want, strconv.Itoa(i))
		c.sendToGroup(t, queueNamed("q"), "g", want[i])
	}
	c.sendToGroup(t, queueNamed("q"), "h", "other group")
	sub := c.subscribe(t, "q", broker.Individual, 2)
	require.NoError(t, c.sess.XA.Join("x", ""))
	require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: c.next(t, 2)[0].Tag}, "x", ""))
	if event == "unsubscribe before the prepare" {
		c.sess.Unsubscribe(sub)
	}
	_, err := c.sess.XA.Prepare("x", "")
	require.NoError(t, err)
	require.NoError(t, c.sess.Drain())
	require.NoError(t, c.sess.Close(false))
	if event == "failover" {
		b.Close()
		b = log.Broker(t, smallWindow)
	}

	c = attach(t, b)
	options := broker.SubscribeOptions{From: queueNamed("q"), Mode: broker.Individual, Prefetch: 200}
	if condition != "" {
		options.Selector, err = selector.Parse(condition)
		require.NoError(t, err)
	}
	sub, err = c.sess.Subscribe(options)
	require.NoError(t, err)
	c.sess.Start(sub)
	sub.Resume()
	require.Equal(t, []string{"other group"}, c.received(t))

	require.NoError(t, b.Admin().DecidePrepared(t.Context(), "x", commit))
	if commit {
		want = want[1:]
	}
	require.Equal(t, want, c.received(t))
}
