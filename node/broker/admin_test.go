package broker_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

func put(t *testing.T, b *broker.Broker, queue string, priority uint8, bodies ...string) {
	t.Helper()
	for _, body := range bodies {
		_, err := b.Admin().Publish(context.Background(), queue, record.Message{Priority: priority, Body: []byte(body)})
		require.NoError(t, err)
	}
}

// browse reads a whole queue, page by page.
func browse(t *testing.T, b *broker.Broker, queue string, limit int) (all []adminapi.Message) {
	t.Helper()
	for after := ""; ; {
		page, err := b.Admin().Browse(queue, adminapi.Browse{After: after, Limit: limit, Body: 100})
		require.NoError(t, err)
		require.LessOrEqual(t, len(page.Messages), limit)
		all = append(all, page.Messages...)
		after = page.Next
		if after == "" {
			return all
		}
	}
}

func texts(list []adminapi.Message) (out []string) {
	for _, m := range list {
		out = append(out, m.Text)
	}
	return out
}

func TestBrowse(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	_, err := b.Admin().Browse("q", adminapi.Browse{Limit: 1})
	require.ErrorIs(t, err, broker.ErrNoQueue)
	put(t, b, "q", 4, "c", "d", "e")
	put(t, b, "q", 9, "a", "b")
	put(t, b, "q", 0, "f")
	c := attach(t, b)
	sub := c.subscribe(t, "q", broker.Individual, 2)
	got := c.next(t, 2)
	for limit := 1; limit < 8; limit++ {
		all := browse(t, b, "q", limit)
		require.Equal(t, []string{"a", "b", "c", "d", "e", "f"}, texts(all), "in the order of delivery")
		for i, m := range all {
			require.Equal(t, i < 2, m.Unacked, i)
		}
	}
	m := browse(t, b, "q", 10)[0]
	require.Equal(t, got[0].Message.ID, m.ID)
	require.Equal(t, "9-1", m.Ref)
	require.Equal(t, 6, log.Depth("q")+log.Depth("\x019q")+log.Depth("\x010q"), "nothing is taken")
	require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: got[0].Tag}, "", ""))
	require.NoError(t, c.sess.Flush())
	require.Len(t, browse(t, b, "q", 10), 5)
	for _, after := range []string{"x", "9", "9-", "10-1", "-1", "a-1"} {
		_, err = b.Admin().Browse("q", adminapi.Browse{After: after, Limit: 1})
		require.ErrorIs(t, err, broker.ErrRef, after)
	}
	_, err = b.Admin().Browse("\x019q", adminapi.Browse{Limit: 1})
	require.ErrorIs(t, err, broker.ErrNoQueue, "a level is no queue")
}

func TestBrowseTruncatesBodies(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	put(t, b, "q", 4, "abc", "aä€", "\xff\xfe\xfd\xfc", "")
	for _, c := range []struct {
		bodyMax int
		want    []string // the body as text, or "=" followed by hexadecimal digits
	}{
		{2, []string{"ab", "a", "=fffe", ""}}, {3, []string{"abc", "aä", "=fffefd", ""}}, {4, []string{"abc", "aä", "=fffefdfc", ""}},
		{6, []string{"abc", "aä€", "=fffefdfc", ""}}, {0, []string{"", "", "", ""}},
	} {
		page, err := b.Admin().Browse("q", adminapi.Browse{Limit: 10, Body: c.bodyMax})
		require.NoError(t, err)
		for i, m := range page.Messages {
			got := m.Text
			if m.Binary != nil {
				got = fmt.Sprintf("=%x", m.Binary)
			}
			require.Equal(t, c.want[i], got, "%d bytes of message %d", c.bodyMax, i)
			require.Equal(t, m.BodySize > c.bodyMax, m.Truncated, "%d bytes of message %d", c.bodyMax, i)
		}
	}
}

// A page is bounded in bytes, too.
func TestBrowsePageIsBoundedInBytes(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	for range 3 {
		put(t, b, "q", 4, strings.Repeat("x", 3<<20))
	}
	page, err := b.Admin().Browse("q", adminapi.Browse{Limit: 100, Body: 4 << 20})
	require.NoError(t, err)
	require.Len(t, page.Messages, 2)
	require.Equal(t, "4-2", page.Next)
}

