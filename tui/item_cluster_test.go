package tui

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/dlq"
	"baton/tui/data"
	"baton/tui/page/pagetest"
	"baton/tui/tuitest"
)

// itemCluster is a cluster in which every list has one row for each item. The row of item 701 contains "item701",
// and an action on that row records a call that contains "701". The messages are dead letters in the queue DLQ,
// which exists while there is an item.
type itemCluster struct {
	pagetest.Queues
	items   []int
	base    *data.Snapshot
	now     time.Time
	created time.Time // time of all items
	changes uint64
	paged   bool // each page has two messages
}

func newItemCluster(items ...int) *itemCluster {
	base := tuitest.MustState("two-failovers")
	c := &itemCluster{items: items, base: base, now: base.At, created: base.At}
	c.Lists = c
	return c
}

// itemRows returns one row for each item.
func itemRows[T any](c *itemCluster, row func(n int, name string) T) (rows []T) {
	for _, n := range c.items {
		rows = append(rows, row(n, fmt.Sprint("item", n)))
	}
	return rows
}

// nextSnapshot advances the clock by more than the interval of any list.
func (c *itemCluster) nextSnapshot() *data.Snapshot {
	c.now = c.now.Add(5 * time.Second)
	c.changes++
	c.Subscriptions = itemRows(c, func(_ int, name string) adminapi.Subscription {
		return adminapi.Subscription{ClientID: "app", Name: name, Queue: name}
	})
	s := *c.base
	s.At = c.now
	s.Seq += c.changes
	s.QueuesAt = c.now
	s.Queues = itemRows(c, func(_ int, name string) data.QueueRow {
		return data.QueueRow{Queue: adminapi.Queue{Name: name, Depth: 100}}
	})
	if len(c.items) > 0 {
		s.Queues = append(s.Queues, data.QueueRow{Queue: adminapi.Queue{Name: "DLQ", DeadLetterQueue: true, Depth: 1, Enqueued: c.changes}})
	}
	return &s
}

func (c *itemCluster) Browse(_ context.Context, queue string, b adminapi.Browse) (adminapi.Page, error) {
	if len(c.items) == 0 {
		return adminapi.Page{}, &adminapi.Error{Code: adminapi.CodeNoQueue}
	}
	if queue != "DLQ" {
		return adminapi.Page{}, nil
	}
	messages := itemRows(c, func(n int, name string) adminapi.Message {
		at := adminapi.UnixMilli(c.created.UnixMilli())
		return adminapi.Message{
			Ref:       fmt.Sprint("4-", n),
			ID:        name,
			Priority:  4,
			Sequence:  uint64(n),
			Timestamp: at,
			Expires:   at,
			Headers:   []adminapi.Header{{Name: dlq.HeaderOrigin, Value: "/queue/" + name}, {Name: dlq.HeaderCause, Value: "failed"}},
		}
	})
	messages = slices.DeleteFunc(messages, func(m adminapi.Message) bool { return !strings.Contains(m.ID, b.Text) })
	messages = slices.DeleteFunc(messages, func(m adminapi.Message) bool { return m.Ref <= b.After })
	if c.paged && b.Limit == adminapi.BrowseLimit && len(messages) > 2 {
		return adminapi.Page{Messages: messages[:2], Next: messages[1].Ref}, c.Err
	}
	return adminapi.Page{Messages: messages}, c.Err
}

func (c *itemCluster) Connections(_ context.Context, queue string) ([]adminapi.Connection, error) {
	if queue != "" && queue != "DLQ" {
		return nil, nil
	}
	return itemRows(c, func(n int, name string) adminapi.Connection {
		remote := name + ":4000"
		return adminapi.Connection{ID: uint64(n), Login: name, Remote: remote, Since: c.created, Sent: 1, Subscriptions: 1}
	}), c.Err
}

func (c *itemCluster) Blocks(context.Context) ([]adminapi.Block, error) {
	return itemRows(c, func(n int, name string) adminapi.Block { return adminapi.Block{ID: uint64(n), ClientID: name} }), c.Err
}

func (c *itemCluster) Schedules(_ context.Context, l adminapi.ListSchedules) (adminapi.SchedulePage, error) {
	if l.Queue != "" {
		return adminapi.SchedulePage{}, nil
	}
	return adminapi.SchedulePage{Schedules: itemRows(c, func(_ int, name string) adminapi.Schedule {
		return adminapi.Schedule{ID: name, Destination: "/queue/orders", Next: adminapi.UnixMilli(c.created.UnixMilli())}
	})}, c.Err
}

func (c *itemCluster) Transactions(context.Context) ([]adminapi.Transaction, error) {
	return itemRows(c, func(_ int, name string) adminapi.Transaction { return adminapi.Transaction{ID: name} }), c.Err
}

func (c *itemCluster) Audit(context.Context) (data.AuditLog, error) {
	entries := itemRows(c, func(_ int, name string) adminapi.AuditEntry { return adminapi.AuditEntry{At: c.created, Details: name} })
	slices.Reverse(entries) // the screen lists the last entry first
	return data.AuditLog{Entries: entries}, c.Err
}

func (c *itemCluster) Topics(context.Context) ([]adminapi.Topic, error) {
	return itemRows(c, func(_ int, name string) adminapi.Topic { return adminapi.Topic{Name: name} }), c.Err
}
