package torture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"baton/demo/history"
	"baton/node/protocol/stomp"
	"baton/node/sleep"
)

// Where messages go. Those of queues and the attic are dead after
// redeliveriesMax; the others are delivered for ever.
const (
	topic        = "/topic/torture"
	orderedQueue = "/queue/torture.ordered"
	autoQueue    = "/queue/torture.auto"
	attic        = "/queue/torture.attic" // nobody looks into it before the end of a round
	deadLetters  = "/queue/torture.dead"

	redeliveriesMax = 3
)

var queues = []string{"/queue/torture.a", "/queue/torture.b", "/queue/torture.c"}

// policies are those of the nodes, as their configuration file has them.
const policies = `destinations:
  - match: /queue/torture.dead
    redelivery: {max: -1}
  - match: /queue/torture.auto
    redelivery: {max: -1}
  - match: /queue/torture.ordered
    redelivery: {max: -1}
  - match: /queue/torture.attic
    redelivery: {max: -1}
    dead-letter: {queue: torture.dead}
  - match: /queue/>
    redelivery: {max: 3, delay: 20ms, multiplier: 2}
    dead-letter: {queue: torture.dead}
  - match: /topic/>
    redelivery: {max: -1}
`

// workers are the clients of one round.
type workers struct {
	rec       *recorder
	addresses []string
	rng       *rand.Rand // of those who make workers

	mu       sync.Mutex // guards the rest
	refusals map[string]int

	load, drain sync.WaitGroup
	consumers   []*consumer
}

// refused counts what the broker answers with an ERROR.
func (w *workers) refused(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil && len(w.refusals) < 100 {
		w.refusals[err.Error()]++
	}
}

// source is a generator of random numbers for one goroutine.
func (w *workers) source() *rand.Rand { return rand.New(rand.NewPCG(w.rng.Uint64(), w.rng.Uint64())) }

// start begins the load: rate messages per second until load ends; what producers
// have begun then they may end until hard does.
func (w *workers) start(load, hard context.Context, rate float64) {
	for _, q := range queues {
		for range 1 + w.rng.IntN(2) {
			w.consume(load, &consumer{from: q, nack: []int{0, 20, 70}[w.rng.IntN(3)], move: w.rng.IntN(10)})
		}
	}
	w.consume(load, &consumer{from: orderedQueue})
	w.consume(load, &consumer{from: deadLetters})
	w.consume(load, &consumer{from: autoQueue, auto: true})
	w.subscribe(load, false)
	for range 1 + w.rng.IntN(3) {
		w.subscribe(load, true)
	}
	w.load.Go(func() { // some come later
		rng := rand.New(rand.NewPCG(uint64(w.rec.round), 1))
		for range 2 {
			if sleep.For(load, time.Duration(rng.IntN(10000))*time.Millisecond) {
				w.subscribe(load, true)
			}
		}
	})
	producers := 3 + w.rng.IntN(4)
	every := time.Duration(float64(producers+1) / rate * float64(time.Second))
	for i := range producers {
		p := &producer{w: w, rng: w.source(), name: fmt.Sprintf("%d-p%d", w.rec.began.UnixNano(), i)}
		w.load.Go(func() { p.runProduce(load, hard, every, nil) })
	}
	p := &producer{w: w, rng: w.source(), name: fmt.Sprintf("%d-ordered", w.rec.began.UnixNano())}
	w.load.Go(func() {
		p.runProduce(load, hard, every, func() draft {
			return draft{m: &history.Message{To: []string{orderedQueue}}, body: []byte("in order"), named: true}
		})
	})
}

func (w *workers) consume(load context.Context, c *consumer) {
	w.mu.Lock()
	c.w, c.rng = w, w.source()
	w.consumers = append(w.consumers, c)
	w.mu.Unlock()
	w.load.Go(func() { c.runConsume(load) })
}

// subscribe makes a subscription of the topic.
func (w *workers) subscribe(load context.Context, durable bool) {
	w.mu.Lock()
	name := fmt.Sprintf("round-%d-%d", w.rec.round, len(w.consumers))
	w.mu.Unlock()
	s := &history.Subscription{Name: name, Topic: topic, Durable: durable}
	w.rec.subscription(s)
	w.consume(load, &consumer{from: topic, sub: s})
}

// finish has everything taken out that is there, until ctx ends. The load has ended.
func (w *workers) finish(ctx context.Context) {
	w.consumers = append(w.consumers, &consumer{w: w, rng: w.source(), from: attic})
	for _, c := range w.consumers {
		w.drain.Go(func() { c.runDrain(ctx) })
	}
}

// unsubscribe removes the durable subscriptions, whose consumers have ended.
func (w *workers) unsubscribe(ctx context.Context) error {
	for _, c := range w.consumers {
		for removed := c.sub == nil || !c.sub.Durable; !removed; {
			cn, err := w.dial(ctx, c.sub.Name)
			if err != nil {
				return err
			}
			cn.Start(func(*stomp.Frame) {})
			outcome, err := cn.ask(stomp.CmdUnsubscribe, nil, header{Name: "id", Value: "s"}, header{Name: "activemq.subscriptionName", Value: c.sub.Name})
			cn.Close()
			if outcome == history.Refused {
				return err
			}
			removed = outcome == history.Done
		}
	}
	return nil
}