// A purge keeps unacknowledged messages and messages that arrive meanwhile. It removes all others,
// including those beyond the window.
func TestPurge(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t, func(c *broker.Config) { c.Window = 16 })
	c := attach(t, b)
	sub := c.subscribe(t, "q", broker.Individual, 3)
	const n = 1000
	for i := range n {
		put(t, b, "q", uint8(4+i%2), strconv.Itoa(i))
	}
	got := c.next(t, 3)
	var told []adminapi.Progress
	p, err := b.Admin().Remove(context.Background(), "q", nil, func(p adminapi.Progress) {
		if len(told) == 0 {
			put(t, b, "q", 4, "new")
		}
		told = append(told, p)
	})
	require.NoError(t, err)
	require.Equal(t, adminapi.Progress{
		Done:     n - 3,
		Kept:     3,
		Total:    n,
		Finished: true,
		Reason:   "some messages are delivered but unacknowledged",
		Unacked:  3,
	}, p)
	require.NotEmpty(t, told)
	left := browse(t, b, "q", 10)
	require.Len(t, left, 4)
	require.Equal(t, "new", left[len(left)-1].Text)
	for _, d := range got {
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""), "a consumer can settle what it has")
	}
	require.NoError(t, c.sess.Flush())
	require.Equal(t, "new", string(c.next(t, 1)[0].Message.Body), "what came later is delivered, nothing else is")
	_, err = b.Admin().Remove(context.Background(), "none", nil, nil)
	require.ErrorIs(t, err, broker.ErrNoQueue)
}

// Messages that a purge could not remove are delivered in their original order.
func TestPurgeOnAFullDisk(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t, func(c *broker.Config) { c.Window = 4 })
	want := []string{}
	for i := range 20 {
		put(t, b, "q", 4, strconv.Itoa(i))
		want = append(want, strconv.Itoa(i))
	}
	log.FailProposals(broker.ErrDiskFull)
	p, err := b.Admin().Remove(context.Background(), "q", nil, nil)
	require.ErrorIs(t, err, broker.ErrDiskFull)
	require.Zero(t, p.Done)
	require.False(t, p.Finished)
	log.FailProposals(nil)
	c := attach(t, b)
	c.subscribe(t, "q", broker.Auto, 100)
	var got []string
	for _, d := range c.next(t, 20) {
		got = append(got, string(d.Message.Body))
	}
	require.Equal(t, want, got)
}

func TestMove(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	dead := func(origin, body string) record.Message {
		m := record.Message{
			Priority: 4,
			Body:     []byte(body),
			DedupID:  body,
			Headers:  []record.HeaderField{{Name: "color", Value: "red"}},
		}
		if origin != "" {
			m.Headers = append(m.Headers, record.HeaderField{Name: broker.HeaderOriginalDestination, Value: origin},
				record.HeaderField{Name: broker.HeaderDeadLetterCause, Value: "why"})
		}
		return m
	}
	for _, m := range []record.Message{
		dead("/queue/a", "1"),
		dead("/queue/b", "2"),
		dead("/queue/a", "3"),
		dead("", "4"),
		dead("/topic/x", "5"),
		dead("/queue/DLQ", "6"),
	} {
		_, err := b.Admin().Publish(context.Background(), "DLQ", m)
		require.NoError(t, err)
	}
	p, err := b.Admin().Move(context.Background(), "DLQ", "", &adminapi.Selection{Refs: []string{"4-1", "4-2", "4-2", "4-99"}}, nil)
	require.NoError(t, err)
	require.Equal(t, uint64(2), p.Done)
	require.Equal(t, uint64(1), p.Kept, "of those named, one is not there")
	require.Equal(t, []string{"1"}, texts(browse(t, b, "a", 10)))
	require.Equal(t, []adminapi.Header{{Name: "color", Value: "red"}, {Name: broker.HeaderOriginalDestination, Value: "/queue/a"},
		{Name: broker.HeaderDeadLetterCause, Value: "why"}}, browse(t, b, "a", 10)[0].Headers)
	require.Equal(t, []string{"2"}, texts(browse(t, b, "b", 10)))
	p, err = b.Admin().Move(context.Background(), "DLQ", "", nil, nil)
	require.NoError(t, err)
	require.Equal(t, []uint64{1, 3, 4}, []uint64{p.Done, p.Kept, p.Total})
	require.Contains(t, p.Reason, "specify a target queue")
	require.Equal(t, []string{"1", "3"}, texts(browse(t, b, "a", 10)))
	require.Equal(t, []string{"4", "5", "6"}, texts(browse(t, b, "DLQ", 10)))
	p, err = b.Admin().Move(context.Background(), "DLQ", "a", nil, nil)
	require.NoError(t, err)
	require.Equal(t, uint64(3), p.Done)
	require.Equal(t, []string{"1", "3", "4", "5", "6"}, texts(browse(t, b, "a", 10)))

	// Deduplication does not drop a moved message whose ID was also sent to the target queue.
	_, err = b.Admin().Publish(context.Background(), "b", record.Message{
		Priority: 4,
		Body:     []byte("1"),
		DedupID:  record.ScopeDedupID("1", "", "/queue/b"),
	})
	require.NoError(t, err)
	p, err = b.Admin().Move(context.Background(), "a", "b", &adminapi.Selection{Refs: []string{"4-1"}}, nil)
	require.NoError(t, err)
	require.Equal(t, uint64(1), p.Done)
	require.Equal(t, []string{"2", "1", "1"}, texts(browse(t, b, "b", 10)))
	for to, refs := range map[string][]string{"a": nil, "x\x01": nil, "c": {"nine"}} {
		_, err = b.Admin().Move(context.Background(), "a", to, adminapi.NewSelection(refs, adminapi.Filter{}), nil)
		require.Error(t, err, to)
	}
}

