package devserver

import "time"

// counts holds the processor's statistics since the server started.
type counts struct {
	received, sent   int64
	expired, dropped int64
	latency          latency
}

// latency accumulates the minimum, mean and maximum of a series of durations.
type latency struct {
	count           int64
	total, min, max time.Duration
}

func (l *latency) add(d time.Duration) {
	if l.count == 0 || d < l.min {
		l.min = d
	}
	l.count++
	l.total += d
	l.max = max(l.max, d)
}

func (l *latency) mean() time.Duration {
	if l.count == 0 {
		return 0
	}
	return l.total / time.Duration(l.count)
}
