package throughput

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"

	"baton/node/pkg/sleep"
)

// Sample is the result of one measurement of one broker.
type Sample struct {
	Rate   float64       // messages per second
	P50    time.Duration // median time from a send or ACK to its receipt
	P99    time.Duration
	P999   time.Duration
	Max    time.Duration
	PerMsg time.Duration // CPU time of the broker per message; 0 if unknown
}

// warmUpMax is how long the producers run before a measurement starts. The warm-up never exceeds
// the duration of the measurement.
const warmUpMax = 300 * time.Millisecond

// Run runs the benchmark. After an error or cancellation, the report holds the completed rows.
func Run(ctx context.Context, cfg Config) (Report, error) {
	if err := cfg.Validate(); err != nil {
		return Report{}, err
	}
	cfg = cfg.withDefaults()
	r := Report{For: cfg.For, Runs: cfg.Runs}
	for _, size := range cfg.Sizes {
		for _, name := range cfg.Workloads {
			w, _ := findWorkload(name) // Validate has checked the name
			row := Row{Workload: name, Size: size}
			for run := range cfg.Runs {
				if err := measureRun(ctx, cfg, w, run, &row); err != nil {
					return r, err
				}
			}
			r.Rows = append(r.Rows, row)
			cfg.Progress(row.progressLine())
		}
	}
	return r, nil
}

// measureRun measures each broker once, and adds the samples to the row.
func measureRun(ctx context.Context, cfg Config, w Workload, run int, row *Row) error {
	for i, t := range cfg.Targets {
		queue := fmt.Sprintf("bench.%s.%d.%d.%d", w.Name, row.Size, os.Getpid(), run)
		m := measurement{cfg: cfg, target: t, workload: w}
		s, err := m.run(ctx, row.Size, queue)
		if err != nil {
			return fmt.Errorf("measure %s on %s: %w", w.Name, t.Name, err)
		}
		if run == 0 {
			row.Targets = append(row.Targets, Series{Name: t.Name})
		}
		row.Targets[i].Samples = append(row.Targets[i].Samples, s)
	}
	return nil
}

// measurement is one run of a workload against one broker.
type measurement struct {
	cfg      Config
	target   Target
	workload Workload
}

// run measures with messages of the given size in bytes, and leaves the queue empty.
func (m measurement) run(ctx context.Context, size int, queue string) (Sample, error) {
	w := m.workload
	body := randomPayload(size)
	sendTo, consumeFrom := w.queueNames(queue)
	if w.Producers == 0 {
		if err := fillQueue(ctx, m.target, consumeFrom, body, m.cfg.Backlog); err != nil {
			return Sample{}, err
		}
		return measureConsume(ctx, m.cfg, m.target, w, consumeFrom)
	}

	return m.measureFlow(ctx, sendTo, consumeFrom, body)
}

// measureFlow sends body to the queues in sendTo while the consumers of the workload, if any, receive from
// consumeFrom. It then empties consumeFrom.
func (m measurement) measureFlow(ctx context.Context, sendTo []string, consumeFrom string, body []byte) (Sample, error) {
	w := m.workload

	// With consumers, the sample measures the ACKs. Otherwise, it measures the sends.
	result := newRecorder()
	var left atomic.Int64 // messages sent but not yet consumed
	onSendReceipt := func(took time.Duration) {
		left.Add(1)
		if w.Consumers == 0 {
			result.recordLatency(took)
		}
	}
	onAckReceipt := func(took time.Duration) {
		left.Add(-1)
		result.recordLatency(took)
	}

	for range w.Consumers {
		acks := callbacks{onReceipt: onAckReceipt, onError: result.recordError}
		c, err := startConsumer(ctx, m.target, consumeFrom, m.cfg.Prefetch, acks)
		if err != nil {
			return Sample{}, err
		}
		defer c.Close()
	}
	sample, err := m.measurePublish(ctx, result, producerConfig{
		queues:    sendTo,
		body:      body,
		window:    w.Window,
		callbacks: callbacks{onReceipt: onSendReceipt, onError: result.recordError},
	})
	if err != nil {
		return sample, err
	}
	hasConsumers := w.Consumers > 0
	return sample, drainQueue(ctx, m.target, consumeFrom, &left, hasConsumers)
}

// measurePublish starts the producers and measures after the warm-up.
func (m measurement) measurePublish(ctx context.Context, result *recorder, producers producerConfig) (Sample, error) {
	sendCtx, stop := context.WithCancel(ctx)
	defer stop()
	var wg sync.WaitGroup
	for range m.workload.Producers {
		p, err := newProducer(ctx, m.target, producers)
		if err != nil {
			return Sample{}, err
		}
		wg.Go(func() {
			defer p.c.Close()
			p.run(sendCtx, noMessageLimit)
		})
	}
	defer wg.Wait()
	defer stop() // runs before wg.Wait, which would otherwise wait for running producers
	if !sleep.For(ctx, min(warmUpMax, m.cfg.For)) {
		return Sample{}, ctx.Err()
	}
	return sampleFor(ctx, m.cfg.For, m.target, result)
}

// sampleFor measures for the given duration. The sample is valid only if the error is nil.
func sampleFor(ctx context.Context, d time.Duration, t Target, result *recorder) (Sample, error) {
	cpuBefore, err := cpuTime(t.PIDs)
	if err != nil {
		return Sample{}, err
	}
	began := time.Now()
	result.running.Store(true)
	completed := sleep.For(ctx, d)
	result.running.Store(false)
	took := time.Since(began)
	cpuAfter, err := cpuTime(t.PIDs)
	if !completed {
		err = ctx.Err()
	}
	return result.toSample(took, cpuAfter-cpuBefore), errors.Join(err, result.firstError())
}

// toSample summarizes a measurement, given its duration and the broker's CPU time during it.
func (r *recorder) toSample(took, cpu time.Duration) Sample {
	r.mu.Lock()
	defer r.mu.Unlock()
	count := r.count.Load()
	s := Sample{
		Rate: float64(count) / took.Seconds(),
		P50:  time.Duration(r.latency.ValueAtQuantile(50)) * time.Microsecond,
		P99:  time.Duration(r.latency.ValueAtQuantile(99)) * time.Microsecond,
		P999: time.Duration(r.latency.ValueAtQuantile(99.9)) * time.Microsecond,
		Max:  time.Duration(r.latency.Max()) * time.Microsecond,
	}
	if count > 0 {
		s.PerMsg = cpu / time.Duration(count)
	}
	return s
}

// cpuTime returns the total user and system CPU time of the processes. It returns 0 on a system
// without /proc, such as macOS.
func cpuTime(pids []int) (time.Duration, error) {
	_, err := os.Stat("/proc/self/stat")
	if err != nil {
		return 0, nil
	}
	var sum time.Duration
	for _, pid := range pids {
		p, err := procfs.NewProc(pid)
		if err != nil {
			return 0, fmt.Errorf("read CPU time of process %d: %w", pid, err)
		}
		stat, err := p.Stat()
		if err != nil {
			return 0, fmt.Errorf("read CPU time of process %d: %w", pid, err)
		}
		sum += time.Duration(stat.CPUTime() * float64(time.Second))
	}
	return sum, nil
}
