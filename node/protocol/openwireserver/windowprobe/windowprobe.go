// Package windowprobe is the state machine that frees the window of a Java producer after a reconnect. The caller passes the
// time, runs the timer, and serializes the calls. All sizes are in bytes.
//
// A client does not reset a producer's window when it reconnects. It still counts the sends whose ProducerAck was lost, which
// can amount to the window and one more message. With a full window, the producer would never send again. The broker cannot
// know the lost amount, and a silent producer can be blocked or idle.
//
// The .NET and C++ clients never count fewer than 0 bytes, so one large ProducerAck resets their window. The Java client
// keeps any surplus, which enlarges its window for good. It also accepts a negative size. The broker therefore probes a
// silent Java producer: it grants some bytes, and revokes them a moment later. The size grows from one probe to the next, and
// starts again after the largest. An idle producer keeps its window, and a blocked producer answers the first probe that is large
// enough with a send.
//
// Only a lost message above the window needs a probe above the window. Such a producer probably sends another message of that
// size, and then gets a lasting grant for one of them.
//
// A send can also follow a probe by chance, so any other lasting grant needs two answers in a row. That grant is at
// most the size of the preceding probe, which was too small. A producer that sends rarely may have missed that probe, so
// the grants also start with one window, and grow in steps. The probes continue until the producer sends without them.
package windowprobe

import (
	"math"
	"math/rand/v2"
	"time"
)

const (
	// The time until a probe is revoked. A busy client needs a long probe, because it can read a short one together with
	// its revocation. But the grant stays if the connection breaks in that time, so a larger probe is shorter.
	probeLengthMax = 250 * time.Millisecond // for a probe of one window
	probeLengthMin = 5 * time.Millisecond

	// probeGrowth is the ratio of a probe to the preceding one.
	probeGrowth = 8

	// FirstDelay is the time until the first probe, and the first value of State.answerTime.
	FirstDelay = 100 * time.Millisecond

	// The silence before a probe, as a multiple of State.answerTime. The short one applies to the first series of
	// probes, and up to the size of the probe that the producer has answered.
	shortSilence = 4
	longSilence  = 10

	// grantGrowth limits a lasting grant above one window to this multiple of the earlier ones.
	grantGrowth = 3
)

// A Step is what the caller must do after an event.
type Step struct {
	Free  int64         // size of a ProducerAck to send, unless it is 0; a negative size occupies the window
	Delay time.Duration // if it is positive, the caller resets the timer that calls Tick
}

// State is the recovery of one producer.
type State struct {
	window  int64
	lostMax int64 // the most that a producer can have lost, unless a message exceeded --max-body

	unanswered int  // sends that await their ProducerAck
	uploading  bool // the connection is reading a large send

	probe    int64 // size of the latest probe; 0 if the producer has sent since
	granted  int64 // size of the probe that is not revoked yet, or 0
	answered int64 // size of the probe that the producer's previous burst of sends has answered, or 0
	lasting  int64 // sum of the lasting grants, without that for a message
	isFirst  bool  // the latest probe is the first, and no send has preceded it

	isFirstSeries  bool // the probes have not started again, and the producer has sent nothing
	grantedMessage bool // the producer has had its grant for one message

	// answerTime is how long a send counts as the answer to a probe. It doubles if a send comes later. That adapts it to
	// a slow network, and makes the probes rare for a producer that needs none.
	answerTime time.Duration
	since      time.Time // of the latest probe or the latest change of answerTime
}

// New returns the state of a restored producer that has lost at most lostMax. The caller must call Tick after FirstDelay.
func New(window, lostMax int64) State {
	return State{window: window, lostMax: lostMax, answerTime: FirstDelay, isFirstSeries: true}
}

// A Stage is what the connection has read of a send.
type Stage uint8

// The stages.
const (
	Begun    Stage = iota // the start of a large frame
	Awaiting              // the whole send, for which Answer follows
	Complete              // the whole send, for which Answer does not follow
)

// Send records a send that takes size bytes of the window.
func (s *State) Send(stage Stage, size int64, now time.Time) (step Step) {
	if s.isSilent() {
		step.Free = s.endSilence(size, now)
	}
	s.uploading = stage == Begun
	if stage == Awaiting {
		s.unanswered++
	}
	step.Delay = s.silence()
	return step
}

// Answer records the ProducerAck of a send.
func (s *State) Answer() Step {
	if s.unanswered == 0 { // the send can precede the recovery
		return Step{}
	}
	s.unanswered--
	return Step{Delay: s.silence()}
}

// Tick begins or revokes a probe.
func (s *State) Tick(now time.Time) Step {
	switch {
	case !s.isSilent():
		return Step{}
	case s.granted > 0:
		return Step{Free: s.revokeProbe(0), Delay: s.silence()}
	}
	s.probe = s.nextProbe()
	s.granted = s.probe
	s.isFirst = s.since.IsZero()
	s.since = now
	s.isFirstSeries = s.isFirstSeries && s.probe < s.lostMax
	return Step{Free: s.probe, Delay: max(probeLengthMax/time.Duration(max(s.probe/s.window, 1)), probeLengthMin)}
}

// isSilent reports whether the broker owes the producer nothing. Only then does the producer get probes, so a withheld
// ProducerAck causes no grant.
func (s *State) isSilent() bool { return s.unanswered == 0 && !s.uploading }

// silence returns the time until the next probe, or 0 if none follows. It varies, so that a periodic producer does not answer
// each probe by chance.
func (s *State) silence() time.Duration {
	if !s.isSilent() {
		return 0
	}
	silence := longSilence * s.answerTime
	if s.isFirstSeries || s.nextProbe() <= s.answered {
		silence = shortSilence * s.answerTime
	}
	return silence - rand.N(s.answerTime)
}

func (s *State) nextProbe() int64 {
	switch {
	case s.probe == 0 || s.probe == math.MaxInt32:
		return s.window
	case s.probe == s.lostMax:
		return math.MaxInt32
	}
	return min(probeGrowth*s.probe, s.lostMax)
}

// endSilence handles a silent producer's send of size bytes, and returns Step.Free.
func (s *State) endSilence(size int64, now time.Time) int64 {
	probe := s.probe
	s.probe = 0
	s.isFirstSeries = false
	if probe > s.window && size > s.window && !s.grantedMessage {
		s.grantedMessage = true
		return s.revokeProbe(size)
	}
	switch {
	case now.Sub(s.since) > s.answerTime:
		s.answerTime *= 2
		s.since = now
		probe = 0
	case probe == 0: // the send continues a burst
		return 0
	}
	confirmed := min(probe, s.answered)
	if s.isFirst { // most busy producers have lost one window, and continue at once
		confirmed = probe
	}
	s.answered = probe
	if confirmed == 0 {
		return s.revokeProbe(0)
	}
	grant := max(min(confirmed/probeGrowth, grantGrowth*s.lasting), s.window)
	s.lasting += grant
	return s.revokeProbe(grant)
}

// revokeProbe replaces the current probe, if there is one, with a lasting grant of n bytes. It returns Step.Free.
func (s *State) revokeProbe(n int64) int64 {
	free := n - s.granted
	s.granted = 0
	return free
}
