package torture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	"baton/demo/history"
	"baton/node/pkg/sleep"
	"baton/node/protocol/stomp"
)

// Destinations of the test messages. The redelivery limit applies only to the queues torture.a,
// torture.b and torture.c, and to the queues of the virtual topic.
const (
	topic        = "/topic/torture"
	fanOutTopic  = "/topic/torture.fan-out" // this topic has only durable subscriptions
	virtualTopic = "/topic/VirtualTopic.torture"
	orderedQueue = "/queue/torture.ordered"
	autoQueue    = "/queue/torture.auto"
	backlogQueue = "/queue/torture.attic" // this queue has no consumer until the final drain
	deadLetters  = "/queue/torture.dead"
	// expiredPrefix starts the dead-letter queue of each subscription of fanOutTopic. A dead letter
	// names only its topic, so a shared queue would not show which copy has expired.
	expiredPrefix = "/queue/torture.expired."
	fillerQueue   = "torture.filler" // see fillLog; the history omits these messages

	redeliveriesMax = 3
)

var queues = []string{"/queue/torture.a", "/queue/torture.b", "/queue/torture.c"}

// fanOutSubscribers lists the subscribers of each fan-out topic. They consume at different speeds,
// so the references to one body are acknowledged before and after compaction moves the body.
var fanOutSubscribers = map[string][]consumer{
	fanOutTopic:  {{}, {delay: 200 * time.Millisecond}, {offline: true}, {offline: true}},
	virtualTopic: {{nackPercent: 50, forwardPercent: 5}, {delay: 200 * time.Millisecond}, {offline: true}},
}

// onlineEvery selects which of the further subscribers of fanOutTopic consume during the load. The
// others are offline until the drain.
const onlineEvery = 20

// policies is the destination configuration of the nodes, in YAML.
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
  - match: /queue/torture.expired.>
    redelivery: {max: -1}
  - match: /topic/torture.fan-out
    redelivery: {max: -1}
    dead-letter: {queue: "torture.expired.{subscription}"}
  - match: /queue/>
    redelivery: {max: 3, delay: 20ms, multiplier: 2}
    dead-letter: {queue: torture.dead}
  - match: /topic/>
    redelivery: {max: -1}
