package suspicion

import "time"

const (
	// margin is the ratio of the timeout to the longest recent frame delay.
	margin = 4
	// decayTime is the time in which the timeout falls from Max to Min if no frame is late.
	decayTime = time.Minute
)

// AdaptiveTimeout is the time for which a leader may be silent before it is suspected. It is short
// while frames arrive on time, and it grows after late frames. It is an accrual failure detector
// (Hayashibara et al., 2004) that uses the worst recent delay instead of a distribution, because
// stalls are rare and come in bursts. It is not safe for concurrent use.
type AdaptiveTimeout struct {
	Min, Max  time.Duration // bounds of the timeout; 0 < Min <= Max
	Heartbeat time.Duration // expected interval between frames

	extra time.Duration // extension of Min at the time of the last late frame; at most Max-Min
	at    time.Time
}

// Limit returns the current timeout, which is between Min and Max.
// The extension after a late frame shrinks linearly, by Max-Min in each decayTime.
func (t *AdaptiveTimeout) Limit(now time.Time) time.Duration {
	decayed := now.Sub(t.at).Seconds() / decayTime.Seconds()
	decayed = min(max(decayed, 0), 1)
	reduction := time.Duration(float64(t.Max-t.Min) * decayed)
	return t.Min + max(t.extra-reduction, 0)
}

// Observe records how long the follower waited for a frame. A late frame can extend the timeout.
func (t *AdaptiveTimeout) Observe(silence time.Duration, now time.Time) {
	delay := silence - t.Heartbeat
	extra := min(margin*delay, t.Max-t.Min)
	if extra > 0 && t.Min+extra > t.Limit(now) {
		t.extra = extra
		t.at = now
	}
}
