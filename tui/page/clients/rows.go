package clients

import (
	"cmp"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/tui/component"
)

// A client is a connection with the texts that the list derives from it once.
type client struct {
	*adminapi.Connection
	key    string
	risks  []string // codes of the risky settings
	fields []string // texts that the filter searches
}

func newClient(c *adminapi.Connection) *client {
	risks := c.RiskCodes()
	fields := slices.Concat([]string{c.ClientID, c.Name, c.Login, c.Remote, c.Protocol}, risks, c.Activity.SendsTo)
	for _, consumer := range c.Consumers {
		fields = append(fields, consumer.Destination)
	}
	return &client{Connection: c, key: connectionKey(*c), risks: risks, fields: fields}
}

// A row is one client, or the clients of a group that match the filter. Its figures are totals.
type row struct {
	key     string // identifies the row for the cursor
	name    string // name of the client or the group
	members []*client

	unacked               int
	oldestMS              int64
	receiveRate, sendRate float64
	subscriptions         int
	idle                  adminapi.Inactivity // of the member that was active last
	unused                int                 // number of members that have never sent or received a message
	troubled              int                 // number of members that a problem names
	risks                 []string
}

func (r *row) add(c *client) {
	if len(r.members) == 0 {
		r.idle = c.Idle()
	}
	r.idle = r.idle.Min(c.Idle())
	r.members = append(r.members, c)
	r.unacked += c.Unacked
	r.oldestMS = max(r.oldestMS, c.UnackedMS)
	r.receiveRate += c.ReceiveRate
	r.sendRate += c.SendRate
	r.subscriptions += c.Subscriptions
	if c.Sent == 0 && c.Delivered == 0 {
		r.unused++
	}
	if c.Symptom != "" {
		r.troubled++
	}
	for _, code := range c.risks {
		if !slices.Contains(r.risks, code) {
			r.risks = append(r.risks, code)
		}
	}
}

// activeWithin is the idle time below which a client counts as active. Its rates are not zero yet.
const activeWithin = 5 * time.Second

// isActive reports whether a member is known to have been active just now.
func (r *row) isActive() bool {
	return r.idle.Known && !r.idle.AtLeast && r.idle.Duration < activeWithin
}

// idleSeconds returns the sort value of the idle time. It is the same for all active rows, which keeps their order stable.
func (r *row) idleSeconds() float64 {
	if r.isActive() {
		return 0
	}
	return r.idle.Duration.Seconds()
}

// connections returns a copy of the connections of the row, which an action on the row affects.
func (r *row) connections() []adminapi.Connection {
	list := make([]adminapi.Connection, len(r.members))
	for i, c := range r.members {
		list[i] = *c.Connection
	}
	return list
}

// A grouping is the property that the clients of one row share.
type grouping string

// Groupings. Each value is also the noun that opens the grouped list.
const (
	ungrouped grouping = ""
	byLogin   grouping = "login"
	byHost    grouping = "host"
)

// nextGrouping is the cycle of the key that groups the list.
var nextGrouping = map[grouping]grouping{ungrouped: byLogin, byLogin: byHost, byHost: ungrouped}

// keyOf returns the key of a client's row. The keys of different groupings differ.
func (g grouping) keyOf(c *client) string {
	switch g {
	case byLogin:
		return "login " + c.Login
	case byHost:
		return "host " + c.Host()
	}
	return c.key
}

// nameOf returns the name of a client's row.
func (g grouping) nameOf(c *client) string {
	switch g {
	case byLogin:
		return component.Clean(cmp.Or(c.Login, "(no login)"))
	case byHost:
		return component.Clean(c.Host())
	}
	return clientName(*c.Connection)
}

// buildRows returns the rows of the clients, in the order of their first members.
func (g grouping) buildRows(clients []*client) (rows []*row) {
	byKey := make(map[string]*row, len(clients))
	for _, c := range clients {
		key := g.keyOf(c)
		r := byKey[key]
		if r == nil {
			r = &row{key: key, name: g.nameOf(c)}
			byKey[key] = r
			rows = append(rows, r)
		}
		r.add(c)
	}
	return rows
}
