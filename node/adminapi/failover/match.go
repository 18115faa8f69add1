package failover

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
)

// ReturnWindow is how long after the new leader's promotion a client can still count as returned.
const ReturnWindow = 10 * time.Minute

// A client is one connection, or several successive connections of the same application.
type client struct {
	adminapi.Connection
	stableID string // identity that survives a reconnect; "" if the client has none
	origin   string // protocol, login, name and host
	settings string // heartbeat and transport settings
	identity string // equal for clients that cannot be told apart
}

// generatedPrefix starts the client IDs that ActiveMQ's clients generate for each new connection.
const generatedPrefix = "ID:"

// newClient returns a client with the keys by which its later connections are recognized.
func newClient(c adminapi.Connection) *client {
	activity := c.Activity
	c.Consumers = nil // not needed for matching
	result := &client{Connection: c}
	result.origin = fmt.Sprintf("%t%q%q%s", c.IsOpenWire(), c.Login, c.Name, hostOf(c.Remote))
	result.settings = fmt.Sprint(c.Protocol, activity.BrokerHeartbeatMS, activity.ClientHeartbeats, activity.FailoverTransport)
	// The failover transport keeps the generated client ID, which is as unique as the connection ID.
	// Without that transport, the application gets new IDs when it connects again.
	keepsClientID := c.ClientID != "" && (!result.hasGeneratedID() || activity.FailoverTransport)
	switch {
	case keepsClientID:
		result.stableID = fmt.Sprintf("client %q%q", c.Login, c.ClientID)
	case activity.FailoverTransport && activity.ConnectionID != "":
		result.stableID = "connection " + activity.ConnectionID
	}
	fingerprint := fmt.Sprintf("%s %s %q%q", result.origin, result.settings, activity.SendsTo, activity.ReceivesFrom)
	result.identity = cmp.Or(result.stableID, fingerprint)
	return result
}

// hasGeneratedID reports whether ActiveMQ's client library has chosen the client ID.
func (c *client) hasGeneratedID() bool {
	return c.IsOpenWire() && strings.HasPrefix(c.ClientID, generatedPrefix)
}

func (c *client) isOpen() bool { return c.Closed.IsZero() }

// hostOf returns the host of a host:port address. It returns any other address unchanged.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// mergeReconnects combines the successive connections of each application, and returns the result
// in order of connection time. An anonymous connection continues an identical one that closed
// before it opened. Without this step, one application that connects twice would count as two.
func mergeReconnects(conns []*client) (merged []*client) {
	slices.SortFunc(conns, func(a, b *client) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.ID, b.ID)) })
	replaceable := map[string][]int{} // indexes into merged, by identity
	for _, c := range conns {
		key := c.identity
		indexes := replaceable[key]
		candidates := indexes[:min(len(indexes), candidatesMax)]
		canContinue := func(i int) bool { return c.stableID != "" || !merged[i].Closed.After(c.Since) }
		found := slices.IndexFunc(candidates, canContinue)

		var index int // index of c in merged
		if found >= 0 {
			index = indexes[found]
			indexes = slices.Delete(indexes, found, found+1)
			merged[index] = merged[index].continuedBy(c)
		} else {
			index = len(merged)
			merged = append(merged, c)
		}
		mayBeContinued := c.stableID != "" || !c.isOpen()
		if mayBeContinued {
			indexes = append(indexes, index)
		}
		replaceable[key] = indexes
	}
	return merged
}

// continuedBy returns a client that combines c with its next connection.
func (c client) continuedBy(next *client) *client {
	c.Closed = next.Closed
	c.Sent += next.Sent
	c.Activity.WithoutDedupID += next.Activity.WithoutDedupID
	c.Activity.Duplicates += next.Activity.Duplicates
	c.Activity.PossiblyRedelivered += next.Activity.PossiblyRedelivered
	return &c
}

// A match pairs a client of the old leader with its connection to a later leader.
type match struct {
	before, after *client // after is nil if the client has not returned
	epoch         uint64  // epoch of the leader that after connected to
}

// connectedAt returns an unmatched entry for each client that the fault affected. It omits clients
// that disconnected before the fault, and those that both connected and disconnected after it.
func connectedAt(t *term, fault time.Time) (matches []match) {
	closedBeforeFault := func(c *client) bool { return !c.isOpen() && c.Closed.Before(fault) }
	conns := slices.DeleteFunc(t.clients(), closedBeforeFault)
	for _, c := range mergeReconnects(conns) {
		openedAndClosedAfterFault := !c.isOpen() && c.Since.After(fault)
		if !openedAndClosedAfterFault {
			matches = append(matches, match{before: c})
		}
	}
	return matches
}

