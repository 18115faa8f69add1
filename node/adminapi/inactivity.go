package adminapi

import (
	"time"

	"baton/node/pkg/textfmt"
)

// Inactivity is the time for which a client has been idle, or a subscription offline. The zero value is an unknown time.
type Inactivity struct {
	Known    bool
	Duration time.Duration
	AtLeast  bool // Duration is a lower bound
}

func newInactivity(ms *int64, atLeast bool) Inactivity {
	if ms == nil {
		return Inactivity{}
	}
	return Inactivity{Known: true, Duration: time.Duration(*ms) * time.Millisecond, AtLeast: atLeast}
}

// Idle returns the time for which the client has been idle.
func (c Connection) Idle() Inactivity { return newInactivity(c.IdleMS, c.IdleAtLeast) }

// Offline returns the time for which the subscription has had no consumer. It is unknown while there is one.
func (s Subscription) Offline() Inactivity { return newInactivity(s.OfflineMS, s.OfflineAtLeast) }

// OldestText returns the age of the subscription's oldest message, "-" if it has none, or "?" if the age is unknown.
func (s Subscription) OldestText() string {
	switch {
	case s.Depth == 0:
		return "-"
	case s.OldestMS == nil:
		return "?"
	}
	return textfmt.CoarseDuration(time.Duration(*s.OldestMS) * time.Millisecond)
}

// String returns a text such as "3h05m", "at least 3h05m" or "unknown".
func (i Inactivity) String() string { return i.format("at least ") }

// Short is like String, but writes ">3h05m" for a lower bound. It has at most 7 characters below 100 days.
func (i Inactivity) Short() string { return i.format(">") }

func (i Inactivity) format(lowerBound string) string {
	switch {
	case !i.Known:
		return "unknown"
	case i.AtLeast:
		return lowerBound + textfmt.CoarseDuration(i.Duration)
	}
	return textfmt.CoarseDuration(i.Duration)
}

// Min returns the inactivity of a group that is active whenever i or other is.
func (i Inactivity) Min(other Inactivity) Inactivity {
	switch {
	case !i.Known || !other.Known:
		return Inactivity{}
	case i.Duration < other.Duration:
		return i
	}
	return other
}
