package load

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"baton/demo/ledger"
	"baton/node/client"
	"baton/node/pkg/sleep"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// KeyHeader is the message header that holds the producer and sequence number. See [ledger.Key].
const KeyHeader = "demo-key"

// runHeader is the message header that identifies the load generator. Consumers acknowledge
// messages from an earlier load generator without recording them.
const runHeader = "demo-load"

// Load is a running load generator. The caller must close it.
type Load struct {
	cfg       Config
	ledger    *ledger.Ledger
	rate      atomic.Pointer[sendRate]
	clientsMu sync.Mutex // clientsMu serializes Drain and the addition of clients
	name      string     // random ID of this load generator, sent with every message
	pauser    *pauser    // nil unless Config.PauseLastQueue is set

	consumerDelay atomic.Int64  // processing time per message in nanoseconds
	nacks         atomic.Uint64 // number of NACKs sent for poison messages
	idleUntil     atomic.Int64  // Unix time in nanoseconds until which the producers send nothing

	ctx         context.Context // cancelled by Close
	cancel      context.CancelFunc
	sendCtx     context.Context // the producers stop when sendCtx is cancelled
	stopSending context.CancelFunc
	prodWG      sync.WaitGroup
	wg          sync.WaitGroup

	producers []*client.Client
	consumers []*client.Client

	mu      sync.Mutex // mu guards the fields below
	idle    []idleClient
	stats   receiptStats
	latency *hdrhistogram.Histogram // send latencies in microseconds
	resumed chan struct{}           // non-nil while consumers are paused; closed to resume them
}

// Start starts the producers and consumers. They connect in the background, so the cluster does not
// need a leader yet.
func Start(cfg Config) (*Load, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	l := &Load{cfg: cfg.withDefaults(), ledger: &ledger.Ledger{}, name: rand.Text()}
	const significantDigits = 2
	l.latency = hdrhistogram.New(1, latencyMax.Microseconds(), significantDigits)
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.sendCtx, l.stopSending = context.WithCancel(l.ctx)
	l.SetRate(cfg.Rate)
	if cfg.PauseLastQueue {
		queues := len(l.cfg.Queues)
		lastQueueProducers := l.cfg.Producers / queues // producers are assigned to the queues round-robin
		l.pauser = &pauser{
			began:    time.Now(),
			share:    float64(lastQueueProducers) / float64(l.cfg.Producers),
			bodySize: l.cfg.BodySize,
		}
	}
	if err := l.startClients(); err != nil {
		l.Close()
		return nil, err
	}
	l.wg.Go(l.runSample)
	return l, nil
}

// startClients assigns the consumers and the producers to the queues round-robin, and starts them. The
// order of messages is checked only on a queue with one consumer.
func (l *Load) startClients() error {
	consumersPerQueue := make([]int, len(l.cfg.Queues))
	for i := range l.cfg.Consumers {
		q := i % len(l.cfg.Queues)
		consumersPerQueue[q]++
		if err := l.startConsumer(i, l.cfg.Queues[q]); err != nil {
			return err
		}
	}
	for i := range l.cfg.Producers {
		q := i % len(l.cfg.Queues)
		ordered := consumersPerQueue[q] == 1
		if err := l.startProducer(l.sendCtx, l.cfg.Queues[q], ordered); err != nil {
			return err
		}
	}
	return nil
}

// ClientNamePrefix starts the name of each client of the load generator. It distinguishes them from
// the applications that a user connects to the demo.
const ClientNamePrefix = "demo "

// newClient returns a client that connects in the background. It prefixes the name in cfg, and adds the
// addresses, the credentials and the logger of the load.
func (l *Load) newClient(cfg client.Config) (*client.Client, error) {
	cfg.Name = ClientNamePrefix + cfg.Name
	cfg.Addresses = l.cfg.Addresses
	cfg.Login = l.cfg.Login
	cfg.Passcode = l.cfg.Passcode
	cfg.Secure = l.cfg.TLS != nil
	cfg.TLS = l.cfg.TLS
	cfg.Logger = l.cfg.Logger
	c, err := client.New(cfg)
	if err != nil {
		return nil, fmt.Errorf("start load: %w", err)
	}
	return c, nil
}