func TestMovePreservesMetadata(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t, func(c *broker.Config) {
		c.Policies = brokertest.Policies(func(p *policy.Policy) { p.Redelivery.Max = 0 }) // any count would dead-letter the message
	})
	headers := []record.HeaderField{
		{Name: broker.HeaderOriginalDestination, Value: "/queue/orders"},
		{Name: broker.HeaderDeadLetterCause, Value: "why"},
	}
	var ids []string
	for range 2 {
		id, err := b.Admin().Publish(t.Context(), "failed", record.Message{Priority: 4, Headers: headers})
		require.NoError(t, err)
		ids = append(ids, id)
	}
	c := attach(t, b)
	sub := c.subscribe(t, "failed", broker.Individual, 1)
	c.next(t, 1)
	c.sess.Unsubscribe(sub)

	for _, move := range [][2]string{{"failed", "parked"}, {"parked", ""}} {
		p, err := b.Admin().Move(t.Context(), move[0], move[1], nil, nil)
		require.NoError(t, err)
		require.EqualValues(t, 2, p.Done)
	}
	c.subscribe(t, "orders", broker.Individual, 2)
	for i, d := range c.next(t, 2) {
		require.Equal(t, ids[i], d.Message.ID)
		require.Subset(t, d.Message.Headers, headers)
		require.Equal(t, i == 0, d.Redelivered, "only the first message was delivered before")
		require.Zero(t, d.Redeliveries)
	}
}

func TestMoveIsOneBatch(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	put(t, b, "q", 4, "1", "2")
	before := log.Proposed()
	_, err := b.Admin().Move(context.Background(), "q", "r", nil, nil)
	require.NoError(t, err)
	require.Equal(t, before+1, log.Proposed())
}

func TestDeleteQueue(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	ctx := context.Background()
	require.ErrorIs(t, b.Admin().DeleteQueue(ctx, "q"), broker.ErrNoQueue)
	put(t, b, "q", 4, "1")
	put(t, b, "q", 8, "2")
	require.ErrorIs(t, b.Admin().DeleteQueue(ctx, "q"), broker.ErrInUse)
	_, err := b.Admin().Remove(ctx, "q", nil, nil)
	require.NoError(t, err)
	c := attach(t, b)
	sub := c.subscribe(t, "q", broker.Individual, 1)
	require.ErrorContains(t, b.Admin().DeleteQueue(ctx, "q"), "1 consumers")
	c.sess.Unsubscribe(sub)
	require.NoError(t, b.Admin().DeleteQueue(ctx, "q"))
	require.Empty(t, log.Queues())
	require.Empty(t, b.Admin().Snapshot(), "the broker forgets it too")

	put(t, b, "q", 4, "again")
	sub = c.subscribe(t, "q", broker.Individual, 1)
	d := c.next(t, 1)[0]
	require.Equal(t, "again", string(d.Message.Body))
	require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
	require.NoError(t, c.sess.Flush())
	require.Zero(t, log.Depth("q"))
}

