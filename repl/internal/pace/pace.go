// Package pace divides a leader's capacity between producers and followers that are catching up. It
// has no clock and starts no goroutines. The caller supplies the time and the byte counts.
//
// The rule has three parts, in order of priority:
//
//  1. Producers keep 60% of the rate that they reach without the catch-up.
//  2. The follower receives three bytes for every two that producers append, so its lag shrinks.
//  3. Producers keep up to 85% of their rate. The follower gets the remaining capacity.
//
// A [Pacer] applies the rule in rounds. In a round, the leader copies 16 MiB to the follower at full
// speed, waits for the acknowledgement, and then pauses the copy. The pause measures the producers'
// baseline rate, and lasts until they have had their share of the round. If the follower's link or
// disk limits the copy, shorter pauses are not enough. The Pacer then also delays appends
// (admission control), but only while a [Trend] shows that the delay lets the follower catch up.
//
// The baseline is measured in each pause, because the load may start or change during the catch-up.
// Without producers, the sender does not pause.
//
// Admission control ends after 2 s if the follower is too slow to catch up. The follower is
// reported as stalled when its lag has not shrunk for 6 s. Admission control resumes as soon as the
// follower is fast enough. For a follower that is nearly fast enough, the leader tries admission
// control for 2 s every 30 s, because the producers themselves may be slowing the follower.
package pace

import (
	"math"
	"time"
)

const (
	// minShare is the fraction of their baseline rate that producers always keep. It exceeds the
	// documented guaranteedShare by a margin for measurement error.
	minShare        = 0.6
	guaranteedShare = 0.5
	maxShare        = 0.85 // fraction that producers keep if the follower catches up quickly anyway
	copyRatio       = 1.5  // bytes to copy for each byte appended

	roundBytes = 16 << 20
	minPause   = 20 * time.Millisecond  // shortest pause in which a rate can be measured
	halfLife   = 100 * time.Millisecond // pause time after which a measurement has half its weight

	// maxPause limits the pause after a long round, such as one in which the follower was stalled.
	// A copy that slow takes little capacity from producers.
	maxPause = 3 * time.Second

	// Producers that were delayed refill their windows in a burst, so a pause after a delay would
	// overestimate the baseline. A round with a delay therefore ends without a pause, unless producers
	// had less than guaranteedShare. When the baseline is older than maxBaselineAge, one round runs
	// without admission control and ends with a pause of at least halfLife.
	maxBaselineAge = 2 * time.Second

	// Admission control never delays a batch of up to exemptBytes, or a load of up to exemptRate
	// bytes per second. That exempts synchronous producers and light loads.
	exemptBytes = 8 << 10
	exemptRate  = 8 << 20
)

// Pacer paces all catch-ups of one leader. They share the rounds, so that the producers' share does
// not depend on the number of followers. The fastest follower ends each round. The zero value is
// ready to use. A Pacer is not safe for concurrent use.
type Pacer struct {
	round     int
	began     time.Time // start of the round; zero before the first chunk
	appended  float64   // bytes appended in the round
	acked     float64   // bytes that the fastest follower has acknowledged in the round
	delayed   bool      // admission control delayed a batch in the round
	remeasure bool      // the round runs without admission control, to measure the baseline

	measured    time.Time // end of the last pause
	paused      time.Time // start of the pause; zero while the round is copying
	beforePause float64   // value of appended at the start of the pause
	pauses      sample    // appends during earlier pauses, with exponential decay
}

type sample struct{ bytes, seconds float64 }

func (s sample) rate() float64 {
	if s.seconds <= 0 {
		return 0
	}
	return s.bytes / s.seconds
}

// Stream is the Pacer's state for one follower's connection. The zero value is ready to use.
type Stream struct {
	round int
	sent  int // bytes sent in the round
}

// Sent records that n bytes were sent to the follower.
func (s *Stream) Sent(n int) { s.sent += n }

// Action is the next step of a sender.
type Action uint8

const (
	Send  Action = iota // send a chunk if the flow control window allows it
	Drain               // call Next again after the next acknowledgement
	Pause               // call Next again after a few milliseconds
)

