package broker_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
)

// A client that does not wait for receipts acknowledges the next message before it reads the error.
func TestCumulativeAckAfterFailedTransaction(t *testing.T) {
	errRejected := errors.New("a frame was rejected")
	for name, fail := range map[string]func(t *testing.T, s *broker.Session, ack func() error){
		"failure after the ack": func(t *testing.T, s *broker.Session, ack func() error) {
			require.NoError(t, s.Begin("a", ""))
			require.NoError(t, ack())
			require.Error(t, s.FailTransaction("a", errRejected))
		},
		"failure before the ack": func(t *testing.T, s *broker.Session, ack func() error) {
			require.NoError(t, s.Begin("a", ""))
			require.Error(t, s.FailTransaction("a", errRejected))
			require.Error(t, ack())
		},
		"refused begin": func(t *testing.T, s *broker.Session, ack func() error) {
			require.NoError(t, s.Begin("other", ""))
			require.Error(t, s.Begin("a", ""))
			require.NoError(t, s.Rollback("other", ""))
			require.Error(t, ack())
		},
	} {
		for next, x := range map[string]struct {
			tx          string
			acks        []int
			redelivered []string
		}{
			"next transaction": {"b", []int{1}, []string{"1"}},
			"no transaction":   {"", []int{1}, []string{"1"}},
			"retry":            {"b", []int{0, 1}, nil},
		} {
			t.Run(name+"/"+next, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					log := brokertest.NewLog()
					c := attach(t, log.Broker(t, func(c *broker.Config) { c.Transactions = 1 }))
					c.publish(t, "q", 1, 2)
					sub := c.subscribe(t, "q", broker.Cumulative, 2)
					got := c.next(t, 2)
					fail(t, c.sess, func() error { return c.sess.Ack(sub, broker.Ref{Tag: got[0].Tag}, "a", "") })
					require.Error(t, c.sess.Commit("a", ""))

					require.NoError(t, c.sess.Begin("b", ""))
					for _, i := range x.acks {
						require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: got[i].Tag}, x.tx, ""))
					}
					require.NoError(t, c.sess.Commit("b", ""))
					require.NoError(t, c.sess.Drain())
					require.Equal(t, x.redelivered, c.received(t))
					require.Equal(t, len(x.redelivered), log.Depth("q"))
				})
			})
		}
	}
}
