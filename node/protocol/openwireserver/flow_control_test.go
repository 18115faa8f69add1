package openwireserver_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// serveFullOutput runs a server whose queue "out" is full.
func serveFullOutput(t *testing.T, log *brokertest.Log, waitingBytes int64) (b *broker.Broker, s *connector.Server, address string) {
	rules, err := policy.Parse([]byte("destinations: [{match: /queue/out, limits: {messages: 1, wait: unlimited}}]"), policy.Default())
	require.NoError(t, err)
	s, address = serve(t, log, func(c *connector.Config, _ *connector.Listener) {
		b = log.Broker(t, func(c *broker.Config) {
			c.Policies = rules
			c.WaitingBytes = waitingBytes
		})
		c.Broker = b
	})
	dial(t, address, nil).send(queue("out"), "fills the queue")
	return b, s, address
}

// An acknowledgement overtakes only a synchronous send of another JMS session.
func TestAckAndWaitingSend(t *testing.T) {
	for name, c := range map[string]struct {
		session     int64
		synchronous bool
		overtakes   bool
	}{
		"asynchronous, same session":  {session: 1},
		"asynchronous, other session": {session: 2},
		"callback, same session":      {session: 1, synchronous: true},
		"synchronous, other session":  {session: 2, synchronous: true, overtakes: true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			log := brokertest.NewLog()
			_, _, address := serveFullOutput(t, log, 1<<20)
			worker := dial(t, address, nil)
			worker.send(queue("in"), "job")
			in := worker.consume(queue("in"), nil)
			job := in.want("job")[0]

			result := worker.message(queue("out"), "result")
			result.ProducerID.SessionID = c.session
			result.ResponseRequired = c.synchronous
			worker.write(result)
			worker.write(&openwire.MessageAck{
				AckType:       individual,
				ConsumerID:    in.info.ConsumerID,
				LastMessageID: job.Message.MessageID,
				MessageCount:  1,
			})
			synctest.Wait()
			require.Equal(t, c.overtakes, log.Depth("in") == 0)

			out := dial(t, address, nil).consume(queue("out"), nil)
			out.ack(standard, nil, out.want("fills the queue")[0], nil)
			out.want("result")
			synctest.Wait()
			require.Zero(t, log.Depth("in"))
		})
	}
}

// Beyond the memory for waiting sends, a large message waits without holding the memory for bodies.
func TestLargeMessageWaitsBeforeItIsRead(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b, s, address := serveFullOutput(t, brokertest.NewLog(), 1)
		producer := dial(t, address, nil)
		large := strings.Repeat("x", 100_000)
		producer.write(producer.message(queue("out"), large))
		require.Eventually(t, func() bool { return b.Stats().WaitingSends == 1 }, time.Minute, time.Millisecond)
		require.Zero(t, s.Stats().BodyBytes)

		out := dial(t, address, nil).consume(queue("out"), nil)
		out.ack(standard, nil, out.want("fills the queue")[0], nil)
		out.want(large)
	})
}

// A JMS client passes a ConnectionError to its ExceptionListener.
func TestDiscardedAsynchronousSendIsReported(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		limits := policy.Limits{Messages: 1, Wait: time.Millisecond}
		_, address := serve(t, log, func(c *connector.Config, _ *connector.Listener) {
			c.Broker = log.Broker(t, func(c *broker.Config) {
				c.Policies = brokertest.Policies(func(p *policy.Policy) { p.Limits = limits })
			})
		})
		p := dial(t, address, nil)
		p.send(queue("q"), "fills the queue")

		p.write(p.message(queue("q"), "discarded"))
		report := p.next()
		require.IsType(t, &openwire.ConnectionError{}, report)
		require.Contains(t, report.(*openwire.ConnectionError).Exception.Message, `queue "q" is full`)
		require.Equal(t, 1, log.Depth("q"))
	})
}
