package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/store/record"
)

// A rejected producer is removed from the queue's waiters, regardless of the reason and of other
// blocked sends.
func TestRejectedProducersStopWaiting(t *testing.T) {
	large := strings.Repeat("x", 5000)
	for name, refuse := range map[string]func(*testing.T, *consumer){
		"send exceeds the broker limit for blocked sends": func(t *testing.T, p *consumer) { p.send(t, "q", large) },
		"commit exceeds the broker limit for blocked sends": func(t *testing.T, p *consumer) {
			require.NoError(t, p.sess.Begin("t", ""))
			require.NoError(t, p.sess.Send(queueNamed("q"), record.Message{Priority: 4, Body: []byte(large)}, "t", ""))
			require.NoError(t, p.sess.Commit("t", "refused"))
		},
		"send exceeds the connection limit for blocked sends": func(t *testing.T, p *consumer) {
			p.subscribe(t, "acks", broker.Individual, 1)
			for i := range 3 {
				p.send(t, "q", fmt.Sprint(i))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
					limited(policy.Limits{Messages: 1, Wait: time.Minute})(c)
					c.WaitingBytes, c.InFlight = 8000, 2
				})
				first := attach(t, b)
				first.send(t, "q", "fills it")
				first.send(t, "q", large)
				for range 10 {
					p := attach(t, b)
					refuse(t, p)
					synctest.Wait()
					require.Contains(t, fmt.Sprint(p.outcomes()), "blocked by flow control")
					p.sess.Abort()
					require.NoError(t, p.sess.Close(false))
				}
				synctest.Wait()
				require.Equal(t, 1, row(b, "q").BlockedProducers)
				first.sess.Abort()
				synctest.Wait()
				require.Zero(t, row(b, "q").BlockedProducers)
				b.Close()
			})
		})
	}
}

// A connection can wait for several queues. Each message proceeds when its own queue has room.
func TestBlockedSendsResumePerQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, limited(policy.Limits{Messages: 1, Wait: time.Hour}))
		p, c := attach(t, b), attach(t, b)
		for _, q := range []string{"a", "b", "c"} {
			p.send(t, q, q+"0")
		}
		for _, q := range []string{"a", "b", "c"} {
			p.send(t, q, q+"1")
			synctest.Wait()
		}
		for _, q := range []string{"c", "b", "a"} {
			sub := c.subscribe(t, q, broker.Individual, 1)
			d := c.next(t, 1)[0]
			require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
			require.NoError(t, c.sess.Flush())
			require.Equal(t, q+"1", string(c.next(t, 1)[0].Message.Body))
		}
		b.Close()
	})
}

// Rejected or rolled-back sends do not create queues.
func TestRejectedSendCreatesNoQueue(t *testing.T) {
	for name, limits := range map[string]policy.Limits{"bounded queue": {Messages: 5}, "unbounded queue": {}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				b := log.Broker(t, limited(limits))
				p := attach(t, b)
				for i := range 20 {
					require.NoError(t, p.sess.Begin("t", ""))
					require.NoError(t, p.sess.Send(queueNamed(fmt.Sprint("rolled-back-", i)), record.Message{Priority: 4}, "t", ""))
					require.NoError(t, p.sess.Rollback("t", ""))
					log.FailProposals(broker.ErrDiskFull)
					p.send(t, fmt.Sprint("refused-", i), "x")
					synctest.Wait()
					log.FailProposals(nil)
				}
				p.send(t, "q", "x")
				synctest.Wait()
				rows := b.Admin().Snapshot()
				require.Len(t, rows, 1)
				require.Equal(t, "q", rows[0].Name)
				b.Close()
			})
		})
	}
}