// matchClients returns the matches of each failover. The runs and terms are in ascending order of
// epoch, and each run's old epoch must have a term.
//
// Each connection matches at most one client. The newest failover is matched first. Otherwise, a
// client that survives two failovers could be mistaken for an identical client that never returned
// after the first failover.
func matchClients(runs []trackedRun, terms []*term) [][]match {
	matches := make([][]match, len(runs))
	for _, t := range terms {
		var arrivals []*client
		followsFailover := runs[0].EpochBefore < t.epoch
		if followsFailover {
			arrivals = mergeReconnects(t.clients())
		}
		for i, r := range slices.Backward(runs) {
			switch {
			case r.EpochBefore == t.epoch: // the failover ended this term
				matches[i] = connectedAt(t, r.began)
			case r.EpochBefore < t.epoch: // an earlier term has filled matches[i], and its clients may return in this one
				matchArrivals(matches[i], arrivals, t.epoch, r.returnDeadline())
			}
		}
	}
	return matches
}

// returnDeadline returns the end of a served failover's ReturnWindow.
func (r Run) returnDeadline() time.Time { return r.Fault.Add(r.Duration() + ReturnWindow) }

// candidatesMax limits the comparisons for one client, so that matching takes linear time.
const candidatesMax = 64

// matchArrivals assigns arrivals to the unmatched clients, and replaces the assigned arrivals with
// nil. It first pairs equal identities. It then pairs anonymous clients with similar destinations,
// because a client may not have used all of its destinations again.
func matchArrivals(matches []match, arrivals []*client, epoch uint64, deadline time.Time) {
	byIdentity := func(c *client) string { return c.identity }
	byOrigin := func(c *client) string { return cmp.Or(c.stableID, c.origin) }
	passes := []struct {
		key     func(*client) string
		accepts func(before, after *client) bool
	}{
		{key: byIdentity, accepts: func(_, _ *client) bool { return true }},
		{key: byOrigin, accepts: func(a, b *client) bool { return isSimilar(a, b) && sharesDestination(a, b) }},
		{key: byOrigin, accepts: isSimilar},
	}
	for _, pass := range passes {
		unassigned := indexArrivals(arrivals, deadline, pass.key)
		for i := range matches {
			m := &matches[i]
			if m.after != nil {
				continue
			}
			key := pass.key(m.before)
			list := unassigned[key]
			candidates := list[:min(len(list), candidatesMax)]
			found := slices.IndexFunc(candidates, func(j int) bool { return pass.accepts(m.before, arrivals[j]) })
			if found < 0 {
				continue
			}
			arrivalIndex := list[found]
			m.after = arrivals[arrivalIndex]
			m.epoch = epoch
			arrivals[arrivalIndex] = nil
			unassigned[key] = deleteNearFront(list, found)
		}
	}
}

// deleteNearFront removes list[i] in place and returns the shorter list. Unlike [slices.Delete], it moves
// the elements before i, so it is fast for a small i.
func deleteNearFront(list []int, i int) []int {
	copy(list[1:], list[:i])
	return list[1:]
}

// indexArrivals returns the indexes of the unassigned clients that arrived before the deadline, by key.
func indexArrivals(arrivals []*client, deadline time.Time, keyOf func(*client) string) map[string][]int {
	unassigned := map[string][]int{}
	for i, c := range arrivals {
		if c != nil && c.Since.Before(deadline) {
			key := keyOf(c)
			unassigned[key] = append(unassigned[key], i)
		}
	}
	return unassigned
}

// isSimilar reports whether two anonymous clients of the same origin can be the same application. A
// consumer subscribes as soon as it connects, but a producer may be idle for any length of time.
func isSimilar(before, after *client) bool {
	if before.settings != after.settings {
		return false
	}
	earlier, later := before.Activity, after.Activity
	compatibleSends := len(earlier.SendsTo) == 0 || len(later.SendsTo) == 0 || overlaps(earlier.SendsTo, later.SendsTo)
	isConsumer := len(earlier.ReceivesFrom) > 0 || len(later.ReceivesFrom) > 0
	if isConsumer {
		return compatibleSends && overlaps(earlier.ReceivesFrom, later.ReceivesFrom)
	}
	if len(later.SendsTo) == 0 { // an idle connection can be the producer only while it is open
		return after.isOpen()
	}
	return compatibleSends
}

