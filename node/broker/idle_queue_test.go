package broker_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/store/record"
)

const inactiveRule = `{match: /queue/>, inactive-timeout: 1m}`

// useQueue leaves an empty queue without consumers behind.
func (c *consumer) useQueue(t *testing.T, name string) {
	t.Helper()
	c.send(t, name, "used")
	sub := c.subscribe(t, name, broker.Individual, 1)
	c.ackNext(t)
	c.sess.Unsubscribe(sub)
}

// keepIdleGroups restores Baton's default after withRules.
func keepIdleGroups(c *broker.Config) {
	for i := range c.Policies {
		c.Policies[i].Policy.RemoveIdleGroups = false
	}
}

func TestInactiveGroupsAreRemovedInActiveMQMode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		group := func(name string) string { return "Consumer." + name + ".VirtualTopic." + name }
		log := brokertest.NewLog()
		rules := withRules(t, inactiveRule)
		declared := withDeclared(t, "/queue/"+group("declared"))
		b := log.Broker(t, rules, declared)
		groups := func() (names []string) {
			for _, s := range b.Admin().DurableSubscriptions() {
				names = append(names, strings.Split(s.Name, ".")[1])
			}
			return names
		}
		c := attach(t, b)
		for _, name := range []string{"backlog", "declared", "unused", "wildcard"} {
			c.sess.Unsubscribe(c.subscribe(t, group(name), broker.Individual, 1))
		}
		c.useQueue(t, group("used"))
		c.post(t, "/topic/VirtualTopic.backlog", "x", "")
		c.listen(t, broker.SubscribeOptions{From: pattern("*.wildcard.>"), Prefetch: 1})
		sub := c.subscribe(t, group("connected"), broker.Individual, 1)
		synctest.Sleep(59 * time.Second)
		require.Len(t, groups(), 6)
		synctest.Sleep(3 * time.Second)
		require.Equal(t, []string{"backlog", "connected", "declared", "wildcard"}, groups())

		synctest.Sleep(50 * time.Second)
		c.sess.Unsubscribe(sub)
		synctest.Sleep(59 * time.Second)
		require.Contains(t, groups(), "connected", "the timeout starts when the last consumer leaves")

		b.Close()
		b = log.Broker(t, rules, declared)
		synctest.Sleep(62 * time.Second)
		require.Equal(t, []string{"backlog", "declared"}, groups())
		attach(t, b).post(t, "/topic/VirtualTopic.used", "x", "")
		require.Equal(t, map[string]uint64{group("backlog"): 1}, depths(b))
	})
}

func TestOnlyInactiveQueuesAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRules(t, `{match: /queue/no-rule}`, inactiveRule), keepIdleGroups, withDeclared(t, "/queue/declared"))
		c := attach(t, b)
		kept := []string{groupQueue, "consumer", "declared", "message", "no-rule", "paused", "prepared", "wild.card"}
		for _, name := range append(kept, "idle") {
			c.useQueue(t, name)
		}
		c.subscribe(t, "consumer", broker.Individual, 1)
		c.listen(t, broker.SubscribeOptions{From: pattern("wild.*"), Prefetch: 1})
		c.send(t, "message", "x")
		require.NoError(t, b.Admin().PauseQueue(t.Context(), "paused", true))
		xa := attach(t, b)
		xa.send(t, "prepared", "x")
		xa.prepare(t, "tx", "prepared")
		require.NoError(t, xa.sess.Close(false))

		synctest.Sleep(59 * time.Second)
		require.Contains(t, queueNames(b), "idle")
		synctest.Sleep(time.Second)
		require.Equal(t, kept, queueNames(b))
		synctest.Sleep(time.Hour)
		require.Equal(t, kept, queueNames(b))
		c.post(t, "/topic/VirtualTopic.x", "collected", "")
		require.Equal(t, 1, log.Depth(groupQueue))
	})
}

func TestUseAndFailoverRestartInactiveTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		rules := withRules(t, inactiveRule)
		b := log.Broker(t, rules)
		c := attach(t, b)
		for _, use := range []func(){
			func() { c.useQueue(t, "q") },
			func() { c.sess.Unsubscribe(c.subscribe(t, "q", broker.Individual, 1)) },
			func() {
				c.send(t, "q", "purged")
				_, err := b.Admin().Remove(t.Context(), "q", nil, nil)
				require.NoError(t, err)
			},
			func() {
				b.Close()
				b = log.Broker(t, rules)
			},
		} {
			use()
			synctest.Sleep(59 * time.Second)
			require.Len(t, log.Queues(), 1)
		}
		synctest.Sleep(2 * time.Second)
		require.Empty(t, log.Queues())
	})
}

func TestAbandonedQueuesAreFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRules(t, `{match: /queue/>, inactive-timeout: 1m, ignore-priority: false, dead-letter: {discard: true}}`))
		c := attach(t, b)
		queues := 10_000 / batontest.Stride(10)
		for i := range queues {
			m := record.Message{Priority: uint8(i % 10), Deadline: time.Now().Add(time.Second).UnixMilli()}
			require.NoError(t, c.sess.Send(queueNamed(fmt.Sprint("session-", i)), m, "", ""))
		}
		require.NoError(t, c.sess.Flush())
		synctest.Sleep(30 * time.Second)
		require.Len(t, log.Queues(), queues)
		synctest.Sleep(time.Minute)
		require.Empty(t, log.Queues())
		require.Zero(t, broker.LoadedQueues(b))
	})
}

func TestRemovalKeepsPendingSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRules(t, inactiveRule))
		c := attach(t, b)
		c.useQueue(t, "out")
		require.NoError(t, c.sess.Send(queueNamed("out"), record.Message{Priority: 4, DedupID: "once"}, "", ""))
		sub := c.subscribe(t, "out", broker.Individual, 1)
		require.NoError(t, c.sess.Flush())
		c.ackNext(t)
		c.sess.Unsubscribe(sub)
		require.NoError(t, c.sess.Begin("open", ""))
		c.post(t, "out", "open", "open")
		c.scheduleMessage(t, "out", "scheduled", deliverytime.Plan{Delay: time.Hour.Milliseconds()})
		c.send(t, "in", "prepared")
		c.prepare(t, "xa", "in")

		synctest.Sleep(2 * time.Minute)
		require.NotContains(t, queueNames(b), "out")
		require.NoError(t, c.sess.Send(queueNamed("out"), record.Message{Priority: 4, DedupID: "once"}, "", ""))
		require.NoError(t, c.sess.Commit("open", ""))
		require.NoError(t, c.sess.Drain())
		require.NoError(t, b.Admin().DecidePrepared(t.Context(), "xa", true))
		synctest.Sleep(2 * time.Hour)
		c.subscribe(t, "out", broker.Individual, 1)
		require.Equal(t, []string{"open", "prepared", "scheduled"}, c.drain(t))
	})
}

// A group that joins while the removal of its queue is in the log must keep its subscription.
func TestRemovalKeepsNewConsumerGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRules(t, inactiveRule))
		attach(t, b).useQueue(t, groupQueue)
		require.NoError(t, b.Admin().RemoveDurable(t.Context(), "-", groupQueue, 0))
		log.Hold()
		joining := attach(t, b)
		go joining.sess.Subscribe(broker.SubscribeOptions{From: queueNamed(groupQueue)})
		synctest.Sleep(2 * time.Minute)
		require.Equal(t, 2, log.Waiting(), "the subscription and the removal")
		log.Release()
		synctest.Wait()
		require.Len(t, b.Admin().DurableSubscriptions(), 1)
	})
}

// Producers and consumers act at the instants at which removals are due, while commits lag. Every
// message must be delivered exactly once, and every queue must be removed in the end.
func TestSendsRaceWithRemoval(t *testing.T) {
	seed := batontest.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRules(t, `{match: /queue/bounded.*, inactive-timeout: 1s, limits: {messages: 3}}`,
			`{match: /queue/>, inactive-timeout: 1s, ignore-priority: false}`))
		log.Hold()
		var clients sync.WaitGroup
		for i, name := range []string{"a", "b", "c", "d", "bounded.a", "bounded.b"} {
			clients.Go(func() { raceWithRemoval(t, b, name, rand.New(rand.NewPCG(seed, uint64(i)))) })
		}
		done := make(chan struct{})
		go func() {
			clients.Wait()
			close(done)
		}()
		for rng, running := rand.New(rand.NewPCG(seed, 99)), true; running; {
			select {
			case <-done:
				running = false
			case <-time.After(500 * time.Millisecond):
				b.Admin().Snapshot()
				log.Commit(rng.IntN(12))
			}
		}
		log.Release()
		synctest.Sleep(time.Minute)
		require.Empty(t, log.Queues())
		require.Zero(t, broker.LoadedQueues(b))
		deletions := 0
		for _, batch := range log.Raw() {
			for r := range record.Records(batch) {
				if r.Type == record.TypeDeleteQueue {
					deletions++
				}
			}
		}
		require.Greater(t, deletions, 100, "the removals must overlap with the sends")
	})
}

func raceWithRemoval(t *testing.T, b *broker.Broker, queue string, rng *rand.Rand) {
	c := attach(t, b)
	pause := func() { batontest.AdvanceClock(time.Duration(rng.IntN(6)) * 500 * time.Millisecond) }
	for round := range 150 {
		var sub *broker.Subscription
		pause()
		if rng.IntN(3) == 0 {
			sub = c.subscribe(t, queue, broker.Individual, 1)
		}
		want := make([]string, 1+rng.IntN(3))
		got := []string{}
		for i := range want {
			want[i] = fmt.Sprint(round, "-", i)
			c.publishAs(t, queue, uint8(3+rng.IntN(3)), want[i])
		}
		pause()
		if sub == nil {
			sub = c.subscribe(t, queue, broker.Individual, 1)
		}
		for range want {
			got = append(got, c.ackNext(t))
		}
		require.ElementsMatch(t, want, got)
		require.NoError(t, c.sess.Drain())
		c.sess.Unsubscribe(sub)
	}
}

// The applier looks up a dispatcher before it locks it. A message must not be lost if the dispatcher
// is dropped in between. That window is too short for TestSendsRaceWithRemoval.
func TestEnqueueToDroppedQueue(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	dropAndResume := broker.StallEnqueue(b, "q")
	batch := record.NewBatch(256)
	applied := make(chan broker.Outcome)
	batch.Add(record.TypeEnqueue, record.Enqueue{
		Queue:   "q",
		Message: record.Message{ID: "1", Priority: 4, Body: []byte("kept")},
	}.AppendTo)
	go log.Propose(batch, func(o broker.Outcome) { applied <- o })
	stacks := make([]byte, 1<<20)
	require.Eventually(t, func() bool {
		return bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("(*storedQueue).onEnqueued"))
	}, waitTimeout, time.Millisecond)
	dropAndResume()
	require.NoError(t, (<-applied).Err())
	c := attach(t, b)
	c.subscribe(t, "q", broker.Individual, 1)
	require.Equal(t, "kept", c.ackNext(t))
}