func TestPublishRespectsLimits(t *testing.T) {
	b := brokertest.NewLog().Broker(t, limited(policy.Limits{Messages: 2, MessageSize: 10}))
	put(t, b, "q", 4, "1", "2")
	_, err := b.Admin().Publish(context.Background(), "q", record.Message{Body: []byte("3")})
	require.ErrorIs(t, err, broker.ErrFull)
	_, err = b.Admin().Publish(context.Background(), "r", record.Message{Body: make([]byte, 11)})
	require.ErrorIs(t, err, broker.ErrMessageSize)
}

func TestRemoveDurable(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	batch := record.NewBatch(100)
	batch.Add(record.TypeSubscribe, record.Subscribe{
		ClientID:    "c",
		Name:        "s",
		Destination: "t.>",
		Selector:    "a = 1",
		NoLocal:     true,
	}.AppendTo)
	batch.Add(record.TypeSubscribe, record.Subscribe{ClientID: "c", Name: "used", Destination: "t.>"}.AppendTo)
	log.Propose(batch, func(o broker.Outcome) { require.NoError(t, o.Err()) })
	list := b.Admin().DurableSubscriptions()
	require.Len(t, list, 2)
	const name = "durable:c:s"
	queue := broker.StoredName(b, name)
	require.Equal(t, adminapi.Subscription{
		ClientID:    "c",
		Name:        "s",
		Destination: "/topic/t.>",
		Selector:    "a = 1",
		NoLocal:     true,
		Queue:       name,
		Generation:  list[0].Generation,
	}, list[0])
	require.Less(t, list[0].Generation, list[1].Generation)
	require.ErrorIs(t, b.Admin().RemoveDurable(context.Background(), "c", "x", 0), broker.ErrNoSubscription)

	batch = record.NewBatch(100)
	for range 3 {
		batch.Add(record.TypeEnqueue, record.Enqueue{
			Queue:   queue,
			Message: record.Message{ID: "m", Priority: 4},
		}.AppendTo)
	}
	log.Propose(batch, func(o broker.Outcome) { require.NoError(t, o.Err()) })
	require.EqualValues(t, 3, b.Admin().DurableSubscriptions()[0].Depth)
	require.Len(t, browse(t, b, name, 10), 3, "it can be browsed")
	require.NoError(t, b.Admin().RemoveDurable(context.Background(), "c", "s", 0))
	require.Len(t, b.Admin().DurableSubscriptions(), 1)
	eventually(t, "its queue goes", func() bool {
		_, ok := log.Queue(queue)
		return !ok
	})

	c := attach(t, b)
	c.sess.Identity.SetClientID("c")
	sub, err := c.sess.Subscribe(broker.SubscribeOptions{
		From:     []destination.Destination{{Kind: destination.Topic, Name: "t.>", Pattern: true}},
		Durable:  "used",
		Prefetch: 1,
	})
	require.NoError(t, err)
	c.sess.Start(sub)
	require.Equal(t, 1, b.Admin().DurableSubscriptions()[0].Consumers, "its client is there, though nothing was ever published")
	require.ErrorIs(t, b.Admin().RemoveDurable(context.Background(), "c", "used", 0), broker.ErrInUse)
}

// Browse fills in the content-length header, whose value is not stored.
func TestBrowseShowsContentLength(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	defer b.Close()
	p := attach(t, b)
	m := record.Message{Priority: 4, Body: []byte("12345"), Headers: []record.HeaderField{{Name: "content-length"}}}
	require.NoError(t, p.sess.Send(queueNamed("q"), m, "", ""))
	require.NoError(t, p.sess.Flush())
	page, err := b.Admin().Browse("q", adminapi.Browse{Limit: 1, Body: 100})
	require.NoError(t, err)
	require.Equal(t, []adminapi.Header{{Name: "content-length", Value: "5"}}, page.Messages[0].Headers)
}

