package broker_test

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/store/record"
	"baton/store/vfs"
)

func TestTransactionsStayWithinTheirMemory(t *testing.T) {
	const budget = 4 << 20
	long := strings.Repeat("x", 10_000)
	message := record.Message{Priority: 4}
	for name, open := range map[string]func(s *broker.Session, id string) error{
		"empty":     func(s *broker.Session, id string) error { return s.Begin(id, "") },
		"long name": func(s *broker.Session, id string) error { return s.Begin(id+long, "") },
		"XA branch": func(s *broker.Session, id string) error { return s.XA.Join(id, "") },
		"rolled back with a long error": func(s *broker.Session, id string) error {
			err := s.Begin(id, "")
			_ = s.FailTransaction(id, errors.New(id+long))
			return err
		},
		"one small message": func(s *broker.Session, id string) error {
			return errors.Join(s.Begin(id, ""), s.Send(queueNamed("q"), message, id, ""))
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
				c.TransactionMemory = budget
				c.Transactions = 20_000
				c.SpoolFS = vfs.OS{} // the default is on the heap
				c.SpoolDir = t.TempDir()
			})
			c := attach(t, b)
			heap := batontest.MeasureHeap(t)
			var err error
			for i := 0; err == nil; i++ {
				err = open(c.sess, strconv.Itoa(i))
			}
			require.ErrorContains(t, err, "--memory, share transactions")
			heap.RequireGrowthBelow(budget*5/4, "open transactions")

			reader := attach(t, b)
			reader.publish(t, "work", 1, 1)
			sub := reader.subscribe(t, "work", broker.Individual, 1)
			ref := broker.Ref{Tag: reader.next(t, 1)[0].Tag}
			require.NoError(t, reader.sess.Begin("ack", ""))
			require.NoError(t, reader.sess.Ack(sub, ref, "ack", ""))
			require.NoError(t, reader.sess.Commit("ack", ""))
			require.NoError(t, reader.sess.Drain())

			require.NoError(t, c.sess.Close(false))
			require.Zero(t, b.Stats().TransactionBytes)
		})
	}
}

func TestPreparedTransactionKeepsItsCharge(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	c := attach(t, b)
	c.publish(t, "q", 1, 100)
	sub := c.subscribe(t, "q", broker.Cumulative, 100)
	last := broker.Ref{Tag: c.next(t, 100)[99].Tag}
	require.NoError(t, c.sess.XA.Join("x", ""))
	require.NoError(t, c.sess.Ack(sub, last, "x", ""))
	_, err := c.sess.XA.Prepare("x", "")
	require.NoError(t, err)
	require.NoError(t, c.sess.Drain())
	require.Greater(t, b.Stats().TransactionBytes, int64(100*200))

	b = log.Broker(t)
	require.Greater(t, b.Stats().TransactionBytes, int64(100*200), "after a failover")
	c = attach(t, b)
	require.NoError(t, c.sess.XA.Decide("x", true, ""))
	require.NoError(t, c.sess.Drain())
	require.Zero(t, b.Stats().TransactionBytes)
}
