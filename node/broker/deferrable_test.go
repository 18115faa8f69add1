package broker_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/store/record"
)

// deferrableRecorder reports for each proposed batch whether it is deferrable.
type deferrableRecorder struct {
	*brokertest.Log
	deferrable chan bool
}

func (r deferrableRecorder) Propose(b *record.Batch, done func(broker.Outcome)) {
	r.deferrable <- b.Deferrable()
	r.Log.Propose(b, done)
}

func TestOnlyAcksWithoutReceiptsAreDeferrable(t *testing.T) {
	for name, x := range map[string]struct {
		mode       broker.Mode
		receipt    string
		withSend   bool
		deferrable bool
	}{
		"ack":                {mode: broker.Individual, deferrable: true},
		"automatic ack":      {mode: broker.Auto, deferrable: true},
		"ack with a receipt": {mode: broker.Individual, receipt: "1"},
		"ack and send":       {mode: broker.Individual, withSend: true},
	} {
		t.Run(name, func(t *testing.T) {
			log := deferrableRecorder{Log: brokertest.NewLog(), deferrable: make(chan bool, 10)}
			c := attach(t, log.Broker(t, func(c *broker.Config) { c.Proposer = log }))
			c.send(t, "in", "job")
			require.False(t, <-log.deferrable)

			sub := c.subscribe(t, "in", x.mode, 1)
			tag := c.next(t, 1)[0].Tag
			if x.mode == broker.Auto {
				sub.Written(tag)
			} else {
				require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: tag}, "", x.receipt))
			}
			if x.withSend {
				c.send(t, "out", "result")
			}
			require.NoError(t, c.sess.Flush())
			require.Equal(t, x.deferrable, <-log.deferrable)
		})
	}
}
