package broker_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/broker/selector"
	"baton/store/record"
)

// Consumers with wildcards, selectors, priorities and exclusivity come and go while commits are
// slow. Every message is consumed, selectors are respected, and a group never has two consumers.
func TestRandomConsumerOptions(t *testing.T) {
	batontest.Long(t, "runs concurrent clients in real time")
	seed := batontest.Seed(t)
	for _, faulty := range []bool{false, true} {
		t.Run("fault injection="+strconv.FormatBool(faulty), func(t *testing.T) {
			r := &consumerRun{t: t, log: brokertest.NewLog(), holder: map[string]*consumer{}, held: map[string]int{}}
			r.b = r.log.Broker(t, func(c *broker.Config) {
				c.Window = 16
				c.CacheQueue = 2000
				c.AckWindow = 8
				c.Policies = brokertest.Policies(func(p *policy.Policy) {
					p.Redelivery.Max, p.Redelivery.Delay = -1, 0
				})
			})
			r.run(seed, faulty)
		})
	}
}

type consumerRun struct {
	t   *testing.T
	log *brokertest.Log
	b   *broker.Broker

	mu     sync.Mutex
	holder map[string]*consumer // consumer that holds each group's unacknowledged messages
	held   map[string]int       // number of unacknowledged messages per group
}

const kindsMessages = 1500

const endingGroup = "ending"

var kindsQueues = []string{"a.1", "a.2", "b"}

func (r *consumerRun) run(seed uint64, faulty bool) {
	r.log.Hold()
	stop := make(chan struct{})
	var committer, clients sync.WaitGroup
	committer.Go(func() {
		rng := rand.New(rand.NewPCG(seed, 0))
		for {
			select {
			case <-stop:
				return
			case <-time.After(time.Duration(rng.IntN(200)) * time.Microsecond):
			}
			if faulty && rng.IntN(30) == 0 {
				r.log.CommitLate(broker.ErrNoQuorum)
				continue
			}
			r.log.Commit(1 + rng.IntN(5))
		}
	})
	clients.Go(func() { r.produce(rand.New(rand.NewPCG(seed, 99))) })
	for i := range 5 {
		clients.Go(func() { r.consume(rand.New(rand.NewPCG(seed, uint64(i+1))), faulty) })
	}
	clients.Wait()
	close(stop)
	committer.Wait()
	r.log.Release()
	require.Zero(r.t, r.depth())
}

func (r *consumerRun) depth() (total int) {
	for _, q := range r.log.Queues() {
		total += int(q.Depth)
	}
	return total
}

func (r *consumerRun) sent() (total int) {
	for _, q := range r.log.Queues() {
		total += int(q.Enqueued)
	}
	return total
}

func (r *consumerRun) produce(rng *rand.Rand) {
	p := attach(r.t, r.b)
	for i := range kindsMessages {
		q := kindsQueues[rng.IntN(len(kindsQueues))]
		m := record.Message{
			Priority: 4,
			Body:     []byte(strconv.Itoa(i)),
			Headers:  []record.HeaderField{{Name: "n", Value: strconv.Itoa(i)}},
		}
		if rng.IntN(10) == 0 {
			m.Priority = uint8(rng.IntN(10))
		}
		group := record.HeaderField{Name: "JMSXGroupID", Value: fmt.Sprint(q, " ", rng.IntN(5))}
		switch rng.IntN(20) {
		case 0: // after a group ends, its next messages may go to another consumer
			group.Value = endingGroup
			m.Headers = append(m.Headers, group, record.HeaderField{Name: "JMSXGroupSeq", Value: "-1"})
		case 1, 2, 3, 4, 5, 6, 7, 8, 9:
			m.Headers = append(m.Headers, group)
		}
		require.NoError(r.t, p.sess.Send(queueNamed(q), m, "", ""))
		require.NoError(r.t, p.sess.Flush())
	}
}