// Reset forgets all measurements. Call it when no follower is catching up.
func (p *Pacer) Reset() { *p = Pacer{round: p.round + 1} }

// Appended records that producers appended n bytes.
func (p *Pacer) Appended(n int) { p.appended += float64(n) }

// Next returns the next action for a stream with inFlight unacknowledged bytes. The argument busy
// reports whether a producer is waiting for a commit.
// Next also starts and ends the rounds and their pauses.
func (p *Pacer) Next(s *Stream, inFlight int, busy bool, now time.Time) Action {
	if p.began.IsZero() {
		p.startRound(now)
	}
	if p.isPaused() {
		if !p.tryEndPause(now) {
			return Pause
		}
		p.startRound(now)
	}

	if s.round != p.round {
		*s = Stream{round: p.round}
	}
	p.acked = max(p.acked, float64(s.sent-inFlight))
	switch {
	case s.sent < roundBytes:
		return Send
	case p.appended == 0 && !busy: // no producer is active
		p.Reset()
		return p.Next(s, inFlight, busy, now) // starts a new round without a pause
	case inFlight > 0:
		return Drain
	}

	// The round is acknowledged. After a delay, a pause would overestimate the baseline, so skip it if
	// producers have had their guaranteed share.
	guaranteedBytes := guaranteedShare * p.pauses.rate() * now.Sub(p.began).Seconds()
	if p.delayed && p.appended >= guaranteedBytes {
		p.startRound(now)
		return p.Next(s, inFlight, busy, now)
	}
	p.paused = now
	p.beforePause = p.appended
	return Pause
}

// startRound starts the next round and keeps the baseline.
func (p *Pacer) startRound(now time.Time) {
	*p = Pacer{
		round:     p.round + 1,
		began:     now,
		pauses:    p.pauses,
		measured:  p.measured,
		remeasure: p.delayed && now.Sub(p.measured) >= maxBaselineAge,
	}
}

// tryEndPause reports whether producers have had their share of the round, or the pause has reached
// maxPause. If so, it adds the pause to the baseline.
func (p *Pacer) tryEndPause(now time.Time) bool {
	pause := now.Sub(p.paused)
	if pause < minPause {
		return false
	}
	if p.remeasure && pause < halfLife {
		return false
	}

	// The baseline is the append rate during the pauses. Earlier pauses decay exponentially.
	decay := math.Exp2(-pause.Seconds() / halfLife.Seconds())
	baseline := sample{
		bytes:   decay*p.pauses.bytes + p.appended - p.beforePause,
		seconds: decay*p.pauses.seconds + pause.Seconds(),
	}
	share := maxShare
	followerNeedsMore := copyRatio*p.appended >= p.acked
	if followerNeedsMore {
		share = minShare
	}

	roundSeconds := now.Sub(p.began).Seconds()
	belowByteShare := p.appended < share*baseline.rate()*roundSeconds
	// The share of the time ends the pause if the load has dropped below the baseline.
	belowTimeShare := pause.Seconds() < share*roundSeconds
	if belowByteShare && belowTimeShare && pause < maxPause {
		return false
	}
	p.pauses = baseline
	p.measured = now
	return true
}

// Floor returns the rate, in bytes per second, below which admission control never limits
// producers.
func (p *Pacer) Floor() float64 { return max(minShare*p.pauses.rate(), exemptRate) }

// Admit reports whether a batch of the given size may be appended now, and records a refusal. The
// caller applies it only while [Trend.Throttle] is true for a follower, and retries after a few
// milliseconds.
func (p *Pacer) Admit(size int, now time.Time) bool {
	hasBaseline := p.pauses.seconds != 0
	measuring := !hasBaseline || p.remeasure || p.isPaused()
	if measuring || size <= exemptBytes {
		return true
	}
	followerHasShare := copyRatio*p.appended <= p.acked
	belowFloor := p.appended <= p.Floor()*now.Sub(p.began).Seconds()
	if followerHasShare || belowFloor {
		return true
	}
	p.delayed = true
	return false
}

func (p *Pacer) isPaused() bool { return !p.paused.IsZero() }