func sharesDestination(a, b *client) bool {
	return overlaps(a.Activity.SendsTo, b.Activity.SendsTo) || overlaps(a.Activity.ReceivesFrom, b.Activity.ReceivesFrom)
}

// overlaps reports whether two lists of destinations may have a common element. It returns true if
// both lists have the maximum length, because they may be truncated.
func overlaps(a, b []string) bool {
	if min(len(a), len(b)) >= adminapi.DestinationsMax {
		return true
	}
	return slices.ContainsFunc(a, func(d string) bool { return slices.Contains(b, d) })
}

// clientsMax is the maximum length of Impact.Clients.
const clientsMax = 200

// summarizeMatches builds the impact of a failover. Clients whose names start with a non-empty
// loadPrefix belong to the load generator. It sorts matches in place.
func summarizeMatches(r Run, matches []match, loadPrefix string) *Impact {
	out := &Impact{Connected: len(matches), Clients: []ClientImpact{}}
	isLoad := func(m match) bool { return loadPrefix != "" && strings.HasPrefix(m.before.Name, loadPrefix) }
	reconnect := func(m match) time.Duration { return max(0, m.after.Since.Sub(r.Fault)) }

	// Count the clients that returned, and the clients with the same identity.
	identical := map[string]int{}
	for _, m := range matches {
		identical[m.before.identity]++
		if m.after != nil {
			out.Returned++
			out.SlowestMS = max(out.SlowestMS, textfmt.Millis(reconnect(m)))
		}
	}

	// Application clients come first. Within each group, missing clients precede the slowest ones.
	slices.SortStableFunc(matches, func(a, b match) int {
		if order := compareBools(isLoad(a), isLoad(b)); order != 0 {
			return order
		}
		if a.after == nil || b.after == nil {
			return compareBools(a.after != nil, b.after != nil)
		}
		return cmp.Compare(reconnect(b), reconnect(a))
	})

	// Describe the first clientsMax clients.
	for _, m := range matches[:min(len(matches), clientsMax)] {
		c := describeClient(m.before)
		c.Load = isLoad(m)
		if n := identical[m.before.identity]; n > 1 {
			c.Identical = n
		}
		if m.after != nil {
			m.describeReturn(&c, reconnect(m))
		}
		out.Clients = append(out.Clients, c)
	}
	return out
}

// describeReturn records in c how a client returned after the failover. m.after must not be nil.
func (m *match) describeReturn(c *ClientImpact, reconnect time.Duration) {
	c.Returned = true
	c.ReconnectMS = new(textfmt.Millis(reconnect))
	c.Epoch = m.epoch
	c.Resent = m.countResent()
	c.Redelivered = m.countRedelivered()
}

// compareBools orders false before true.
func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// describeClient returns the impact on a client that has not returned.
func describeClient(c *client) ClientImpact {
	protocol, _, _ := strings.Cut(c.Protocol, " ")
	out := ClientImpact{
		Name:         c.DisplayName(),
		Protocol:     protocol,
		Remote:       c.Remote,
		SendsTo:      c.Activity.SendsTo,
		ReceivesFrom: c.Activity.ReceivesFrom,
		Risks:        c.RiskCodes(),
		Uncertain:    c.stableID == "",
		Resent:       Count{Accuracy: NotApplicable},
		Redelivered:  Count{Accuracy: NotApplicable},
	}
	if c.hasGeneratedID() {
		out.Name = c.Login // a generated ID does not name the application
	}
	return out
}

// countResent returns a lower bound for the messages that the client sent again. The broker recognizes
// a resend only by its deduplication ID.
func (m match) countResent() Count {
	before, after := m.before.Activity, m.after.Activity
	sent := m.before.Sent + m.after.Sent
	sentWithoutID := before.WithoutDedupID + after.WithoutDedupID
	switch {
	case sent == 0:
		return Count{Accuracy: NotApplicable}
	case after.Duplicates == 0 && sentWithoutID > 0:
		return Count{Accuracy: Unknown}
	}
	return Count{AtLeast, &after.Duplicates}
}

// countRedelivered returns an upper bound for the messages that the client received again.
func (m match) countRedelivered() Count {
	n := m.after.Activity.PossiblyRedelivered
	isConsumer := len(m.before.Activity.ReceivesFrom) > 0 || len(m.after.Activity.ReceivesFrom) > 0
	switch {
	case !isConsumer:
		return Count{Accuracy: NotApplicable}
	case n == 0:
		return Count{Exact, &n}
	default:
		return Count{AtMost, &n}
	}
}