// Scheduled messages are listed in due order, in pages. Removed ones are not sent.
func TestSchedulesAreListedAndRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		c := attach(t, b)
		now := time.Now().UnixMilli()
		c.publishFor(t, "q", "expires", time.Minute, false) // this message has an expiry but is not scheduled
		c.scheduleMessage(t, "r", "3", deliverytime.Plan{Delay: 300_000})
		c.scheduleMessage(t, "q", "1", deliverytime.Plan{Delay: 100_000, Period: 1000, Repeat: 2})
		c.scheduleMessage(t, "q", "2", deliverytime.Plan{Delay: 200_000})
		both, err := destination.Append(nil, "/queue/q,/topic/t")
		require.NoError(t, err)
		require.NoError(t, c.sess.Schedules.Send(both, record.Message{Body: []byte{0xff}}, deliverytime.Plan{Cron: "0 0 1 1 *"}, "", ""))
		require.NoError(t, c.sess.Flush())

		list := func(l adminapi.ListSchedules) (all []adminapi.Schedule) {
			for l.Limit = 1; ; {
				page, err := b.Admin().Schedules(l)
				require.NoError(t, err)
				require.LessOrEqual(t, len(page.Schedules), 1)
				all = append(all, page.Schedules...)
				l.After = page.Next
				if l.After == "" {
					return all
				}
			}
		}
		all := list(adminapi.ListSchedules{Body: 1})
		require.Len(t, all, 4)
		for i, text := range []string{"1", "2", "3"} {
			require.Equal(t, text, all[i].Text)
			require.Equal(t, adminapi.UnixMilli(now+int64(i+1)*100_000), all[i].Next)
		}
		require.Equal(t, []any{int64(2), int64(1000), "/queue/q"}, []any{all[0].Repeat, all[0].Period, all[0].Destination})
		require.Equal(t, []any{"0 0 1 1 *", "/queue/q,/topic/t", []byte{0xff}}, []any{all[3].Cron, all[3].Destination, all[3].Binary})
		require.Len(t, list(adminapi.ListSchedules{Queue: "q"}), 3)
		for _, bad := range []string{"x", "1-2", "1-2-3-4", "-1-2-3", "1-2-x"} {
			_, err := b.Admin().Schedules(adminapi.ListSchedules{After: bad, Limit: 1})
			require.ErrorIs(t, err, broker.ErrPage, bad)
		}

		for _, x := range []struct {
			pick    adminapi.ScheduleFilter
			removed int
			left    []string
		}{
			{adminapi.ScheduleFilter{ID: "other"}, 0, []string{"1", "2", "3", ""}},
			{adminapi.ScheduleFilter{From: now + 200_000, Until: now + 200_000}, 1, []string{"1", "3", ""}},
			{adminapi.ScheduleFilter{Queue: "q"}, 1, []string{"3", ""}},
			{adminapi.ScheduleFilter{ID: all[2].ID}, 1, []string{""}},
			{adminapi.ScheduleFilter{All: true}, 1, nil},
		} {
			n, err := b.Admin().RemoveSchedules(t.Context(), x.pick)
			require.NoError(t, err)
			require.Equal(t, x.removed, n, "%+v", x.pick)
			var left []string
			for _, s := range list(adminapi.ListSchedules{Body: 1}) {
				left = append(left, s.Text)
			}
			require.Equal(t, x.left, left, "%+v", x.pick)
		}
		synctest.Sleep(400 * time.Second)
		require.Zero(t, log.Depth("q")+log.Depth("r"))
		b.Close()
	})
}

// A queue cannot be deleted while a scheduled message would recreate it.
func TestDeleteQueueRejectsScheduledTarget(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	c := attach(t, b)
	c.publish(t, "q", 1, 1)
	c.scheduleMessage(t, "q", "x", deliverytime.Plan{Delay: 300_000})
	_, err := b.Admin().Remove(t.Context(), "q", nil, nil)
	require.NoError(t, err)
	require.ErrorIs(t, b.Admin().DeleteQueue(t.Context(), "q"), broker.ErrInUse)
	_, err = b.Admin().RemoveSchedules(t.Context(), adminapi.ScheduleFilter{Queue: "q"})
	require.NoError(t, err)
	require.NoError(t, b.Admin().DeleteQueue(t.Context(), "q"))
}

