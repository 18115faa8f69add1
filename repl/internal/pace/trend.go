package pace

import (
	"time"

	"baton/store/record"
)

const (
	// A Trend decides about admission control once per interval. Its estimates cover the last
	// `history` intervals.
	interval = 2 * time.Second
	history  = 3

	// A follower that copies faster than sufficientRate times the producers' floor catches up under
	// admission control. A slower follower may be competing with the producers for a disk or a CPU.
	// If it reaches trialRate times the floor, admission control is tried once in retryAfter.
	sufficientRate = 1.2
	trialRate      = 0.4
	retryAfter     = 15 * interval
)

// Trend measures whether a follower's lag shrinks, and decides whether admission control helps. The
// zero value is ready to use.
type Trend struct {
	points   []point // one per interval, oldest first
	latest   point
	throttle bool
	// throttled is the number of consecutive intervals that were spent under admission control.
	throttled int
	retryAt   time.Time // earliest time for the next trial of admission control
}

type point struct {
	at        time.Time
	done, end record.Position
}

// ratesSince returns the follower's copy rate and the log's growth rate in bytes per second.
func (p point) ratesSince(old point) (copyRate, growthRate float64) {
	seconds := p.at.Sub(old.at).Seconds()
	copyRate = sample{bytes: float64(p.done) - float64(old.done), seconds: seconds}.rate()
	growthRate = sample{bytes: float64(p.end) - float64(old.end), seconds: seconds}.rate()
	return copyRate, growthRate
}

// Observe records that the follower has the log up to done, and that the leader's log ends at end. The
// argument floor is the result of [Pacer.Floor]. Once per interval, Observe turns admission control on
// or off.
func (t *Trend) Observe(done, end record.Position, floor float64, now time.Time) {
	t.latest = point{at: now, done: done, end: end}
	if len(t.points) == 0 {
		t.points = append(t.points, t.latest)
	}
	last := t.points[len(t.points)-1]
	if now.Sub(last.at) < interval {
		return
	}

	// Keep at most history+1 points, which delimit history intervals.
	oldest := max(0, len(t.points)-history)
	t.points = append(t.points[oldest:], t.latest)
	if t.throttle {
		t.throttled++
	} else {
		t.throttled = 0
	}

	t.updateThrottle(last, floor, now)
}

// updateThrottle turns admission control on or off, given the rates since the point last. It is on while the
// follower copies fast enough relative to floor. At a lower rate it is tried, and a trial that does not help
// is repeated only after retryAfter.
func (t *Trend) updateThrottle(last point, floor float64, now time.Time) {
	copyRate, growthRate := t.latest.ratesSince(last)
	fastEnough := copyRate >= sufficientRate*floor
	worthTrying := copyRate >= trialRate*floor
	switch {
	case fastEnough:
		t.throttle = true
	case !t.throttle: // start a trial if one is due
		t.throttle = worthTrying && !now.Before(t.retryAt)
	case copyRate <= growthRate || !worthTrying: // admission control does not help
		t.throttle = false
		t.retryAt = now.Add(retryAfter)
	}
}

// Throttle reports whether the leader should apply admission control for this follower.
func (t *Trend) Throttle() bool { return t.throttle }

// Estimate describes the recent progress of a catch-up.
type Estimate struct {
	Rate   float64       // bytes copied per second
	Growth float64       // bytes appended to the leader's log per second
	ETA    time.Duration // time until the lag is zero; 0 if the lag is not shrinking
	// Stalled means that the lag has not shrunk for six seconds, and that admission control is either
	// off or was on for all of that time.
	Stalled bool
}

// Estimate returns the estimate as of the last call of Observe.
func (t *Trend) Estimate() (e Estimate) {
	if len(t.points) == 0 {
		return e
	}
	e.Rate, e.Growth = t.latest.ratesSince(t.points[0])
	if e.Rate <= e.Growth {
		hasFullHistory := len(t.points) > history
		throttleMayStillHelp := t.throttle && t.throttled < history
		e.Stalled = hasFullHistory && !throttleMayStillHelp
		return e
	}

	const longest = 1000 * time.Hour // keeps the result within the range of a Duration
	lag := max(float64(t.latest.end)-float64(t.latest.done), 0)
	seconds := min(lag/(e.Rate-e.Growth), longest.Seconds())
	e.ETA = time.Duration(seconds * float64(time.Second))
	return e
}
