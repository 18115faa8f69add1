package broker_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

// accepted counts the confirmed sends. It fails on any error other than ErrFull.
func accepted(t *testing.T, producers ...*consumer) (n int) {
	t.Helper()
	for _, p := range producers {
		for receipt, err := range p.outcomes() {
			if receipt != "" && err == nil {
				n++
			} else if err != nil {
				require.ErrorIs(t, err, broker.ErrFull)
			}
		}
	}
	return n
}

// Committed but unindexed messages count toward the limit. Concurrent producers never exceed it,
// with or without transactions and composite destinations.
func TestQueueLimitIsExactWhileIndexLags(t *testing.T) {
	const limit = 10
	one := func(t *testing.T, p *consumer, i int) { p.send(t, "q", fmt.Sprint(i)) }
	for name, send := range map[string]func(*testing.T, *consumer, int){
		"single sends": one,
		"composite destination": func(t *testing.T, p *consumer, i int) {
			to, err := destination.Append(nil, fmt.Sprintf("/queue/q,/queue/other%d", i))
			require.NoError(t, err)
			require.NoError(t, p.sess.Send(to, record.Message{Priority: 4}, "", fmt.Sprint(i)))
			require.NoError(t, p.sess.Flush())
		},
		"transactional sends": func(t *testing.T, p *consumer, i int) {
			require.NoError(t, p.sess.Begin("t", ""))
			require.NoError(t, p.sess.Send(queueNamed("q"), record.Message{Priority: 4}, "t", ""))
			require.NoError(t, p.sess.Commit("t", fmt.Sprint(i)))
		},
		"mixed priorities": func(t *testing.T, p *consumer, i int) {
			require.NoError(t, p.sess.Send(queueNamed("q"), record.Message{Priority: uint8(i % 10)}, "", fmt.Sprint(i)))
			require.NoError(t, p.sess.Flush())
		},
	} {
		for _, wait := range []time.Duration{0, time.Minute} {
			for _, outcome := range []error{nil, broker.ErrNoQuorum} {
				t.Run(fmt.Sprintf("%s, send timeout=%s, proposal error=%v", name, wait, outcome), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						log := brokertest.NewLog()
						b := log.Broker(t, limited(policy.Limits{Messages: limit, Wait: wait}))
						var producers []*consumer
						log.DelayApply(outcome)
						for i := range 3 * limit {
							p := attach(t, b)
							send(t, p, i)
							producers = append(producers, p)
						}
						synctest.Wait()
						if outcome == nil {
							require.Equal(t, limit, accepted(t, producers...))
						}
						log.CatchUp()
						synctest.Wait()
						depth := 0
						for p := range uint8(10) {
							depth += log.Depth(destination.Level("q", p))
						}
						require.Equal(t, limit, depth)
						if outcome == nil {
							require.Equal(t, limit, accepted(t, producers...))
						}
						b.Close()
					})
				})
			}
		}
	}
}

// A send is rejected only if the queue has reached its limit.
func TestQueueLimitCanBeReached(t *testing.T) {
	const producers, each, limit = 16, 50, 600
	log := brokertest.NewLog()
	b := log.Broker(t, limited(policy.Limits{Messages: limit}))
	var all []*consumer
	var wg sync.WaitGroup
	for range producers {
		p := attach(t, b)
		all = append(all, p)
		wg.Go(func() {
			for i := range each {
				err := p.sess.Send(queueNamed("q"), record.Message{Priority: 4}, "", fmt.Sprint(i))
				if err = errors.Join(err, p.sess.Flush()); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	for _, p := range all {
		require.NoError(t, p.sess.Finish())
	}
	require.Equal(t, limit, log.Depth("q"))
	require.Equal(t, limit, accepted(t, all...))
}

// No reservation outlives an in-doubt send, a duplicate, a refused batch or a failover.
func TestQueueLimitReleasesUnstoredMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		full := limited(policy.Limits{Messages: 3})
		b := log.Broker(t, full)
		p := attach(t, b)
		log.FailProposals(broker.ErrDiskFull)
		p.send(t, "q", "no space")
		log.FailProposals(nil)
		for _, id := range []string{"a", "a", "a"} {
			require.NoError(t, p.sess.Send(queueNamed("q"), record.Message{Priority: 4, DedupID: id}, "", id))
			require.NoError(t, p.sess.Flush())
		}
		require.Equal(t, 1, log.Depth("q"))
		log.DelayApply(broker.ErrNoQuorum)
		p.send(t, "q", "in doubt")
		log.CatchUp()
		require.Equal(t, 2, log.Depth("q"))
		p.send(t, "q", "third")
		p.send(t, "q", "fourth")
		require.NoError(t, p.sess.Finish())
		require.ErrorIs(t, p.outcomes()["fourth"], broker.ErrFull)
		require.Equal(t, 3, log.Depth("q"))
		b.Close()

		next := log.Broker(t, full) // the new leader
		p, c := attach(t, next), attach(t, next)
		sub := c.subscribe(t, "q", broker.Individual, 1)
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
		p.send(t, "q", "third again")
		p.send(t, "q", "fourth again")
		require.NoError(t, p.sess.Finish())
		require.NoError(t, p.outcomes()["third again"])
		require.ErrorIs(t, p.outcomes()["fourth again"], broker.ErrFull)
		require.Equal(t, 3, log.Depth("q"))
		next.Close()
	})
}

// Messages that the broker enqueues may enter a full queue, and count from the time they are
// proposed.
func TestQueueLimitCountsBrokerSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, limited(policy.Limits{Messages: 2}))
		p := attach(t, b)
		for range 2 {
			require.NoError(t, p.sess.Schedules.Send(queueNamed("q"), record.Message{Priority: 4}, deliverytime.Plan{Delay: 1000}, "", ""))
			require.NoError(t, p.sess.Flush())
		}
		log.DelayApply(nil)
		synctest.Sleep(2 * time.Second)
		p.send(t, "q", "too many")
		_, err := b.Admin().Publish(t.Context(), "q", record.Message{Priority: 4})
		require.ErrorIs(t, err, broker.ErrFull)
		log.CatchUp()
		require.NoError(t, p.sess.Finish())
		require.ErrorIs(t, p.outcomes()["too many"], broker.ErrFull)
		require.Equal(t, 2, log.Depth("q"))
		b.Close()
	})
}
