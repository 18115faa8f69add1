package throughput

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"baton/node/pkg/sleep"
)

// fillWindow is the number of unconfirmed sends allowed while a queue is filled.
const fillWindow = 256

// fillQueue sends n messages to a queue and waits for their receipts.
func fillQueue(ctx context.Context, t Target, queue string, body []byte, n int) error {
	result := newRecorder()
	p, err := newProducer(ctx, t, producerConfig{
		queues:    []string{queue},
		body:      body,
		window:    fillWindow,
		callbacks: callbacks{onReceipt: func(time.Duration) {}, onError: result.recordError},
	})
	if err != nil {
		return err
	}
	defer p.c.Close()
	p.run(ctx, n)
	if err := errors.Join(ctx.Err(), result.firstError()); err != nil {
		return fmt.Errorf("fill queue %s: %w", queue, err)
	}
	return nil
}

// startConsumer starts a consumer that acknowledges each message individually. The callbacks receive
// the result of each ACK.
func startConsumer(ctx context.Context, t Target, queue string, prefetch int, cb callbacks) (brokerConn, error) {
	c, err := connect(ctx, t)
	if err != nil {
		return nil, err
	}
	err = c.consume(ctx, queue, prefetch, func(took time.Duration, err error) {
		if err != nil {
			cb.onError(err)
			return
		}
		cb.onReceipt(took)
	})
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// measureConsume measures how fast the consumers of a workload empty a filled queue.
func measureConsume(ctx context.Context, cfg Config, t Target, w Workload, queue string) (Sample, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result := newRecorder()
	var ackCount atomic.Int64
	done := make(chan struct{})
	failed := make(chan struct{}, 1)
	cpuBefore, err := cpuTime(t.PIDs)
	if err != nil {
		return Sample{}, err
	}

	// Record each confirmed ACK, and signal the last ACK or an error.
	acks := callbacks{
		onReceipt: func(took time.Duration) {
			result.recordLatency(took)
			if ackCount.Add(1) == int64(cfg.Backlog) {
				close(done)
			}
		},
		onError: func(err error) {
			result.recordError(err)
			sleep.Wake(failed)
		},
	}

	// Consume until the queue is empty or a consumer fails.
	result.running.Store(true)
	began := time.Now()
	for range w.Consumers {
		c, err := startConsumer(ctx, t, queue, cfg.Prefetch, acks)
		if err != nil {
			return Sample{}, err
		}
		defer c.Close()
	}
	select {
	case <-done:
	case <-failed:
	case <-ctx.Done():
	}
	took := time.Since(began)
	cpuAfter, err := cpuTime(t.PIDs)
	return result.toSample(took, cpuAfter-cpuBefore), errors.Join(err, result.firstError(), ctx.Err())
}

// drainTimeout limits the time to empty a queue after a measurement.
const drainTimeout = 2 * time.Minute

// drainQueue empties a queue, so that its messages do not affect the next measurement.
// left is the number of messages in the queue. If hasConsumers is false, drainQueue starts a consumer.
func drainQueue(ctx context.Context, t Target, queue string, left *atomic.Int64, hasConsumers bool) error {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	result := newRecorder()
	if !hasConsumers {
		acks := callbacks{onReceipt: func(time.Duration) { left.Add(-1) }, onError: result.recordError}
		const prefetch = 1000
		c, err := startConsumer(ctx, t, queue, prefetch, acks)
		if err != nil {
			return err
		}
		defer c.Close()
	}
	for left.Load() > 0 && result.firstError() == nil {
		if !sleep.For(ctx, 5*time.Millisecond) {
			return fmt.Errorf("drain queue %s: %d messages remain: %w", queue, left.Load(), ctx.Err())
		}
	}
	return result.firstError()
}
