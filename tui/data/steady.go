package data

import (
	"cmp"
	"math"
	"time"
)

// holdTime is the longest time for which a [Steady] shows a value that is no longer measured.
const holdTime = 5 * time.Second

// rateTolerance is the relative change of a rate that a [Steady] shows at once.
const rateTolerance = 0.15

// Steady removes the jitter from a repeated measurement, so that a healthy cluster looks still. It shows
// a large change at once, and a small change after it has lasted for five seconds. The result is
// therefore always a recent measurement. The zero value is ready to use.
type Steady struct {
	shown      float64
	measuredAt time.Time // last time at which the measurement was equal to shown
}

// observe adds a measurement and returns the value to show. A change beyond tolerance is shown at once.
// A smaller change is shown only if the value on display has not been measured for holdTime.
func (s *Steady) observe(now time.Time, value, tolerance float64) float64 {
	largeChange := math.Abs(value-s.shown) > tolerance
	heldLongEnough := now.Sub(s.measuredAt) >= holdTime
	if value == s.shown || largeChange || heldLongEnough {
		s.shown = value
		s.measuredAt = now
	}
	return s.shown
}

// Rate adds a rate per second, and returns the rate to show, rounded to two significant digits. A
// negative rate means unknown and is returned unchanged.
func (s *Steady) Rate(now time.Time, rate float64) float64 {
	if rate <= 0 || s.shown <= 0 {
		return s.observe(now, roundRate(rate), 0)
	}
	return s.observe(now, roundRate(rate), max(1, rateTolerance*s.shown))
}

// roundRate rounds a positive rate to two significant digits. It returns other values unchanged.
func roundRate(rate float64) float64 {
	if rate <= 0 {
		return rate
	}
	exponent := int(math.Floor(math.Log10(rate))) - 1 // power of ten of the second significant digit
	if exponent < 0 {
		scale := math.Pow10(-exponent)
		return math.Round(rate*scale) / scale
	}
	unit := math.Pow10(exponent)
	return math.Round(rate/unit) * unit
}

// Latency adds a latency in milliseconds, and returns the latency to show, rounded up to a millisecond. The
// value 0 means unknown and is returned unchanged.
func (s *Steady) Latency(now time.Time, ms float64) float64 {
	const minTolerance = 5
	if ms == 0 || s.shown == 0 {
		return s.observe(now, math.Ceil(ms), 0)
	}
	return s.observe(now, math.Ceil(ms), max(minTolerance, s.shown/2))
}

// InTransit reports whether a number of waiting messages is only the normal result of traffic: messages
// leave at the given rate per second, and the oldest one has waited for less than a second.
func InTransit(rate float64, oldestMS int64) bool { return rate > 0 && oldestMS < 1000 }

// NormalBacklog returns the number of messages by which a backlog varies at the given rate per second.
// It is the traffic of 200 ms, and at least 10.
func NormalBacklog(rate float64) float64 { return max(10, rate/5) }

// Backlog adds a number of waiting messages, and returns the number to show. The result is exact unless the
// messages are [InTransit].
func (s *Steady) Backlog(now time.Time, count uint64, rate float64, oldestMS int64) uint64 {
	tolerance := 0.0
	if InTransit(rate, oldestMS) {
		tolerance = NormalBacklog(rate)
	}
	return uint64(s.observe(now, float64(count), tolerance))
}

// lowestPerSecond removes the peaks from a repeated measurement. The zero value is ready to use.
type lowestPerSecond struct {
	second   time.Time // start of the current second
	lowest   float64   // lowest value of the current second
	shown    float64
	outdated float64 // a measurement that counts as unknown
}

// observe adds a measurement, and returns the lowest value of the previous second that has measurements.
// During the first second, it returns the first measurement. The value 0 means unknown and is returned unchanged.
func (l *lowestPerSecond) observe(now time.Time, value float64) float64 {
	if value == 0 || value == l.outdated {
		return 0
	}
	second := now.Truncate(time.Second)
	if !second.Equal(l.second) {
		l.shown = cmp.Or(l.lowest, value)
		l.second = second
		l.lowest = value
	}
	l.lowest = min(l.lowest, value)
	return l.shown
}
