package pagetest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"baton/demo/trace"
	"baton/node/adminapi"
	"baton/node/adminapi/dlq"
	"baton/node/client"
	"baton/node/client/feed"
	"baton/tui/page"
)

// Queues is a fake [page.Queues] that returns fixed data, including text with escape sequences.
type Queues struct {
	Calls []string // one line per call, with its arguments
	Err   error    // error that every method returns

	Blocked []adminapi.Block // result of Blocks
	Actions []string         // descriptions that RecordAction has received
	// Lists, if not nil, replaces the lists of this fake in the responses of the client that Leader returns.
	Lists page.Queues
	// Intercept, if not nil, receives each request of that client. An error breaks the connection.
	Intercept     func(*http.Request) error
	Subscriptions []adminapi.Subscription
}

// Browse implements [page.Queues]. It returns four sample messages. In the queue "DLQ", they are dead
// letters and there is no next page.
func (s *Queues) Browse(_ context.Context, queue string, b adminapi.Browse) (adminapi.Page, error) {
	s.Calls = append(s.Calls, "browse "+queue+" after "+b.After)
	if s.Err != nil {
		return adminapi.Page{}, s.Err
	}
	messages := sampleMessages()
	if queue != "DLQ" {
		return adminapi.Page{Messages: messages, Next: "4-1047009"}, nil
	}
	for i := range messages {
		messages[i].Headers = append(messages[i].Headers, deadLetterHeaders()...)
	}
	return adminapi.Page{Messages: messages}, nil
}

// sampleMessages returns four messages whose bodies are JSON, long text, truncated binary data and markup.
func sampleMessages() []adminapi.Message {
	at := time.Date(2026, 5, 14, 12, 40, 0, 0, time.UTC)
	bodies := []string{
		`{"order":88121,"sku":"A-17","qty":2,"customer":"東京-0042"}`,
		"plain words that are too long for the column",
		"",
		"<b>not markup</b>",
	}
	var messages []adminapi.Message
	for i, body := range bodies {
		m := adminapi.Message{
			Ref:          fmt.Sprintf("4-%d", 1_047_006+i),
			ID:           fmt.Sprintf("n1-1-%d", i),
			Priority:     4,
			Sequence:     uint64(1_047_006 + i),
			Position:     uint64(1_040_000 + 100_000*i),
			Timestamp:    adminapi.UnixMilli(at.Add(time.Duration(i) * time.Second).UnixMilli()),
			Persistent:   true,
			Unacked:      i == 1,
			Redeliveries: uint32(i),
			Text:         body,
			BodySize:     len(body),
			Headers:      []adminapi.Header{{Name: "content-type", Value: "application/json"}},
		}
		if body == "" {
			m.Binary = []byte{0, 1, 2, 0xff, 0x1b}
			m.BodySize = 401
			m.Truncated = true
		}
		messages = append(messages, m)
	}
	return messages
}

// deadLetterHeaders returns the headers of a message that exceeded its redelivery limit.
func deadLetterHeaders() []adminapi.Header {
	return []adminapi.Header{
		{Name: dlq.HeaderOrigin, Value: "/queue/payments"},
		{Name: dlq.HeaderCause, Value: "redelivery limit (6) exceeded; last failure: NACK from pay-1"},
		{Name: dlq.HeaderKind, Value: string(dlq.RedeliveryLimit)},
		{Name: dlq.HeaderReason, Value: "redelivery limit (6): NACK from pay-1"},
	}
}

// Publish implements [page.Queues].
func (s *Queues) Publish(_ context.Context, queue, text string) (string, error) {
	s.Calls = append(s.Calls, "publish "+queue+" "+text)
	return "n1-1-9", s.Err
}

// Connections implements [page.Queues].
func (s *Queues) Connections(_ context.Context, queue string) ([]adminapi.Connection, error) {
	s.Calls = append(s.Calls, "clients "+queue)
	since := time.Date(2026, 5, 14, 9, 10, 11, 0, time.UTC)
	return []adminapi.Connection{
		{
			ID:       3,
			Remote:   "10.0.0.7:40100",
			Name:     "shop",
			Protocol: "STOMP 1.2",
			Since:    since,
			Sent:     91_003,
			SendRate: 50,
			IdleMS:   new(int64(0)),
			Activity: adminapi.Activity{
				SendsTo:        []string{"/queue/orders"},
				Unconfirmed:    91_003,
				WithoutDedupID: 91_003,
			},
		},
		{
			ID:            7,
			Remote:        "10.0.0.9:51002",
			ClientID:      "billing-2",
			Protocol:      "STOMP 1.1",
			Since:         since,
			Delivered:     4711,
			ReceiveRate:   12.5,
			Unacked:       25,
			UnackedMS:     3_725_000,
			Unread:        70_000,
			IdleMS:        new(int64(0)),
			Subscriptions: 7,
			Activity: adminapi.Activity{
				BrokerHeartbeatMS: 2000,
				ClientHeartbeats:  true,
				ReceivesFrom:      []string{"/queue/orders", "/topic/news"},
			},
			Consumers: []adminapi.Consumer{
				{
					ID:          "1",
					Destination: "/queue/orders",
					Ack:         "individual",
					Prefetch:    25,
					Unacked:     25,
					Selector:    "region = 'eu'",
				},
				{Destination: "/topic/news", Ack: "auto", Prefetch: 32766},
			},
		},
		{
			ID:            8,
			Remote:        "10.0.0.9:51004",
			Protocol:      "STOMP 1.2",
			Since:         since,
			Subscriptions: 1,
			Activity: adminapi.Activity{
				BrokerHeartbeatMS: 2000,
				ClientHeartbeats:  true,
				ReceivesFrom:      []string{"/queue/orders"},
				AutoAck:           true,
			},
			Consumers: []adminapi.Consumer{{Destination: "/queue/orders", Ack: "auto", Prefetch: 1}},
		},
	}, s.Err
}

