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
	count   atomic.Int64

	mu      sync.Mutex // mu guards the fields below
	latency *hdrhistogram.Histogram
	err     error
}

// latencyMicrosMax is the highest latency that a recorder distinguishes, in microseconds.
const latencyMicrosMax = int64(time.Minute / time.Microsecond)

func newRecorder() *recorder {
	const significantDigits = 2
	return &recorder{latency: hdrhistogram.New(1, latencyMicrosMax, significantDigits)}
}

// recordLatency counts one confirmed operation and records its latency, if a measurement is running.
func (r *recorder) recordLatency(took time.Duration) {
	if !r.running.Load() {
		return
	}
	r.count.Add(1)
	r.mu.Lock()
	defer r.mu.Unlock()
	micros := min(max(took.Microseconds(), 1), latencyMicrosMax)
	_ = r.latency.RecordValue(micros) // fails only for a value that is out of range
}

// recordError keeps the first error and ignores later ones.
func (r *recorder) recordError(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = cmp.Or(r.err, err)
}

func (r *recorder) firstError() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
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

// newProducer connects a producer. The caller must close its connection.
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

// noMessageLimit makes producer.run send until its context is cancelled.
const noMessageLimit = 0

// run sends until ctx is cancelled or the message limit is reached. It then waits
// for the outstanding receipts.
func (p *producer) run(ctx context.Context, limit int) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for n := 0; ctx.Err() == nil; n++ {
		if limit != noMessageLimit && n >= limit {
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
			wg.Done() // the callback does not run
			p.onError(fmt.Errorf("publish: %w", err))
			return
		}
	}
}