`

// workers holds the producers and consumers of one round.
type workers struct {
	rec       *recorder
	addresses []string
	dialer    func(ctx context.Context, network, address string) (net.Conn, error) // nil selects the default
	sizeShift uint                                                                 // divides the sizes of large bodies by 1<<sizeShift
	dedup     *dedupBudget
	rng       *rand.Rand // seeds the generators of the individual workers

	mu       sync.Mutex // mu guards the fields below
	refusals map[string]int

	load, drain sync.WaitGroup
	consumers   []*consumer
}

// endRequest records the outcome of a request. It also counts ERROR frames by message text.
func (w *workers) endRequest(op *history.Operation, outcome history.Outcome, err error) {
	w.rec.endOperation(op, outcome)
	w.mu.Lock()
	defer w.mu.Unlock()
	if outcome == history.Refused {
		countRefusal(w.refusals, err.Error())
	}
}

// countRefusal increments the count of a text. After 100 distinct texts, it counts all new texts together.
func countRefusal(counts map[string]int, text string) {
	const textsMax = 100
	if counts[text] == 0 && len(counts) >= textsMax {
		text = "(other errors)"
	}
	counts[text]++
}

// newRand returns a random generator for use by one goroutine.
func (w *workers) newRand() *rand.Rand {
	return rand.New(rand.NewPCG(w.rng.Uint64(), w.rng.Uint64()))
}

// start starts the producers and consumers, at the given rate in messages per second. It adds the given
// number of subscriptions to fanOutTopic. loadCtx stops new sends, and retryCtx stops the retries of in-doubt sends.
func (w *workers) start(loadCtx, retryCtx context.Context, rate float64, subscriptions int) {
	w.startQueueConsumers(loadCtx)
	w.startSubscribers(loadCtx, subscriptions)
	w.startProducers(loadCtx, retryCtx, rate)
}

// startQueueConsumers starts one or two consumers with random behavior for each entry of queues, and one
// consumer each for orderedQueue, deadLetters and autoQueue.
func (w *workers) startQueueConsumers(loadCtx context.Context) {
	nackPercents := []int{0, 20, 70}
	for _, q := range queues {
		for range 1 + w.rng.IntN(2) {
			w.startConsumer(loadCtx, &consumer{
				from:           q,
				nackPercent:    nackPercents[w.rng.IntN(len(nackPercents))],
				forwardPercent: w.rng.IntN(10),
			})
		}
	}
	w.startConsumer(loadCtx, &consumer{from: orderedQueue})
	w.startConsumer(loadCtx, &consumer{from: deadLetters})
	w.startConsumer(loadCtx, &consumer{from: autoQueue, auto: true})
}

// startSubscribers starts the subscribers of all topics, including the given number of additional durable
// subscriptions to fanOutTopic.
func (w *workers) startSubscribers(loadCtx context.Context, subscriptions int) {
	for _, to := range []string{fanOutTopic, virtualTopic} {
		for _, c := range fanOutSubscribers[to] {
			w.addSubscriber(loadCtx, to, durable, c)
		}
	}
	for i := range subscriptions {
		w.addSubscriber(loadCtx, fanOutTopic, durable, consumer{offline: i%onlineEvery != 0})
	}
	w.addSubscriber(loadCtx, topic, nonDurable, consumer{})
	for range 1 + w.rng.IntN(3) {
		w.addSubscriber(loadCtx, topic, durable, consumer{})
	}
	w.load.Go(func() { // add two subscribers later in the round
		rng := rand.New(rand.NewPCG(uint64(w.rec.round), 1))
		for range 2 {
			if sleep.For(loadCtx, time.Duration(rng.IntN(10000))*time.Millisecond) {
				w.addSubscriber(loadCtx, topic, durable, consumer{})
			}
		}
	})
}

// startProducers starts three to six producers of random messages, and the producer for orderedQueue.
// Together they send rate messages per second.
func (w *workers) startProducers(loadCtx, retryCtx context.Context, rate float64) {
	producers := 3 + w.rng.IntN(4)
	senders := producers + 1 // including the ordered producer
	interval := time.Duration(float64(senders) / rate * float64(time.Second))
	for i := range producers {
		p := &producer{w: w, rng: w.newRand(), name: fmt.Sprintf("%d-p%d", w.rec.began.UnixNano(), i)}
		w.load.Go(func() { p.runProduce(loadCtx, retryCtx, interval, nil) })
	}
	p := &producer{w: w, rng: w.newRand(), name: fmt.Sprintf("%d-ordered", w.rec.began.UnixNano())}
	// The ordered messages fill about two segments per second and are consumed soon. The log is
	// therefore sparse, and compaction runs throughout the round.
	bytesPerInterval := int(2 * segmentSize * interval.Seconds())
	body := make([]byte, min(segmentSize, bytesPerInterval)>>w.sizeShift)
	nextOrdered := func() draft {
		return draft{m: &history.Message{To: []string{orderedQueue}}, body: body, dedup: true}
	}
	w.load.Go(func() { p.runProduce(loadCtx, retryCtx, interval, nextOrdered) })
}

// startConsumer gives a consumer its random generator, registers it for the drain, and runs it until loadCtx ends.
func (w *workers) startConsumer(loadCtx context.Context, c *consumer) {
	w.mu.Lock()
	c.w = w
	c.rng = w.newRand()
	w.consumers = append(w.consumers, c)
	w.mu.Unlock()
	w.load.Go(func() { c.runConsume(loadCtx) })
}

// subscriptionKind says whether a subscription outlasts its connection.
type subscriptionKind uint8

const (
	nonDurable subscriptionKind = iota
	durable
)

// addSubscriber starts a consumer with a new subscription to a topic. The subscription to the
// virtual topic is a consumer queue.
func (w *workers) addSubscriber(loadCtx context.Context, to string, kind subscriptionKind, c consumer) {
	w.mu.Lock()
	name := fmt.Sprintf("subscriber-%d", len(w.consumers)) // later rounds reuse the name and its dead-letter queue
	w.mu.Unlock()
	c.from = to
	if to == virtualTopic {
		name = fmt.Sprintf("/queue/Consumer.round-%d-%s.%s", w.rec.round, name, strings.TrimPrefix(to, "/topic/"))
		c.from = name
	} else if kind == durable {
		c.clientID = name
	}
	c.sub = &history.Subscription{Name: name, Topic: to, Durable: kind == durable}
	w.rec.addSubscription(c.sub)
	w.startConsumer(loadCtx, &c)
}

// startDrain makes the consumers acknowledge every message until ctx is cancelled. The producers
// must have stopped.
// It first adds consumers for the backlog queue and for the dead-letter queues of fanOutTopic.
func (w *workers) startDrain(ctx context.Context) {
	w.consumers = append(w.consumers, &consumer{w: w, rng: w.newRand(), from: backlogQueue})
	var deadLetterConsumers []*consumer
	for _, c := range w.consumers {
		if c.from == fanOutTopic {
			queue := expiredQueue(c.clientID)
			deadLetterConsumers = append(deadLetterConsumers, &consumer{w: w, rng: w.newRand(), from: queue})
		}
	}
	w.consumers = append(w.consumers, deadLetterConsumers...)
	for _, c := range w.consumers {
		w.drain.Go(func() { c.runDrain(ctx) })
	}
}

// expiredQueue returns the dead-letter queue of a subscription of fanOutTopic. The client ID equals
// the subscription's name.
func expiredQueue(name string) string { return expiredPrefix + name + ":" + name }

// deleteDurables deletes the durable subscriptions. Their consumers must have exited.
func (w *workers) deleteDurables(ctx context.Context) error {
	for _, c := range w.consumers {
		if c.clientID == "" { // the consumer has no durable subscription
			continue
		}
		if err := w.deleteDurable(ctx, c.clientID); err != nil {
			return err
		}
	}
	return nil
}

// deleteDurable deletes the durable subscription of a client. It retries while the outcome is in doubt.
func (w *workers) deleteDurable(ctx context.Context, clientID string) error {
	for {
		cn, err := w.dial(ctx, clientID)
		if err != nil {
			return err
		}
		cn.Start(ignoreFrames)
		outcome, err := cn.request(stomp.CmdUnsubscribe, nil,
			header{Name: "id", Value: "s"},
			header{Name: "activemq.subscriptionName", Value: clientID})
		cn.Close()
		switch outcome {
		case history.Done:
			return nil
		case history.Refused:
			return err
		}
	}
}