// Blocks implements [page.Queues]. It is not recorded in Calls, because every list of clients calls it too.
func (s *Queues) Blocks(context.Context) ([]adminapi.Block, error) { return s.Blocked, s.Err }

// Unblock implements [page.Queues].
func (s *Queues) Unblock(_ context.Context, list []adminapi.Block) (string, error) {
	for _, b := range list {
		s.Calls = append(s.Calls, fmt.Sprint("unblock ", b.ID))
	}
	return "lifted", s.Err
}

// Schedules implements [page.Queues]. It is not recorded in Calls, because every browse calls it too.
func (s *Queues) Schedules(_ context.Context, l adminapi.ListSchedules) (adminapi.SchedulePage, error) {
	at := time.Date(2026, 5, 14, 12, 50, 0, 0, time.UTC)
	p := adminapi.SchedulePage{Schedules: []adminapi.Schedule{
		{
			ID:          "n1-1-3",
			Destination: "/queue/orders",
			Next:        adminapi.UnixMilli(at.UnixMilli()),
			Period:      1500,
			Repeat:      -1,
			BodySize:    4,
			Text:        "tick",
		},
		{
			ID:          "n1-1-4",
			Destination: "/queue/orders,/topic/audit",
			Next:        adminapi.UnixMilli(at.Add(15 * time.Hour).UnixMilli()),
			Cron:        "50 3 * * *",
			BodySize:    3,
			Binary:      []byte{0, 1, 2},
		},
	}}
	if l.Queue == "" {
		p.Schedules = append(p.Schedules, adminapi.Schedule{
			ID:          "n1-1-5",
			Destination: "/topic/news",
			Next:        adminapi.UnixMilli(at.AddDate(1, 0, 0).UnixMilli()),
			BodySize:    16,
			Text:        "later \x1b[2J today",
		})
	}
	return p, s.Err
}

// Topics implements [page.Queues].
func (s *Queues) Topics(context.Context) ([]adminapi.Topic, error) {
	at := time.Date(2026, 5, 14, 12, 40, 0, 0, time.UTC)
	return []adminapi.Topic{
		{Name: "news", Published: 12},
		{
			Name:        "prices.>",
			Wildcard:    true,
			Subscribers: 1,
			Backlog:     1000,
			Subscriptions: []adminapi.TopicSubscription{{
				Client:    "ticker\x1b[2J",
				Connected: true,
				Backlog:   1000,
				Dropped:   4711,
			}},
		},
		{
			Name:        "prices.eur",
			Subscribers: 1,
			Durable:     1,
			Backlog:     10_200,
			Published:   9200,
			Delivered:   3489,
			InRate:      50,
			OutRate:     12.5,
			Dropped:     4711,
			LastDrop: &adminapi.TopicDrop{
				At:         at,
				Subscriber: "ticker\x1b[2J",
				Reason:     "the subscriber's backlog is full",
			},
			Subscriptions: []adminapi.TopicSubscription{{
				Client:   "archive",
				Durable:  "all",
				Selector: "price > 0",
				Backlog:  9200,
			}},
		},
	}, s.Err
}

// CheckLoad implements [page.Queues]. It permits every load.
func (s *Queues) CheckLoad(context.Context, string) (client.Peer, error) { return client.Peer{}, nil }

// Load implements [page.Queues]. It confirms each line.
func (s *Queues) Load(_ context.Context, queue string, messages io.Reader, _ func(int)) (feed.Loaded, error) {
	text, err := io.ReadAll(messages)
	s.Calls = append(s.Calls, "load "+queue+" "+string(text))
	return feed.Loaded{Sent: bytes.Count(text, []byte("\n"))}, cmp.Or(err, s.Err)
}

// Trace implements [page.Queues].
func (s *Queues) Trace(context.Context) (trace.Trace, error) {
	s.Calls = append(s.Calls, "trace")
	ms := time.Millisecond
	return trace.Trace{
		ID:       "n1-1-12",
		Position: 1_048_210,
		Steps: []trace.Step{
			{What: "sent"},
			{At: ms, What: "written to the log", Node: "n1"},
			{At: 2 * ms, What: "synced to disk", Node: "n2"},
			{At: 3 * ms, What: "confirmed to the producer"},
			{At: -1, What: "synced to disk", Node: "n3"},
			{At: 9 * ms, What: "delivered to the consumer"},
		},
	}, s.Err
}
