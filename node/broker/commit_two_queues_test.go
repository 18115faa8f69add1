package broker_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/store/record"
)

// A transaction that has lost one input must not commit, whichever queue that input has returned to.
// The input would otherwise be processed again, and its result stored twice.
func TestTransactionOverTwoQueuesFailsIfAnInputHasReturned(t *testing.T) {
	inputs := []string{"first", "second"}
	for name, end := range map[string]func(*broker.Session) error{
		"commit": func(s *broker.Session) error { return s.Commit("tx", "") },
		"prepare": func(s *broker.Session) error {
			_, err := s.XA.Prepare("tx", "")
			return err
		},
	} {
		for returned, queue := range inputs {
			t.Run(fmt.Sprint(name, "/", queue), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					log := brokertest.NewLog()
					c := attach(t, log.Broker(t, with(func(p *policy.Policy) { p.Redelivery.Delay = 0 })))
					require.NoError(t, c.sess.Begin("tx", ""))
					var subs []*broker.Subscription
					var later []broker.Ref // the message after the input
					for _, input := range inputs {
						c.publish(t, input, 1, 2)
						sub := c.subscribe(t, input, broker.Cumulative, 2)
						got := c.next(t, 2)
						require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: got[0].Tag}, "tx", ""))
						subs = append(subs, sub)
						later = append(later, broker.Ref{Tag: got[1].Tag})
					}
					require.NoError(t, c.sess.Send(queueNamed("results"), record.Message{Priority: 4}, "tx", ""))
					require.NoError(t, c.sess.Flush())

					// A cumulative acknowledgement takes the input from the transaction. The log refuses it, so the input returns.
					log.FailProposals(broker.ErrBusy)
					require.NoError(t, c.sess.Ack(subs[returned], later[returned], "", ""))
					require.NoError(t, c.sess.Drain())
					log.FailProposals(nil)

					err := end(c.sess)
					require.ErrorIs(t, err, broker.ErrTransaction)
					require.ErrorContains(t, err, "no longer in their queues (count: 1)")
					require.NoError(t, c.sess.Drain())
					require.Zero(t, log.Depth("results"))
					require.Equal(t, 2, log.Depth("first"))
					require.Equal(t, 2, log.Depth("second"))
				})
			})
		}
	}
}