// startProducer connects a client and starts cfg.Window senders on it. The ledger tracks each sender as a
// producer, and checks the order of its messages if ordered is true.
func (l *Load) startProducer(ctx context.Context, queue string, ordered bool) error {
	c, err := l.newClient(client.Config{Name: fmt.Sprintf("producer %d", len(l.producers)+1), Resend: true})
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.producers = append(l.producers, c)
	l.mu.Unlock()
	for range l.cfg.Window { // each sender has one unconfirmed send on the shared connection
		producer := l.ledger.AddProducer(queue, ordered)
		l.prodWG.Go(func() { l.runProducer(ctx, c, producer, "/queue/"+queue) })
	}
	return nil
}

// idleProbe is how long a consumer waits without messages before it looks for another leader.
// Heartbeats alone prove nothing, because an isolated leader keeps sending them.
const idleProbe = time.Second

// startConsumer connects a client and subscribes to the queue in the background. number counts from 0.
func (l *Load) startConsumer(number int, queue string) error {
	c, err := l.newClient(client.Config{Name: fmt.Sprintf("consumer %d", number+1), IdleProbe: idleProbe})
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.consumers = append(l.consumers, c)
	l.mu.Unlock()
	l.wg.Go(func() { l.runSubscribe(c, number, queue) })
	return nil
}

// runSubscribe retries until the broker confirms the subscription. After that, the client renews
// the subscription on each reconnect.
func (l *Load) runSubscribe(c *client.Client, number int, queue string) {
	dest := "/queue/" + queue
	for l.ctx.Err() == nil {
		_, err := c.Subscribe(l.ctx, dest, client.AckIndividual, l.cfg.Prefetch, func(m *client.Message) {
			l.waitForPause(l.sendCtx, dest)
			l.handleMessage(number, queue, m)
		})
		if err == nil || l.ctx.Err() != nil {
			return
		}
		l.cfg.Logger.Warn("subscription failed", "queue", dest, "error", err)
		sleep.For(l.ctx, 100*time.Millisecond)
	}
}

// handleMessage waits for any pause or consumer delay, records a delivery and acknowledges it. It rejects a
// poison message instead.
func (l *Load) handleMessage(consumer int, queue string, m *client.Message) {
	if !l.waitWhilePaused() {
		return
	}
	delay := time.Duration(l.consumerDelay.Load())
	if !sleep.For(l.ctx, delay) {
		return
	}
	loadName := m.Get(runHeader)
	if loadName != "" && loadName != l.name { // another load sent the message
		_ = m.AckAsync(func(error) {})
		return
	}
	if l.rejectPoison(m) {
		return
	}

	l.recordAndAck(consumer, queue, m)
}

// recordAndAck records a delivery in the ledger, and acknowledges it. It records the ACK when the broker
// confirms it.
func (l *Load) recordAndAck(consumer int, queue string, m *client.Message) {
	key, err := ledger.ParseKey(m.Get(KeyHeader))
	if err != nil {
		key = ledger.Key{Producer: -1} // the message has no valid key; the ledger counts it as never sent
	}
	l.ledger.Received(key, ledger.Delivery{
		Queue:       queue,
		MessageID:   m.ID,
		Connection:  m.Connection*l.cfg.Consumers + consumer, // unique across all consumers
		Redelivered: m.Redelivered,
		Corrupt:     err == nil && !bodyMatches(m.Body, key, l.cfg.BodySize),
	})
	// If the ACK fails, the broker redelivers the message and the ledger checks that delivery.
	_ = m.AckAsync(func(err error) {
		if err == nil {
			l.ledger.Acked(key)
		}
	})
}

// catchUpMax is the longest stall for which a producer compensates by sending faster. The limit
// prevents a burst of messages after a failover.
const catchUpMax = 250 * time.Millisecond

// runProducer sends messages at this producer's share of the total rate, until ctx is cancelled. While the
// rate is 0, it waits for the next rate.
func (l *Load) runProducer(ctx context.Context, c *client.Client, producer int, dest string) {
	for ctx.Err() == nil {
		rate := l.rate.Load()
		if rate.perSecond > 0 {
			l.sendAtRate(ctx, rate, func() { l.sendMessage(ctx, c, producer, dest) })
		}
		select {
		case <-ctx.Done():
		case <-rate.replaced:
		}
	}
}

