package failover

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"baton/node/broker/destination"
	"baton/node/pkg/textfmt"
)

// Impact describes what a failover did to the clients that were connected before it.
type Impact struct {
	Connected int `json:"connected"` // number of clients that were connected to the old leader
	Returned  int `json:"returned"`  // number of those clients that have connected to a later leader
	// SlowestMS is the longest time to reconnect among the clients that have returned.
	SlowestMS float64 `json:"slowest_ms"`
	// ListAgeMS is the age of the old leader's client list at the fault. Clients that connected or
	// left during that time are missed.
	ListAgeMS float64 `json:"list_age_ms"`
	// Final is true once [ReturnWindow] has passed or the failover is no longer tracked.
	Final bool `json:"final"`
	// Clients lists application clients before the demo's load clients. Within each group, clients
	// that have not returned come first, followed by the slowest. The list may be truncated.
	Clients []ClientImpact `json:"clients"`
}

// ClientImpact describes what a failover did to one client.
type ClientImpact struct {
	Name         string   `json:"name,omitempty"` // client ID, client name or login; empty for an anonymous client
	Protocol     string   `json:"protocol"`       // "STOMP" or "OpenWire"
	Remote       string   `json:"remote"`         // address of the connection to the old leader
	SendsTo      []string `json:"sends_to,omitempty"`
	ReceivesFrom []string `json:"receives_from,omitempty"`
	Risks        []string `json:"risks,omitempty"` // codes of the risky settings before the failover
	Load         bool     `json:"load,omitempty"`  // the client belongs to the demo's load generator

	// Uncertain is true if the client has no stable ID and is recognized by its login, host,
	// settings and destinations.
	Uncertain bool `json:"uncertain"`
	// Identical is the number of clients that cannot be told apart from this one, including itself.
	// It is 0 for a unique client.
	Identical int `json:"identical,omitempty"`

	Returned    bool     `json:"returned"`
	ReconnectMS *float64 `json:"reconnect_ms,omitempty"` // wait for the new connection; see [Election.Impact]
	Epoch       uint64   `json:"epoch,omitempty"`        // epoch of the leader to which the client returned
	Resent      Count    `json:"resent"`
	Redelivered Count    `json:"redelivered"`
}

// Count is a number of messages that the broker may know only in part.
type Count struct {
	Accuracy Accuracy `json:"accuracy"`
	Value    *uint64  `json:"value,omitempty"` // nil if the accuracy is Unknown or NotApplicable
}

// Accuracy states how a [Count] or the duration of an [Outage] relates to the true number.
type Accuracy string

// Accuracy values.
const (
	Exact         Accuracy = "exact"
	About         Accuracy = "about"
	AtLeast       Accuracy = "at_least"
	AtMost        Accuracy = "at_most"
	Unknown       Accuracy = "unknown"
	NotApplicable Accuracy = "not_applicable" // the client has not returned, or does not send or receive
)

// String formats the count, such as "at least 2", "up to 10" or "unknown".
func (c Count) String() string {
	switch {
	case c.Accuracy == NotApplicable:
		return "-"
	case c.Value == nil:
		return "unknown"
	case c.Accuracy == AtLeast && *c.Value == 0:
		return "none seen"
	case c.Accuracy == AtLeast:
		return fmt.Sprint("at least ", *c.Value)
	case c.Accuracy == AtMost:
		return fmt.Sprint("up to ", *c.Value)
	}
	return fmt.Sprint(*c.Value)
}

// Label returns the client's name. For an anonymous client it returns the protocol and the host.
func (c ClientImpact) Label() string { return cmp.Or(c.Name, c.Protocol+" "+hostOf(c.Remote)) }

// Destinations summarizes the client's destinations, such as "to orders, from /topic/news +2".
func (c ClientImpact) Destinations() string {
	var parts []string
	add := func(direction string, list []string) {
		if len(list) == 0 {
			return
		}
		name, isQueue := strings.CutPrefix(list[0], "/queue/")
		if isQueue {
			name = destination.FormatQueue(name)
		}
		text := direction + name
		if len(list) > 1 {
			text += fmt.Sprintf(" +%d", len(list)-1)
		}
		parts = append(parts, text)
	}
	add("to ", c.SendsTo)
	add("from ", c.ReceivesFrom)
	return cmp.Or(strings.Join(parts, ", "), "-")
}

// Reconnect returns the time to reconnect or "not returned". A question mark follows an uncertain
// result.
func (c ClientImpact) Reconnect() string {
	text := "not returned"
	if c.ReconnectMS != nil {
		text = textfmt.DurationMillis(*c.ReconnectMS)
	}
	if c.Uncertain {
		text += " ?"
	}
	return text
}

// Summary returns the totals in one line, such as "2 of 3 returned, slowest after 120 ms".
func (i *Impact) Summary() string {
	if i.Connected == 0 {
		return "none were connected"
	}
	text := fmt.Sprintf("%d of %d returned", i.Returned, i.Connected)
	if i.Returned > 0 {
		text += ", slowest after " + textfmt.DurationMillis(i.SlowestMS)
	}
	return text
}

// staleListAge is the age at which the old leader's client list is reported as outdated.
const staleListAge = 2 * time.Second

// Caveats returns one sentence for each way in which the list of clients is incomplete.
func (i *Impact) Caveats() (notes []string) {
	if i.ListAgeMS > textfmt.Millis(staleListAge) {
		notes = append(notes, fmt.Sprintf("The client list was %s old at the fault, so later changes are missing.",
			textfmt.DurationMillis(i.ListAgeMS)))
	}
	if unlisted := i.Connected - len(i.Clients); unlisted > 0 {
		notes = append(notes, fmt.Sprintf("%d of the %d clients are counted but not listed.", unlisted, i.Connected))
	}
	if i.Final && i.Returned < i.Connected {
		notes = append(notes, "Tracking has ended, so clients that returned later count as not returned.")
	}
	return notes
}

// Legend explains the notation of [ClientImpact.Reconnect] and [Count.String].
const Legend = `A question mark marks an uncertain match: the client has no stable ID.
The broker sees only resends with a deduplication ID that it had already stored.
Redelivered counts the messages that the old leader may have delivered too.
`

// Text formats the impact as a table. It starts each line with the given indentation.
func (i *Impact) Text(indent string) string {
	var b strings.Builder
	w := textfmt.NewTable(&b)
	if len(i.Clients) > 0 {
		fmt.Fprintln(w, indent+"client\tdestinations\treconnect\tresent\tredelivered")
	}
	for _, c := range i.Clients {
		fmt.Fprintf(w, "%s%s\t%s\t%s\t%s\t%s\n", indent, c.Label(), c.Destinations(), c.Reconnect(), c.Resent, c.Redelivered)
	}
	w.Flush()
	for _, note := range i.Caveats() {
		fmt.Fprintln(&b, indent+note)
	}
	return b.String()
}
