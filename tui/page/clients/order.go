package clients

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"baton/demo/load"
	"baton/node/adminapi"
	"baton/tui/page"
)

// Titles of the columns that can be sorted. The title of the name depends on the grouping.
const (
	nameTitle        = "CLIENT"
	connectionsTitle = "CONNS"
	unackedTitle     = "UNACKED"
	oldestTitle      = "OLDEST"
	receiveTitle     = "RECV/s"
	sendTitle        = "SEND/s"
	idleTitle        = "IDLE"
)

// A sortKey is a property by which the rows can be sorted.
type sortKey struct {
	name  string
	title string             // title of the column that shows the property; may be empty
	words [2]string          // names the first row in the default and in the reversed order
	value func(*row) float64 // the highest value comes first; nil sorts by name
}

var highestAndLowest = [2]string{"highest", "lowest"}

// The default keys for clients and for groups. Rows with equal values keep the order of compareClients.
var (
	problemKey     = sortKey{"problem", "", [2]string{"worst", "best"}, func(*row) float64 { return 0 }}
	connectionsKey = sortKey{"connections", connectionsTitle, highestAndLowest, func(r *row) float64 { return float64(len(r.members)) }}
)

// columnKeys follow the default key in the cycle of the sort key.
var columnKeys = []sortKey{
	{"unacknowledged messages", unackedTitle, highestAndLowest, func(r *row) float64 { return float64(r.unacked) }},
	{"age of unacknowledged messages", oldestTitle, [2]string{"oldest", "newest"}, func(r *row) float64 { return float64(r.oldestMS) }},
	{"receive rate", receiveTitle, highestAndLowest, func(r *row) float64 { return r.receiveRate }},
	{"send rate", sendTitle, highestAndLowest, func(r *row) float64 { return r.sendRate }},
	{"idle time", idleTitle, [2]string{"longest", "shortest"}, (*row).idleSeconds},
	{"name", nameTitle, [2]string{"A", "Z"}, nil},
}

// An order is the sort order of the list. The zero value is the default order.
type order struct {
	column   int // 0 for the default key, or else 1 plus an index of columnKeys
	reversed bool
}

// next returns the order that a sort key of the console selects.
func (o order) next(msg page.SortMsg) order {
	if msg.Reverse {
		return order{column: o.column, reversed: !o.reversed}
	}
	return order{column: page.Cycle(o.column, 1, 1+len(columnKeys))}
}

func (o order) key(g grouping) sortKey {
	switch {
	case o.column > 0:
		return columnKeys[o.column-1]
	case g == ungrouped:
		return problemKey
	}
	return connectionsKey
}

// describe returns a phrase such as "send rate, highest first".
func (o order) describe(g grouping) string {
	key := o.key(g)
	if o.reversed {
		return key.name + ", " + key.words[1] + " first"
	}
	return key.name + ", " + key.words[0] + " first"
}

// sort sorts rows that are in the order of compareClients.
func (o order) sort(rows []*row, g grouping) {
	value := o.key(g).value
	slices.SortStableFunc(rows, func(x, y *row) int {
		if value == nil {
			return strings.Compare(x.name, y.name)
		}
		return cmp.Compare(value(y), value(x))
	})
	if o.reversed {
		slices.Reverse(rows)
	}
}

// compareClients orders clients by their backlog, largest first, and then by name.
func compareClients(x, y adminapi.Connection) int {
	return cmp.Or(
		cmp.Compare(backlog(y), backlog(x)),
		cmp.Compare(loadRank(x), loadRank(y)),
		cmp.Compare(clientName(x), clientName(y)),
		cmp.Compare(x.ID, y.ID),
	)
}

// slowAck is the age of an unacknowledged message at which its client moves to the top of the list.
const slowAck = 15 * time.Second

// backlog returns the number of unacknowledged messages of a client that is slow or has a problem, and 0 for
// any other client. The list is sorted by this value, so the 0 keeps busy but healthy clients in a stable order.
func backlog(c adminapi.Connection) int {
	if c.Symptom == "" && c.UnackedMS < slowAck.Milliseconds() {
		return 0
	}
	return c.Unacked
}

// loadRank sorts the demo's load clients after other clients.
func loadRank(c adminapi.Connection) int {
	if strings.HasPrefix(c.Name, load.ClientNamePrefix) {
		return 1
	}
	return 0
}
