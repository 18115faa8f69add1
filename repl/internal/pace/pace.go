// Package pace throttles a follower's catch-up, so that producers keep most of their throughput. It
// has no clock and starts no goroutines. The caller supplies the time and the commit position.
//
// The cost of a catch-up depends on the shared disks, CPUs and network, so it is measured
// continuously. A [Pacer] sends for a while, waits for the data in flight to arrive, and then
// rests. It compares the commit rates of the two phases and adjusts the share of time spent
// sending.
package pace

import (
	"time"

	"baton/store/record"
)

const (
	// targetShare is the fraction of their normal commit rate that producers should keep during a
	// catch-up. It includes a margin for measurement error.
	targetShare = 0.85

	sendFor   = 50 * time.Millisecond
	restMin   = 15 * time.Millisecond  // shortest pause in which a commit rate can be measured
	restMax   = 500 * time.Millisecond // longest pause, so that the catch-up makes progress
	drainMax  = 250 * time.Millisecond // longest wait for acks, in case the follower hangs
	drainPoll = 2 * time.Millisecond   // polling interval while data is in flight
	weight    = 0.3                    // weight of a new sample in the moving average
)

// Pacer throttles one catch-up. The zero value is ready to use and starts in the sending phase.
type Pacer struct {
	phase phase
	since time.Time       // start of the phase; draining counts as part of sending
	from  record.Position // commit position at the start of the phase

	resting, sending float64 // commit rate in each phase, in bytes per second
	rest             time.Duration
}

type phase uint8

const (
	phaseInitial phase = iota
	phaseSending
	phaseDraining
	phaseResting
)

// Next reports whether the next chunk may be sent now. If not, it returns the delay until the next
// call. inFlight is the number of bytes sent but not yet acknowledged.
func (p *Pacer) Next(now time.Time, commit record.Position, inFlight int) (send bool, wait time.Duration) {
	switch p.phase {
	case phaseInitial:
		p.enterPhase(phaseSending, now, commit)
	case phaseSending:
		if now.Sub(p.since) < sendFor {
			return true, 0
		}
		p.phase = phaseDraining
		return p.Next(now, commit, inFlight)
	case phaseDraining:
		if inFlight > 0 && now.Sub(p.since) < sendFor+drainMax {
			return false, drainPoll
		}
		took := now.Sub(p.since)
		p.sending = p.smoothedRate(p.sending, now, commit)
		p.rest = p.restAfter(took)
		p.enterPhase(phaseResting, now, commit)
		return false, p.rest
	case phaseResting:
		if left := p.rest - now.Sub(p.since); left > 0 {
			return false, left
		}
		if commit == p.from {
			p.resting, p.sending = 0, 0 // no producer is active
		} else {
			p.resting = p.smoothedRate(p.resting, now, commit)
		}
		p.enterPhase(phaseSending, now, commit)
	}
	return true, 0
}

func (p *Pacer) enterPhase(ph phase, now time.Time, commit record.Position) {
	p.phase, p.since, p.from = ph, now, commit
}

// smoothedRate returns the moving average updated with the commit rate of the current phase.
func (p *Pacer) smoothedRate(was float64, now time.Time, commit record.Position) float64 {
	took := now.Sub(p.since).Seconds()
	if took <= 0 || commit < p.from {
		return was
	}
	rate := float64(commit-p.from) / took
	if was == 0 {
		return rate
	}
	return was + weight*(rate-was)
}

// restAfter returns how long to pause after a sending phase of the given duration, so that the
// average commit rate is targetShare of the rate during pauses.
func (p *Pacer) restAfter(took time.Duration) time.Duration {
	if p.resting == 0 {
		return restMin
	}
	loss := 1 - p.sending/p.resting
	if loss <= 1-targetShare {
		return restMin
	}
	share := (1 - targetShare) / loss // fraction of the time that may be spent sending
	return min(max(time.Duration(float64(took)*(1-share)/share), restMin), restMax)
}
