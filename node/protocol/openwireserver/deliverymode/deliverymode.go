// Package deliverymode is the state machine that selects how an OpenWire consumer receives inherited
// messages, which an earlier leader may have delivered. It has no clock, timer or lock; the caller
// passes the time, runs the timer, and serializes the calls.
//
// [State.Handle] performs all transitions:
//
//	Mode      Event                   Condition            Effect
//	Original  Reconnected             within the period    Probing
//	          ReconnectedTransacted   within the period    Aliasing
//	Probing   CreditGranted           no deadline yet      deadline = now + 10 s
//	          SentInherited                                deadline = now + 500 ms
//	          SentNew                                      deadline = now
//	          Suppressed                                   period ends at now + 10 s
//	          Acknowledged            after the period     Aliasing
//	          Retained                                     Aliasing
//	          TimerFired              deadline reached     Aliasing
//
// Every other combination has no effect, so Aliasing is final. The period limits how long a
// responsive consumer probes, and starts when the client connects. The deadline limits how long
// the server waits for a consumer that does not respond.
package deliverymode

import "time"

// Mode selects the message IDs and the prefetch of a consumer.
type Mode uint8

const (
	// Original mode uses original message IDs and the full prefetch.
	Original Mode = iota
	// Probing mode uses original message IDs and a prefetch of one. The client acknowledges each
	// message, or suppresses it as a duplicate, before the next one is sent. The caller uses
	// substitute IDs while it presumes that the consumer is transacted.
	Probing
	// Aliasing mode uses substitute message IDs and the full prefetch, so the client suppresses
	// nothing. It follows probing mode, which avoids setting JMSRedelivered unnecessarily.
	Aliasing
)

const (
	// probeTimeout is how long a consumer in probing mode may take to acknowledge a message before
	// it switches to aliasing mode.
	probeTimeout = 500 * time.Millisecond
	// probePeriod is how long probing mode lasts after a reconnect or a suppressed duplicate.
	probePeriod = 10 * time.Second
)

// Event is an input of the state machine.
type Event uint8

// The events.
const (
	Reconnected           Event = iota // a client that has reconnected created the consumer
	ReconnectedTransacted              // the same, and the client may hide duplicates in a transaction
	CreditGranted                      // the consumer has a prefetch above 0
	SentInherited                      // an inherited message was sent
	SentNew                            // another message was sent, so all inherited messages are sent
	Suppressed                         // the client suppressed a delivery as a duplicate
	Acknowledged                       // the client acknowledged the latest delivery
	Retained                           // the client received the latest delivery, and settles it later
	TimerFired                         // the timer of a consumer with a prefetch above 0 has fired
)

// State is the delivery mode of one consumer. The zero State stays in Original mode.
type State struct {
	mode      Mode
	periodEnd time.Time
	deadline  time.Time // zero until the timer is first set
}

// New returns the state of a consumer whose client connected at the given time.
func New(connected time.Time) State { return State{periodEnd: connected.Add(probePeriod)} }

// Mode returns the current mode.
func (s *State) Mode() Mode { return s.mode }

// Handle applies an event. If setTimer is true, the caller must replace its timer with one that
// sends TimerFired after the given delay. A late event from a replaced timer is harmless.
func (s *State) Handle(e Event, now time.Time) (delay time.Duration, setTimer bool) {
	inPeriod := !now.After(s.periodEnd)
	switch s.mode {
	case Original:
		switch {
		case e == Reconnected && inPeriod:
			s.mode = Probing
		case e == ReconnectedTransacted && inPeriod:
			s.mode = Aliasing
		}
	case Probing:
		switch {
		case e == CreditGranted && s.deadline.IsZero(): // an idle consumer must also leave probing mode
			s.deadline = now.Add(probePeriod)
			return probePeriod, true
		case e == SentInherited:
			s.deadline = now.Add(probeTimeout)
			return probeTimeout, true
		case e == SentNew: // all inherited messages are sent
			s.deadline = now
			return 0, true
		case e == Suppressed:
			s.periodEnd = now.Add(probePeriod)
		case e == Acknowledged && !inPeriod:
			s.mode = Aliasing
		case e == Retained:
			s.mode = Aliasing
		case e == TimerFired && !now.Before(s.deadline):
			s.mode = Aliasing
		}
	}
	return 0, false
}
