package auth

import (
	"fmt"
	"slices"
	"strings"

	"baton/node/broker/destination"
)

// Denial is the error for an operation that a user has no permission for. Its text is safe to send
// to the client.
type Denial struct {
	User        string
	Verb        string // denied operation, such as "send to" or "receive from"
	Destination destination.Destination
	// Closest describes the user's most similar rule, to help operators find mistakes. It is "" if
	// no rule is similar.
	Closest string
}

func (d *Denial) Error() string {
	text := fmt.Sprintf("permission denied: user %s may not %s %s", d.User, d.Verb, d.Destination)
	if d.Verb == verbBypass {
		text += `; log in as a user that has the permission "bypass" for this destination in the users file, ` +
			`or send ordinary messages, as baton queue forward does`
	}
	return text
}

const (
	verbSend    = "send to"
	verbReceive = "receive from"
	verbDelete  = "delete"
	verbBypass  = "bypass the routes or the expiry policy of"
)

// MaySend returns a [*Denial] if the user may not send to a destination. Temporary destinations are
// always allowed, because the broker checks their ownership; see [User.MayReply].
func (u *User) MaySend(to destination.Destination) error { return u.checkPermission(verbSend, to) }

// MayReceive returns a [*Denial] unless the user may receive from the destination. For a pattern,
// the permission must cover every possible match. Temporary destinations are always allowed,
// because the broker checks their ownership.
func (u *User) MayReceive(from destination.Destination) error {
	return u.checkPermission(verbReceive, from)
}

// MayDelete returns a [*Denial] unless the user may delete a destination over a messaging connection.
// No role and no other permission implies this one.
func (u *User) MayDelete(d destination.Destination) error {
	return u.checkPermission(verbDelete, d)
}

// MayBypass returns a [*Denial] unless the user may store a message in a destination without
// applying its routes and its expiry policy. No role and no other permission implies this one.
func (u *User) MayBypass(to destination.Destination) error {
	return u.checkPermission(verbBypass, to)
}

// MayReply returns a [*Denial] unless the user may send to a temporary destination of another user.
// A request can reach any destination, because services forward it, the broker dead-letters it, and
// operators move it. Every user with a receive permission may therefore need to reply, and is allowed to.
func (u *User) MayReply(to destination.Destination) error {
	if len(u.Receive) > 0 {
		return nil
	}
	return &Denial{User: u.Name, Verb: verbSend, Destination: to}
}

// HasSendPermission reports whether the user may send to any destination that is not temporary.
func (u *User) HasSendPermission() bool { return len(u.Send) > 0 }

// HasFullAccess reports whether the user may send to and receive from every queue and topic.
func (u *User) HasFullAccess() bool {
	queues := destination.Destination{Kind: destination.Queue, Name: ">"}
	topics := destination.Destination{Kind: destination.Topic, Name: ">"}
	sendsToAll := isCovered(u.Send, queues) && isCovered(u.Send, topics)
	return sendsToAll && isCovered(u.Receive, queues) && isCovered(u.Receive, topics)
}

// Isolated reports whether the rules that protect users from each other apply. The result is the
// same for all users of a file. It is false if the anonymous user is the only user, or if that user
// accepts any login and has full access.
func (u *User) Isolated() bool { return u.isolated }

func (u *User) checkPermission(verb string, d destination.Destination) error {
	if d.Temporary() || isCovered(u.rulesFor(verb), d) {
		return nil
	}
	return &Denial{User: u.Name, Verb: verb, Destination: d, Closest: u.closestRule(verb, d)}
}

func (u *User) rulesFor(verb string) []destination.Destination {
	switch verb {
	case verbSend:
		return u.Send
	case verbDelete:
		return u.Delete
	case verbBypass:
		return u.Bypass
	}
	return u.Receive
}

func isCovered(rules []destination.Destination, d destination.Destination) bool {
	return slices.ContainsFunc(rules, func(r destination.Destination) bool {
		return r.Kind == d.Kind && destination.Matches(r.Name, d.Name)
	})
}

// closestRule describes the user's rule that is most similar to a denied operation. It prefers a
// rule that matches the name but has the wrong verb or destination kind. Otherwise it picks the
// rule with the longest common prefix.
func (u *User) closestRule(verb string, d destination.Destination) string {
	const (
		verbScore  = 1 // only breaks ties
		levelScore = 2
		matchScore = 1000
	)
	bestScore := 0
	closest := ""
	for _, ruleVerb := range []string{verb, verbSend, verbReceive} {
		for _, rule := range u.rulesFor(ruleVerb) {
			score := levelScore * commonLevels(rule.Name, d.Name)
			if destination.Matches(rule.Name, d.Name) {
				score += matchScore
			}
			if ruleVerb == verb {
				score += verbScore
			}
			nameIsSimilar := score > verbScore
			if nameIsSimilar && score > bestScore {
				bestScore = score
				closest = "may " + ruleVerb + " " + rule.String()
			}
		}
	}
	return closest
}

// commonLevels returns the number of leading dot-separated levels that two names share.
func commonLevels(a, b string) (n int) {
	levelsA := strings.Split(a, ".")
	levelsB := strings.Split(b, ".")
	for n < min(len(levelsA), len(levelsB)) && levelsA[n] == levelsB[n] {
		n++
	}
	return n
}

// RetainsAccessOf reports whether u has the same passcode as an earlier version of the user, and at
// least the same role and permissions.
func (u *User) RetainsAccessOf(earlier *User) bool {
	if u.passcode != earlier.passcode || u.Role < earlier.Role {
		return false
	}
	return coversAll(u.Send, earlier.Send) &&
		coversAll(u.Receive, earlier.Receive) &&
		coversAll(u.Delete, earlier.Delete) &&
		coversAll(u.Bypass, earlier.Bypass)
}

// coversAll reports whether the rules cover each of the destinations.
func coversAll(rules, destinations []destination.Destination) bool {
	for _, d := range destinations {
		if !isCovered(rules, d) {
			return false
		}
	}
	return true
}
