package queuecmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"baton/cmd/internal/cli"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// queueColumn describes one column of baton queue list.
type queueColumn struct {
	heading string
	cell    func(q *scheduledQueue) any // printed with %v

	// compare defines the order that --sort selects.
	compare func(a, b scheduledQueue) int
	// dropRank orders the columns that a narrow terminal omits, starting at 1. A column with rank 0 is
	// omitted only if all its cells are zero.
	dropRank int
}

// queueColumns lists the columns of baton queue list from left to right. The header, the rows, the
// values of --sort and their help are derived from it.
var queueColumns = []queueColumn{
	{
		heading: "QUEUE",
		cell:    func(q *scheduledQueue) any { return destination.DisplayQueue(q.Name) },
		compare: func(a, b scheduledQueue) int { return cmp.Compare(a.Label(), b.Label()) },
	},
	{
		heading: "DEPTH",
		cell:    func(q *scheduledQueue) any { return q.Depth },
		compare: func(a, b scheduledQueue) int { return cmp.Compare(b.Depth, a.Depth) },
	},
	{
		heading:  "BYTES",
		cell:     func(q *scheduledQueue) any { return q.Bytes },
		compare:  func(a, b scheduledQueue) int { return cmp.Compare(b.Bytes, a.Bytes) },
		dropRank: 5,
	},
	{
		heading:  "IN/S",
		cell:     func(q *scheduledQueue) any { return fmt.Sprintf("%.0f", q.InRate) },
		compare:  func(a, b scheduledQueue) int { return cmp.Compare(b.InRate, a.InRate) },
		dropRank: 8,
	},
	{
		heading:  "OUT/S",
		cell:     func(q *scheduledQueue) any { return fmt.Sprintf("%.0f", q.OutRate) },
		compare:  func(a, b scheduledQueue) int { return cmp.Compare(b.OutRate, a.OutRate) },
		dropRank: 9,
	},
	{
		heading: "CONSUMERS",
		cell:    func(q *scheduledQueue) any { return q.Consumers },
		compare: func(a, b scheduledQueue) int { return cmp.Compare(b.Consumers, a.Consumers) },
	},
	{
		heading: "UNACKED",
		cell:    func(q *scheduledQueue) any { return q.Unacked },
		compare: func(a, b scheduledQueue) int { return cmp.Compare(b.Unacked, a.Unacked) },
	},
	{
		heading:  "OLDEST",
		cell:     func(q *scheduledQueue) any { return formatSeconds(q.OldestMS) },
		compare:  func(a, b scheduledQueue) int { return cmp.Compare(b.OldestMS, a.OldestMS) },
		dropRank: 6,
	},
	{
		heading:  "REDELIVERED",
		cell:     func(q *scheduledQueue) any { return q.Redelivered },
		compare:  func(a, b scheduledQueue) int { return cmp.Compare(b.Redelivered, a.Redelivered) },
		dropRank: 3,
	},
	{
		heading:  "EXPIRED",
		cell:     func(q *scheduledQueue) any { return q.Expired },
		compare:  func(a, b scheduledQueue) int { return cmp.Compare(b.Expired, a.Expired) },
		dropRank: 4,
	},
	{
		heading:  "DEAD",
		cell:     func(q *scheduledQueue) any { return q.DeadLettered },
		compare:  func(a, b scheduledQueue) int { return cmp.Compare(b.DeadLettered, a.DeadLettered) },
		dropRank: 7,
	},
	{
		heading:  "DUPLICATES",
		cell:     func(q *scheduledQueue) any { return q.Duplicates },
		compare:  func(a, b scheduledQueue) int { return cmp.Compare(b.Duplicates, a.Duplicates) },
		dropRank: 1,
	},
	{
		heading: "STATUS",
		cell:    func(q *scheduledQueue) any { return q.Status },
		compare: func(a, b scheduledQueue) int { return cmp.Compare(a.Status, b.Status) },
	},
	{
		heading:  "NOTE",
		cell:     func(q *scheduledQueue) any { return queueNote(q) },
		compare:  func(a, b scheduledQueue) int { return cmp.Compare(queueNote(&a), queueNote(&b)) },
		dropRank: 2,
	},
}

// sortName returns the value of --sort that selects the column: its heading in lower case, without a unit.
func (c queueColumn) sortName() string {
	return strings.ToLower(strings.TrimSuffix(c.heading, "/S"))
}

// queueOrder returns the comparison function for a value of --sort, or nil if the value is unknown. The
// value is the short name or the heading of a column. A leading "-" reverses the order.
func queueOrder(sort string) func(a, b scheduledQueue) int {
	name, reverse := strings.CutPrefix(sort, "-")
	for _, c := range queueColumns {
		if c.sortName() != name && !strings.EqualFold(c.heading, name) {
			continue
		}
		if reverse {
			return func(a, b scheduledQueue) int { return c.compare(b, a) }
		}
		return c.compare
	}
	return nil
}

// queueSortNames lists the values of --sort, as in "queue, depth or bytes".
func queueSortNames() string {
	var names []string
	for _, c := range queueColumns {
		names = append(names, c.sortName())
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// optionalQueueHeadings returns the headings of the columns that a narrow terminal may omit, least
// important first.
func optionalQueueHeadings() []string {
	columns := slices.Clone(queueColumns)
	slices.SortStableFunc(columns, func(a, b queueColumn) int { return cmp.Compare(a.dropRank, b.dropRank) })
	var headings []string
	for _, c := range columns {
		if c.dropRank > 0 {
			headings = append(headings, c.heading)
		}
	}
	return headings
}

// printQueues prints the queues as a table that fits a width in terminal cells; 0 means no limit.
func printQueues(out io.Writer, width int, list []scheduledQueue) error {
	t := cli.NewFittedTable(out, width, optionalQueueHeadings()...)
	row := make([]string, len(queueColumns))
	for i, c := range queueColumns {
		row[i] = c.heading
	}
	fmt.Fprintln(t, strings.Join(row, "\t"))

	for _, q := range list {
		for i, c := range queueColumns {
			row[i] = fmt.Sprint(c.cell(&q))
		}
		fmt.Fprintln(t, strings.Join(row, "\t"))
	}
	return t.Flush()
}

// queueNote describes the queue's alarms, why its messages or producers wait, and its scheduled
// messages. The text is escaped.
func queueNote(q *scheduledQueue) string {
	var notes []string
	if a := q.AlarmText(); a != "" {
		notes = append(notes, "alarm: "+a)
	}
	if reason := cmp.Or(q.Blocked, q.Waiting); reason != "" {
		notes = append(notes, reason)
	}
	if q.WaitingDeadLetters > 0 {
		notes = append(notes, textfmt.Count(q.WaitingDeadLetters, "dead letter")+" waiting for space in the store")
	}
	if q.Scheduled > 0 {
		next := "next is due"
		wait := q.ScheduledNext.Time().Sub(q.now).Round(time.Second)
		if wait > 0 {
			next = "next in " + wait.String()
		}
		notes = append(notes, fmt.Sprintf("%d scheduled, %s (see: baton schedule list)", q.Scheduled, next))
	}
	return escape.Text(strings.Join(notes, "; "))
}
