package auth

import (
	"fmt"
	"slices"
	"strings"

	"baton/node/broker/destination"
)

// Denial is the error of what a user may not do. Its text is for the client.
type Denial struct {
	User        string
	Verb        string // "send to" or "receive from"
	Destination destination.Destination
	// Closest is the rule that nearly allows it, for operators; "" if none does.
	Closest string
}

func (d *Denial) Error() string {
	return fmt.Sprintf("%s may not %s %s", d.User, d.Verb, d.Destination)
}

const (
	verbSend    = "send to"
	verbReceive = "receive from"
)

// MaySend returns a *Denial if the user may not send to a destination. Temporary
// ones are open to whoever knows their names: those are in reply-to headers, and JMS
// clients are told all of them, as by ActiveMQ.
func (u *User) MaySend(to destination.Destination) error { return u.may(verbSend, to) }

// MayReceive returns a *Denial if the user may not receive from a destination, or
// not from all that a pattern can stand for. Whose a temporary one is the broker
// knows.
func (u *User) MayReceive(from destination.Destination) error { return u.may(verbReceive, from) }

func (u *User) may(verb string, d destination.Destination) error {
	if d.Temporary() || covered(u.rules(verb), d) {
		return nil
	}
	return &Denial{u.Name, verb, d, u.closest(verb, d)}
}

func (u *User) rules(verb string) []destination.Destination {
	if verb == verbSend {
		return u.Send
	}
	return u.Receive
}

func covered(rules []destination.Destination, d destination.Destination) bool {
	return slices.ContainsFunc(rules, func(r destination.Destination) bool {
		return r.Kind == d.Kind && destination.Matches(r.Name, d.Name)
	})
}

// closest finds the rule that an operator probably meant: one for the same name with
// the other verb, or for a topic in place of a queue, or else the one that has the
// most levels in common.
func (u *User) closest(verb string, d destination.Destination) string {
	best, found := 0, ""
	for _, v := range []string{verb, verbSend, verbReceive} {
		for _, r := range u.rules(v) {
			score := 2 * common(r.Name, d.Name)
			if destination.Matches(r.Name, d.Name) {
				score += 1000
			}
			if v == verb {
				score++
			}
			if score > best && score > 1 {
				best, found = score, "may "+v+" "+r.String()
			}
		}
	}
	return found
}

// common is how many levels two names begin with in common.
func common(a, b string) (n int) {
	x, y := strings.Split(a, "."), strings.Split(b, ".")
	for n < min(len(x), len(y)) && x[n] == y[n] {
		n++
	}
	return n
}

// Keeps says whether a user may still do all that an earlier version of the same
// user could, with the same passcode.
func (u *User) Keeps(earlier *User) bool {
	lost := func(now, before []destination.Destination) bool {
		return slices.ContainsFunc(before, func(d destination.Destination) bool { return !covered(now, d) })
	}
	return u.passcode == earlier.passcode && u.Role >= earlier.Role && !lost(u.Send, earlier.Send) && !lost(u.Receive, earlier.Receive)
}