// Operators cannot purge the internal schedule queue, because that would race with deliveries.
func TestScheduleQueueCannotBePurged(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	attach(t, b).scheduleMessage(t, "q", "x", deliverytime.Plan{Delay: 300_000})
	_, err := b.Admin().Remove(t.Context(), destination.Schedule, nil, nil)
	require.ErrorIs(t, err, broker.ErrNoQueue)
	_, err = b.Admin().Browse(destination.Schedule, adminapi.Browse{Limit: 1})
	require.ErrorIs(t, err, broker.ErrNoQueue)
}

func TestSnapshotNamesDurableSubscriptionWithoutMessages(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	c := attach(t, b)
	c.sess.Identity.SetClientID("app")
	c.listen(t, broker.SubscribeOptions{From: destinations(t, "/topic/t"), Durable: "s"})
	rows := b.Admin().Snapshot()
	require.Len(t, rows, 1)
	require.Equal(t, "durable:app:s", rows[0].Label())
}

func TestDurableSubscriptionHasOneName(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	a := b.Admin()
	const first, second = "durable:a:b%3Ac", "durable:a:b:c"
	for _, id := range [][3]string{{"a", "b:c", first}, {"a:b", "c", second}} {
		c := attach(t, b)
		c.sess.Identity.SetClientID(id[0])
		c.listen(t, broker.SubscribeOptions{From: destinations(t, "/topic/t"), Durable: id[1]})
		eventually(t, "the consumer is listed under the name", func() bool {
			consumers, _ := c.sess.Consumers(id[2])
			return len(consumers) == 1
		})
		require.NoError(t, c.sess.Close(false))
	}
	listed := func() (rows []string) {
		for _, q := range a.Snapshot() {
			rows = append(rows, fmt.Sprint(q.Name, " ", q.Paused))
		}
		return rows
	}
	require.NoError(t, a.PauseQueue(t.Context(), first, true))
	require.Equal(t, []string{first + " true"}, listed())
	_, err := a.Browse(first, adminapi.Browse{Limit: 1})
	require.NoError(t, err)
	_, err = a.Remove(t.Context(), first, nil, nil)
	require.NoError(t, err)
	require.ErrorContains(t, a.DeleteQueue(t.Context(), first), "baton subscription delete")
	_, err = a.Publish(t.Context(), first, record.Message{})
	require.ErrorContains(t, err, "reserved for a durable subscription")

	require.NoError(t, a.RemoveDurable(t.Context(), "a", "b:c", 0))
	eventually(t, "the pause ends with the subscription", func() bool { return len(listed()) == 0 })
	require.ErrorIs(t, a.PauseQueue(t.Context(), first, true), broker.ErrNoQueue)
}

func TestPreviewPredictsTheResult(t *testing.T) {
	b := brokertest.NewLog().Broker(t)
	put(t, b, "q", 4, "a", "b", "c")
	c := attach(t, b)
	c.subscribe(t, "q", broker.Individual, 1)
	c.next(t, 1)
	preview := b.Admin().Preview()
	require.ErrorContains(t, preview.DeleteQueue(t.Context(), "q"), "1 consumers")
	_, err := preview.Move(t.Context(), "q", "a.>", nil, nil)
	require.ErrorIs(t, err, broker.ErrDestination)
	purged, err := preview.Remove(t.Context(), "q", nil, nil)
	require.NoError(t, err)
	predicted, err := preview.Move(t.Context(), "q", "r", nil, nil)
	require.NoError(t, err)
	require.Len(t, browse(t, b, "q", 10), 3)

	moved, err := b.Admin().Move(t.Context(), "q", "r", nil, nil)
	require.NoError(t, err)
	require.NotEmpty(t, predicted.End)
	moved.End = predicted.End // only a preview has it
	require.Equal(t, moved, predicted)
	require.Equal(t, moved, purged)
	require.Equal(t, []uint64{2, 1}, []uint64{moved.Done, moved.Unacked})
	require.NoError(t, preview.DeleteQueue(t.Context(), "r"))
	require.Len(t, browse(t, b, "r", 10), 2)
}