// consume runs consumers in sequence until the queues are empty.
func (r *consumerRun) consume(rng *rand.Rand, faulty bool) {
	deadline := time.Now().Add(waitTimeout * 3)
	for r.sent() < kindsMessages || r.depth() > 0 {
		if time.Now().After(deadline) {
			r.t.Errorf("%d messages are left", r.depth())
			return
		}
		c := attach(r.t, r.b)
		o := broker.SubscribeOptions{
			Mode:      []broker.Mode{broker.Individual, broker.Cumulative}[rng.IntN(2)],
			Prefetch:  1 + rng.IntN(20),
			Priority:  rng.IntN(3),
			Exclusive: faulty && rng.IntN(8) == 0, // an exclusive consumer takes over all groups
			From: [][]destination.Destination{
				queueNamed("b"), queueNamed("a.1"),
				{{Kind: destination.Queue, Pattern: true, Name: "a.*"}},
				{{Kind: destination.Queue, Pattern: true, Name: ">"}},
				{{Kind: destination.Queue, Name: "b"}, {Kind: destination.Queue, Name: "a.2"}},
			}[rng.IntN(5)],
		}
		modulus := 1
		if rng.IntN(3) == 0 {
			modulus = 2 + rng.IntN(3)
			o.Selector, _ = selector.Parse(fmt.Sprintf("n %% %d = 0", modulus))
		}
		sub, err := c.sess.Subscribe(o)
		require.NoError(r.t, err)
		c.sess.Start(sub)
		sub.Resume()
		var mine []broker.Delivery
		for range rng.IntN(40) {
			select {
			case <-c.more:
			case <-time.After(2 * time.Millisecond):
			}
			mine = r.step(rng, c, sub, modulus, mine, faulty)
		}
		require.NoError(r.t, c.sess.Drain())
		for _, d := range r.received(c, modulus, mine, faulty) {
			r.settled(d, faulty)
		}
		c.sess.Close(rng.IntN(2) == 0)
	}
}

// received takes a consumer's new deliveries.
func (r *consumerRun) received(c *consumer, modulus int, mine []broker.Delivery, faulty bool) []broker.Delivery {
	c.mu.Lock()
	got := c.got
	c.got = nil
	c.mu.Unlock()
	for _, d := range got {
		n, err := strconv.Atoi(string(d.Message.Body))
		require.NoError(r.t, err)
		require.Zero(r.t, n%modulus, "the selector does not want it")
		if g := groupOf(d); g != "" && !faulty {
			r.mu.Lock()
			r.held[g]++
			if r.holder[g] == nil {
				r.holder[g] = c
			}
			same := r.holder[g] == c
			r.mu.Unlock()
			require.True(r.t, same, "group %s is with two consumers", g)
		}
		mine = append(mine, d)
	}
	return mine
}

// groupOf returns the group of a delivery, or "" for a group that ends.
func groupOf(d broker.Delivery) string {
	for _, h := range d.Message.Headers {
		if h.Name == "JMSXGroupID" && h.Value != endingGroup {
			return h.Value
		}
	}
	return ""
}

func (r *consumerRun) settled(d broker.Delivery, faulty bool) {
	if g := groupOf(d); g != "" && !faulty {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.held[g]--
		if r.held[g] == 0 {
			delete(r.holder, g)
		}
	}
}

func (r *consumerRun) step(
	rng *rand.Rand, c *consumer, sub *broker.Subscription, modulus int, mine []broker.Delivery, faulty bool,
) []broker.Delivery {
	mine = r.received(c, modulus, mine, faulty)
	for len(mine) > 0 && rng.IntN(10) > 0 {
		i := rng.IntN(len(mine))
		covered := mine[i : i+1]
		if sub.Mode() == broker.Cumulative {
			covered = mine[:i+1]
		}
		for _, d := range covered {
			r.settled(d, faulty)
		}
		ref := broker.Ref{Tag: mine[i].Tag}
		var err error
		if rng.IntN(8) == 0 {
			err = c.sess.Nack(sub, ref, "", "")
		} else {
			err = c.sess.Ack(sub, ref, "", "")
		}
		if !faulty {
			require.NoError(r.t, err)
		}
		if sub.Mode() == broker.Cumulative {
			mine = mine[i+1:]
		} else {
			mine = append(mine[:i:i], mine[i+1:]...)
		}
	}
	require.NoError(r.t, c.sess.Flush())
	return mine
}
