package nodetest

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"baton/demo/ledger"
	"baton/node/client"
)

// Traffic sends and receives the messages of one queue, and records them in a [ledger.Ledger].
type Traffic struct {
	c        *Cluster
	queue    string
	padding  string // suffix of every body
	ledger   ledger.Ledger
	producer int // the single producer in the ledger; order is not checked

	mu          sync.Mutex // guards the fields below
	sendErrors  []error
	lastReceipt time.Time
	longestGap  time.Duration
}

// Traffic returns the Traffic for a queue. No other client may use that queue.
func (c *Cluster) Traffic(queue string) *Traffic {
	t := &Traffic{c: c, queue: queue}
	t.producer = t.ledger.AddProducer(queue, false)
	return t
}

// Padded adds n bytes to every body. Call it before the first send.
func (t *Traffic) Padded(n int) *Traffic {
	t.padding = strings.Repeat(".", n)
	return t
}

// Client returns a client with the addresses of all nodes. edit may be nil. The caller closes the
// client.
func (c *Cluster) Client(edit func(*client.Config)) *client.Client {
	c.t.Helper()
	cfg := client.Config{Dial: c.network.Dial, MaxReconnectDelay: 20 * time.Millisecond}
	for _, id := range c.IDs() {
		cfg.Addresses = append(cfg.Addresses, c.Stomp(id))
	}
	if edit != nil {
		edit(&cfg)
	}
	cl, err := client.New(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	return cl
}

func (t *Traffic) messageBody(seq uint64) string {
	return fmt.Sprintf("%s-%06d%s", t.queue, seq, t.padding)
}

// sendNext sends the next message once and records the outcome.
func (t *Traffic) sendNext(ctx context.Context, cl *client.Client) error {
	key := t.ledger.Sent(t.producer)
	_, err := cl.Send(ctx, "/queue/"+t.queue, "text/plain", []byte(t.messageBody(key.Seq)), nil)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.ledger.InDoubt(key)
		t.sendErrors = append(t.sendErrors, err)
		return err
	}
	t.ledger.Confirmed(key)
	if !t.lastReceipt.IsZero() {
		t.longestGap = max(t.longestGap, time.Since(t.lastReceipt))
	}
	t.lastReceipt = time.Now()
	return nil
}

// Send sends n messages and fails the test unless all are confirmed.
func (t *Traffic) Send(n int) {
	t.c.t.Helper()
	cl := t.c.Client(nil)
	defer cl.Close()
	for range n {
		if err := t.sendNext(t.c.RequestContext(), cl); err != nil {
			t.c.t.Fatalf("send to %s: %v", t.queue, err)
		}
	}
}

// SendDespiteTimeouts is like [Traffic.Send] for a cluster with a short quorum timeout, which a busy disk
// can exceed. It sends until n messages are confirmed, and fails the test on any other error.
func (t *Traffic) SendDespiteTimeouts(n int) {
	t.c.t.Helper()
	cl := t.c.Client(nil)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), WaitTimeout)
	defer cancel()
	want := t.Receipts() + n
	for t.Receipts() < want {
		err := t.sendNext(ctx, cl)
		if err != nil && !strings.Contains(err.Error(), "not committed within") {
			t.c.t.Fatalf("send to %s: %v", t.queue, err)
		}
	}
}

// Produce starts producers that send continuously until stop is called. They continue after errors,
// and do not resend an unconfirmed message.
func (t *Traffic) Produce(producers int) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for range producers {
		cl := t.c.Client(nil)
		wg.Go(func() {
			defer cl.Close()
			for ctx.Err() == nil {
				_ = t.sendNext(ctx, cl)
			}
		})
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// Receipts returns the number of confirmed messages.
func (t *Traffic) Receipts() int { return int(t.ledger.Summary().Confirmed) }

// AwaitRefusal waits until a send has failed with an error that contains text.
func (t *Traffic) AwaitRefusal(text string) {
	t.c.t.Helper()
	t.c.Until("a send fails with: "+text, func() string {
		t.mu.Lock()
		defer t.mu.Unlock()
		if slices.ContainsFunc(t.sendErrors, func(err error) bool { return strings.Contains(err.Error(), text) }) {
			return ""
		}
		return fmt.Sprintf("%d confirmed, %d failed", t.Receipts(), len(t.sendErrors))
	})
}

// Gap returns the longest interval between two consecutive receipts.
func (t *Traffic) Gap() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.longestGap
}

// AwaitReceipts waits until n more messages are confirmed. It fails the test if no message is confirmed for
// WaitTimeout. The total time has no limit, because the send rate depends on the load of the machine.
func (t *Traffic) AwaitReceipts(n int) {
	t.c.t.Helper()
	got := t.Receipts()
	want := got + n
	for got < want {
		t.c.Until("producers get another receipt", func() string {
			if t.Receipts() == got {
				return fmt.Sprintf("%d of %d", got, want)
			}
			return ""
		})
		got = t.Receipts()
	}
}

// Drain receives and acknowledges messages until the queue is empty and every confirmed message has
// arrived. The depth alone is not enough, because it can lag behind a receipt.
func (t *Traffic) Drain() {
	t.c.t.Helper()
	cl := t.c.Client(nil)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), WaitTimeout)
	defer cancel()
	sub, err := cl.Subscribe(ctx, "/queue/"+t.queue, client.AckIndividual, 0, func(m *client.Message) {
		body := string(m.Body)
		// A body that does not parse yields 0, which the ledger counts as never sent.
		seq, _ := strconv.ParseUint(strings.TrimPrefix(strings.TrimRight(body, "."), t.queue+"-"), 10, 64)
		t.ledger.Received(ledger.Key{Producer: t.producer, Seq: seq}, ledger.Delivery{Corrupt: body != t.messageBody(seq)})
		_ = m.AckAsync(func(error) {}) // a failed acknowledgement shows as a duplicate
	})
	if err != nil {
		t.c.t.Fatalf("drain %s: %v", t.queue, err)
	}
	defer sub.Close()
	t.c.Until("the queue is drained", func() string {
		missing := t.ledger.Summary().Outstanding
		if q := t.c.Queue(t.c.Leader(), t.queue); missing > 0 || q.Depth != 0 {
			return fmt.Sprintf("%d messages are in %s, and %d confirmed messages have not arrived", q.Depth, t.queue, missing)
		}
		return ""
	})
}

// ExactlyOnce drains the queue. It fails the test unless every confirmed message arrived exactly
// once and every other message at most once. A redelivery counts as a duplicate.
func (t *Traffic) ExactlyOnce() {
	t.c.t.Helper()
	t.AtLeastOnce(0)
}

// AtLeastOnce is like ExactlyOnce, but accepts up to the given number of redeliveries.
func (t *Traffic) AtLeastOnce(redeliveries uint64) {
	t.c.t.Helper()
	t.Drain()
	sum := t.ledger.Summary()
	sum.Duplicates -= min(sum.Duplicates, redeliveries)
	if violations := sum.Violations(true); len(violations) > 0 {
		t.c.t.Errorf("%s: %s", t.queue, strings.Join(violations, ", "))
	}
	if sum.Confirmed == 0 {
		t.c.t.Errorf("%s: no message was confirmed, so the test proves nothing", t.queue)
	}
	t.c.t.Logf("%s: %d sent, %d confirmed, %d in doubt, %d received", t.queue, sum.Sent, sum.Confirmed, sum.InDoubt, sum.Received)
}