// sendAtRate calls send at once and then once per interval, until the rate is replaced or ctx is
// cancelled. All producers send at the same instants. Their messages then share the syncs and the
// wake-ups of the nodes, which halves the CPU time of a demo.
func (l *Load) sendAtRate(ctx context.Context, rate *sendRate, send func()) {
	interval := l.sendInterval(rate.perSecond)
	// A slot is the planned time of a send: a multiple of interval, counted from rate.since.
	currentSlot := func() time.Duration { return time.Since(rate.since).Truncate(interval) }
	slot := currentSlot()
	for ctx.Err() == nil && l.rate.Load() == rate {
		if time.Now().UnixNano() >= l.idleUntil.Load() {
			send()
		}
		slot += interval
		behind := time.Since(rate.since) - slot
		if behind > interval+catchUpMax { // skip the missed slots
			slot = currentSlot()
		}
		wait := slot + jitter(slot, interval) - time.Since(rate.since)
		if wait <= 0 {
			continue
		}
		select {
		case <-ctx.Done():
		case <-rate.replaced:
		case <-time.After(wait):
		}
	}
}

// maxJitter limits the result of jitter.
const maxJitter = 20 * time.Millisecond

// jitter returns a pseudo-random delay for the sends of a time slot. It is the same for all producers.
// Without the delay, a console that polls periodically could miss every write in flight.
func jitter(slot, interval time.Duration) time.Duration {
	random := mathrand.NewPCG(uint64(slot), 0).Uint64()
	limit := min(interval/2, maxJitter)
	return time.Duration(random % uint64(limit+1)) // from 0 to limit, which may itself be 0
}

// sendMessage sends the next message of a producer, waits for the result, and records it in the ledger.
func (l *Load) sendMessage(ctx context.Context, c *client.Client, producer int, dest string) {
	if err := c.Wait(ctx); err != nil { // the client is not connected, so there is no send to record
		return
	}
	key := l.ledger.Sent(producer)
	began := time.Now()
	headers := map[string]string{KeyHeader: key.String(), runHeader: l.name}
	// Use l.ctx, not ctx: stopping the producers must not leave the last sends in doubt. A pending
	// send continues until it is confirmed or the load is closed.
	receipt, err := c.Send(l.ctx, dest, "application/octet-stream", makeBody(key, l.cfg.BodySize), headers)
	if receipt.Attempts > 1 {
		l.ledger.Resent(key)
	}
	switch {
	case err == nil:
		l.ledger.Confirmed(key)
		l.recordReceipt(began, receipt.At)
		l.cfg.OnReceipt(receipt.ConnectedAt, receipt.At)
	case errors.Is(err, client.ErrRefused):
		l.ledger.Refused(key)
	default: // any other failure counts as in doubt, even if the message was never written
		l.ledger.InDoubt(key)
	}
}

// sendRate is an immutable target rate of the producers.
type sendRate struct {
	perSecond float64
	since     time.Time     // origin of the producers' time slots
	replaced  chan struct{} // closed when SetRate stores another rate
}

// SetRate sets the total number of messages per second. A rate of 0 or less pauses the producers.
func (l *Load) SetRate(r float64) {
	old := l.rate.Swap(&sendRate{perSecond: max(0, r), since: time.Now(), replaced: make(chan struct{})})
	if old != nil {
		close(old.replaced)
	}
}

// Rate returns the target rate in messages per second.
func (l *Load) Rate() float64 { return l.rate.Load().perSecond }

// maxSendInterval keeps the interval of a very low rate from overflowing.
const maxSendInterval = 365 * 24 * time.Hour

// sendInterval returns the time between two sends of one producer at a positive total rate. It is 0 if
// the rate is too high to be paced.
func (l *Load) sendInterval(perSecond float64) time.Duration {
	senders := l.cfg.Producers * l.cfg.Window
	seconds := float64(senders) / perSecond
	return time.Duration(min(seconds, maxSendInterval.Seconds()) * float64(time.Second))
}

// makeBody returns a message body made of the key and a pseudo-random pattern derived from it.
// Consumers use it to detect swapped or corrupt bodies.
func makeBody(k ledger.Key, size int) []byte {
	b := make([]byte, 0, max(size, 32))
	b = append(b, k.String()...)
	b = append(b, ' ')
	// Generate the pattern with xorshift64. The multiplier spreads consecutive keys over the seeds.
	const goldenRatio = 0x9e3779b97f4a7c15
	x := k.Seq*goldenRatio + uint64(k.Producer)
	for len(b) < size {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
		b = append(b, byte(x))
	}
	return b
}

func bodyMatches(b []byte, k ledger.Key, size int) bool { return bytes.Equal(b, makeBody(k, size)) }
