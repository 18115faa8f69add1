package load

import (
	"time"

	"baton/demo/ledger"
	"baton/node/pkg/sleep"
)

// The send rate is computed from the last ten samples, taken 100 ms apart.
const (
	sampleEvery = 100 * time.Millisecond
	samples     = 10
)

// Rates holds the throughput and latency of the producers.
type Rates struct {
	Sent    float64       // number of sends confirmed during the last second
	SendP50 time.Duration // median send latency since the load started
	SendP99 time.Duration
	GapMax  time.Duration // longest period without a confirmed send since the load started
}

// receiptStats holds the samples from which Rates is computed.
type receiptStats struct {
	at       [samples]time.Time // ring buffer, like receipts
	receipts [samples]uint64
	count    int       // number of samples taken so far
	last     time.Time // time of the latest receipt
	gapMax   time.Duration
}

// latencyMax is the highest send latency that can be recorded. Higher values are clamped to it.
const latencyMax = 2 * time.Minute

// recordReceipt records the latency of a confirmed send, and the gap since the previous receipt.
func (l *Load) recordReceipt(began, at time.Time) {
	l.recordGap(at)
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.latency.RecordValue(min(at.Sub(began), latencyMax).Microseconds())
	if at.After(l.stats.last) {
		l.stats.last = at
	}
}

// recordGap updates the longest gap with the period from the latest receipt to the given time.
func (l *Load) recordGap(at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.stats.last.IsZero() {
		l.stats.gapMax = max(l.stats.gapMax, at.Sub(l.stats.last))
	}
}

// runSample samples the number of receipts for [Load.Rates] until the load is closed.
func (l *Load) runSample() {
	for sleep.UntilTick(l.ctx, sampleEvery) {
		s := l.ledger.Summary()
		l.mu.Lock()
		i := l.stats.count % samples
		l.stats.at[i] = time.Now()
		l.stats.receipts[i] = s.Confirmed
		l.stats.count++
		l.mu.Unlock()
	}
}

// Rates returns the current throughput and latency of the producers.
func (l *Load) Rates() Rates {
	summary := l.ledger.Summary()
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	percentile := func(q float64) time.Duration {
		return time.Duration(l.latency.ValueAtQuantile(q)) * time.Microsecond
	}
	stats := &l.stats
	r := Rates{SendP50: percentile(50), SendP99: percentile(99), GapMax: stats.gapMax}
	if stats.count > 0 {
		oldest := 0
		if stats.count >= samples { // the ring buffer is full, so the next slot holds the oldest sample
			oldest = stats.count % samples
		}
		if seconds := now.Sub(stats.at[oldest]).Seconds(); seconds > 0 {
			r.Sent = float64(summary.Confirmed-stats.receipts[oldest]) / seconds
		}
	}
	return r
}

// Summary returns the current message counts of the ledger.
func (l *Load) Summary() ledger.Summary { return l.ledger.Summary() }

// Missing returns up to limit messages that were confirmed but not yet received.
func (l *Load) Missing(limit int) []ledger.Key { return l.ledger.Missing(limit) }

// Ledger returns the ledger of the load. It counts lost messages only if the caller reports the state of the queues.
func (l *Load) Ledger() *ledger.Ledger { return l.ledger }
