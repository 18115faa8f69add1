package throughput

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// recorder counts confirmed operations and records their latency during a measurement.
type recorder struct {
	running atomic.Bool
	n       atomic.Int64

	mu      sync.Mutex // mu guards the fields below
	latency *hdrhistogram.Histogram
	err     error
}

func newRecorder() *recorder {
	return &recorder{latency: hdrhistogram.New(1, int64(time.Minute/time.Microsecond), 2)}
}

func (t *recorder) recordLatency(took time.Duration) {
	if !t.running.Load() {
		return
	}
	t.n.Add(1)
	t.mu.Lock()
	defer t.mu.Unlock()
	_ = t.latency.RecordValue(min(max(took.Microseconds(), 1), int64(time.Minute/time.Microsecond)))
}

func (t *recorder) recordError(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.err = cmp.Or(t.err, err)
}

func (t *recorder) firstError() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

// randomPayload returns an incompressible message body.
func randomPayload(size int) []byte {
	b := make([]byte, size)
	r := rand.NewChaCha8([32]byte{1})
	_, _ = r.Read(b) // ChaCha8.Read never fails
	return b
}

// producer sends to its queues round-robin over its own connection, with a bounded number of
// unconfirmed sends.
type producer struct {
	c      brokerConn
	queues []string
	body   []byte
	window chan struct{}
	callbacks
}

// callbacks receive the results of asynchronous sends or ACKs.
type callbacks struct {
	onReceipt func(latency time.Duration)
	onError   func(error)
}

// producerConfig configures a producer.
type producerConfig struct {
	queues []string
	body   []byte
	window int // maximum number of unconfirmed sends
	callbacks
}

func newProducer(ctx context.Context, t Target, cfg producerConfig) (*producer, error) {
	c, err := connect(ctx, t)
	if err != nil {
		return nil, err
	}
	return &producer{
		c:         c,
		queues:    cfg.queues,
		body:      cfg.body,
		window:    make(chan struct{}, cfg.window),
		callbacks: cfg.callbacks,
	}, nil
}

// run sends until ctx is cancelled or the message limit is reached; 0 means no limit. It then waits
// for the outstanding receipts.
func (p *producer) run(ctx context.Context, limit int) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for n := 0; ctx.Err() == nil; n++ {
		if limit != 0 && n >= limit {
			return
		}
		select {
		case p.window <- struct{}{}:
		case <-ctx.Done():
			return
		}
		began := time.Now()
		wg.Add(1)
		queue := p.queues[n%len(p.queues)]
		err := p.c.send(context.WithoutCancel(ctx), queue, p.body, func(err error) {
			defer wg.Done()
			<-p.window
			if err != nil {
				p.onError(err)
				return
			}
			p.onReceipt(time.Since(began))
		})
		if err != nil {
			wg.Done()
			p.onError(fmt.Errorf("publish: %w", err))
			return
		}
	}
}
