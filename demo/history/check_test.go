package history_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/history"
)

const (
	queue = "/queue/a"
	other = "/queue/b"
	topic = "/topic/t"
)

func ms(n int) time.Duration { return time.Duration(n) * time.Millisecond }

// op returns an operation that lasts one millisecond.
func op(at int, o history.Outcome) history.Operation {
	return history.Operation{Began: ms(at), Ended: ms(at + 1), Outcome: o}
}

// sent returns a message that was sent at the given time and has the given deliveries.
func sent(at int, o history.Outcome, came ...*history.Delivery) *history.Message {
	return &history.Message{
		Number:     at,
		To:         []string{queue},
		Times:      1,
		Sends:      []history.Operation{op(at, o)},
		Deliveries: came,
	}
}

// delivery returns a delivery of the copy with the given broker ID.
func delivery(at int, id string, connection int, settled ...*history.Settlement) *history.Delivery {
	return &history.Delivery{
		At:          ms(at),
		Place:       queue,
		ID:          id,
		Connection:  connection,
		Redelivered: at >= 30,
		Settled:     settled,
	}
}

func ack(at int, o history.Outcome) *history.Settlement {
	return &history.Settlement{Operation: op(at, o)}
}

func nack(at int) *history.Settlement {
	return &history.Settlement{Operation: op(at, history.Done), Nack: true}
}

func inTransaction(t *history.Transaction, s *history.Settlement) *history.Settlement {
	s.Transaction = t
	return s
}

func from(place string, d *history.Delivery) *history.Delivery {
	d.Place = place
	return d
}

func dead(d *history.Delivery, count int, expired bool) *history.Delivery {
	d.Dead = &history.DeadLetterInfo{Count: count, Expired: expired}
	return d
}

func commit(at int, o history.Outcome, in ...*history.Message) *history.Transaction {
	t := &history.Transaction{Operation: op(at, o)}
	for _, m := range in {
		m.Transaction = t
	}
	return t
}

// In these histories, messages are sent at 10 ms, delivered from 20 ms, and redelivered from 30 ms.
func TestCheckFindsViolations(t *testing.T) {
	const done, doubt, refused = history.Done, history.InDoubt, history.Refused
	good := func() *history.Delivery { return delivery(20, "x", 1, ack(21, done)) }
	schedule := func(o history.Outcome, at ...int) *history.Message {
		return edit(sent(10, o), func(m *history.Message) {
			m.Delay, m.Period, m.Times = ms(100), ms(50), 3
			for i, at := range at {
				m.Deliveries = append(m.Deliveries, delivery(at, string(rune('x'+i)), 1, ack(at+1, done)))
			}
		})
	}
	pair := func(o history.Outcome, first, second bool) []*history.Message {
		a, b := sent(10, o), sent(11, o)
		commit(12, o, a, b)
		if first {
			a.Deliveries = append(a.Deliveries, delivery(20, "x", 1, ack(21, done)))
		}
		if second {
			b.Deliveries = append(b.Deliveries, delivery(20, "y", 1, ack(21, done)))
		}
		return []*history.Message{a, b}
	}
	move := func(o history.Outcome, again bool, arrived bool) []*history.Message {
		moved := edit(sent(22, o), func(m *history.Message) { m.To = []string{other} })
		tx := commit(23, o, moved)
		if arrived {
			moved.Deliveries = append(moved.Deliveries, from(other, delivery(25, "y", 2, ack(26, done))))
		}
		m := sent(10, done, delivery(20, "x", 1, inTransaction(tx, ack(22, o))))
		if again {
			m.Deliveries = append(m.Deliveries, delivery(30, "x", 3, ack(31, done)))
		}
		return []*history.Message{m, moved}
	}
	toBoth := func(o history.Outcome, came ...*history.Delivery) *history.Message {
		return edit(sent(10, o, came...), func(m *history.Message) { m.To = []string{queue, other} })
	}
	refusals := func(n int) (all []*history.Delivery) {
		for i := range n {
			all = append(all, delivery(20+i, "x", i, nack(20+i)))
		}
		return all
	}
	expiring := func(came ...*history.Delivery) *history.Message {
		return edit(sent(10, done, came...), func(m *history.Message) { m.Expires = ms(100) })
	}
	is := func(kinds ...string) []string { return kinds }
	for name, c := range map[string]struct {
		history []*history.Message
		want    []string
	}{
		"confirmed message is delivered":    {[]*history.Message{sent(10, done, good())}, nil},
		"confirmed message is lost":         {[]*history.Message{sent(10, done)}, is(history.Lost)},
		"in-doubt message is not delivered": {[]*history.Message{sent(10, doubt)}, nil},
		"in-doubt message is delivered":     {[]*history.Message{sent(10, doubt, good())}, nil},
		"in-doubt send is retried and confirmed": {
			[]*history.Message{edit(sent(10, doubt, good()), func(m *history.Message) {
				m.Sends = append(m.Sends, op(15, done))
			})},
			nil,
		},
		"rejected message is not delivered": {[]*history.Message{sent(10, refused)}, nil},
		"rejected message is delivered": {
			[]*history.Message{sent(10, refused, good())},
			is(history.NotRefused),
		},
		"message is stored twice": {
			[]*history.Message{sent(10, done, good(), delivery(22, "y", 1, ack(23, done)))},
			is(history.Twice),
		},
		"message is delivered from the wrong queue": {
			[]*history.Message{sent(10, done, good(), from(other, delivery(22, "x", 1, ack(23, done))))},
			is(history.Phantom),
		},
		"message body is corrupt": {
			[]*history.Message{sent(10, done, edit(good(), func(d *history.Delivery) { d.Corrupt = true }))},
			is(history.Corrupted),
		},

		"redelivery after a consumer disconnects": {
			[]*history.Message{sent(10, done, delivery(20, "x", 1), delivery(30, "x", 2, ack(31, done)))},
			nil,
		},
		"redelivery after an unconfirmed ACK": {
			[]*history.Message{sent(10, done, delivery(20, "x", 1, ack(21, doubt)), delivery(30, "x", 2, ack(31, done)))},
			nil,
		},
		"no redelivery after an unconfirmed ACK": {
			[]*history.Message{sent(10, done, delivery(20, "x", 1, ack(21, doubt)))},
			nil,
		},
		"missing redelivery after a consumer disconnects": {
			[]*history.Message{sent(10, done, delivery(20, "x", 1))},
			is(history.Lost),
		},
		"missing redelivery after a NACK": {
			[]*history.Message{sent(10, done, delivery(20, "x", 1, nack(21)))},
			is(history.Lost),
		},
		"missing redelivery after a rejected ACK": {
			[]*history.Message{sent(10, done, delivery(20, "x", 1, ack(21, refused)))},
			is(history.Lost),
		},
		"redelivery after a confirmed ACK": {
			[]*history.Message{sent(10, done, good(), delivery(30, "x", 2, ack(31, done)))},
			is(history.AfterAck),
		},
		"concurrent delivery to two consumers": {
			[]*history.Message{sent(10, done, delivery(20, "x", 1, ack(25, done)), delivery(21, "x", 2, ack(24, refused)))},
			is(history.AfterAck, history.Lost),
		},
		"disconnecting consumer reads a message after its redelivery": {
			[]*history.Message{sent(10, done, good(), edit(delivery(21, "x", 2), func(d *history.Delivery) { d.Left = true }))},
			nil,
		},
		"message reaches only a disconnecting consumer": {
			[]*history.Message{sent(10, done, edit(delivery(21, "x", 2), func(d *history.Delivery) { d.Left = true }))},
			is(history.Lost),
		},
		"redelivery lacks the redelivered flag": {
			[]*history.Message{sent(10, done, delivery(20, "x", 1, nack(21)), delivery(22, "x", 1, ack(23, done)))},
			is(history.Unmarked),
		},

		"committed transaction is delivered":                    {pair(done, true, true), nil},
		"committed transaction loses a message":                 {pair(done, true, false), is(history.Lost)},
		"aborted transaction is not delivered":                  {pair(refused, false, false), nil},
		"aborted transaction delivers a message":                {pair(refused, true, false), is(history.NotRefused)},
		"in-doubt COMMIT takes full effect":                     {pair(doubt, true, true), nil},
		"in-doubt COMMIT has no effect":                         {pair(doubt, false, false), nil},
		"in-doubt COMMIT takes partial effect":                  {pair(doubt, false, true), is(history.Torn)},
		"committed move between queues succeeds":                {move(done, false, true), nil},
		"committed move leaves the message in the source queue": {move(done, true, true), is(history.AfterAck)},
		"aborted move keeps the message in the source queue":    {move(refused, true, false), nil},
		"aborted move loses the message":                        {move(refused, false, false), is(history.Lost)},
		"in-doubt move takes full effect":                       {move(doubt, false, true), nil},
		"in-doubt move has no effect":                           {move(doubt, true, false), nil},
		"in-doubt move leaves the message in both queues":       {move(doubt, true, true), is(history.Torn)},
		"in-doubt move loses the message":                       {move(doubt, false, false), is(history.Torn)},
		"send to two queues reaches both":                       {[]*history.Message{toBoth(done, good(), from(other, good()))}, nil},
		"send to two queues reaches only one":                   {[]*history.Message{toBoth(done, good())}, is(history.Lost)},
		"in-doubt send to two queues reaches only one":          {[]*history.Message{toBoth(doubt, good())}, is(history.Torn)},

		"scheduled messages arrive on time":  {[]*history.Message{schedule(done, 111, 180, 230)}, nil},
		"scheduled messages arrive late":     {[]*history.Message{schedule(done, 500, 510, 520)}, nil},
		"schedule delivers too few messages": {[]*history.Message{schedule(done, 111, 180)}, is(history.Lost)},
		"schedule delivers too many messages": {
			[]*history.Message{schedule(done, 111, 180, 230, 280)},
			is(history.Twice),
		},
		"schedule delivers no messages": {[]*history.Message{schedule(done)}, is(history.Lost)},
		"scheduled message arrives early": {
			[]*history.Message{schedule(done, 50, 180, 230)},
			is(history.TooEarly),
		},
		"scheduled message repeats before its period elapses": {
			[]*history.Message{schedule(done, 111, 112, 230)},
			is(history.TooEarly),
		},
		"in-doubt schedule delivers no messages":        {[]*history.Message{schedule(doubt)}, nil},
		"in-doubt schedule delivers only some messages": {[]*history.Message{schedule(doubt, 111)}, is(history.Lost)},

		"message is dead-lettered at the redelivery limit": {
			[]*history.Message{sent(10, done, append(refusals(3), dead(delivery(35, "x", 9, ack(36, done)), 3, false))...)},
			nil,
		},
		"message never reaches the dead-letter queue": {[]*history.Message{sent(10, done, refusals(3)...)}, is(history.Lost)},
		"dead letter has the wrong delivery count": {[]*history.Message{sent(10, done,
			append(refusals(3), dead(delivery(35, "x", 9, ack(36, done)), 2, false))...)},
			is(history.DeadLetter)},
		"message is dead-lettered before the redelivery limit": {
			[]*history.Message{sent(10, done, append(refusals(1), dead(delivery(35, "x", 9, ack(36, done)), 3, false))...)},
			is(history.DeadLetter),
		},
		"message is redelivered beyond the limit": {
			[]*history.Message{sent(10, done, append(refusals(5), dead(delivery(35, "x", 9, ack(36, done)), 3, false))...)},
			is(history.DeadLetter),
		},
		"dead letter is redelivered from its original queue": {
			[]*history.Message{sent(10, done,
				append(refusals(3), dead(delivery(35, "x", 9), 3, false), delivery(40, "x", 10, ack(41, done)))...)},
			is(history.DeadLetter),
		},
		"expired message is dead-lettered": {
			[]*history.Message{expiring(dead(delivery(120, "x", 1, ack(121, done)), 0, true))},
			nil,
		},
		"message expires too early": {
			[]*history.Message{expiring(dead(delivery(50, "x", 1, ack(51, done)), 0, true))},
			is(history.DeadLetter),
		},
		"message is delivered long after it expired": {
			[]*history.Message{expiring(delivery(60_000, "x", 1, ack(60_001, done)))},
			is(history.TooLate),
		},

		"messages are delivered in order": {
			[]*history.Message{sent(10, done, delivery(20, "x", 1, ack(21, done))), sent(11, done, delivery(22, "y", 1, ack(23, done)))},
			nil,
		},
		"messages are delivered out of order": {[]*history.Message{
			sent(10, done, delivery(22, "x", 1, ack(23, done))),
			sent(11, done, delivery(20, "y", 1, ack(21, done))),
		},
			is(history.OutOfOrder)},
	} {
		t.Run(name, func(t *testing.T) {
			h := history.History{Messages: c.history, Redeliveries: map[string]int{queue: 2}}
			if len(c.history) == 2 && c.history[0].Transaction == nil && c.history[1].Transaction == nil {
				h.Ordered = map[string]bool{queue: true}
			}
			_, got := h.Check()
			want := map[string]int{}
			for _, kind := range c.want {
				want[kind]++
			}
			require.Equal(t, want, kinds(got), "%v", got)
			for _, v := range got {
				require.NotEmpty(t, v.Story)
			}
		})
	}
}

func edit[T any](v *T, how func(*T)) *T {
	how(v)
	return v
}

func TestCheckAllowsDuplicateResendOnlyWithFullDisk(t *testing.T) {
	const firstAt, resentAt = 10, 20
	twice := []string{history.Twice}
	for name, c := range map[string]struct {
		full   history.Period
		copies int
		want   []string
	}{
		"disk is full between the attempts":     {history.Period{Began: ms(14), Ended: ms(16)}, 2, nil},
		"disk is full during both attempts":     {history.Period{Began: ms(5), Ended: ms(25)}, 2, nil},
		"disk is full before the first attempt": {history.Period{Began: ms(5), Ended: ms(9)}, 2, twice},
		"disk is full after the last attempt":   {history.Period{Began: ms(22), Ended: ms(25)}, 2, twice},
		"more copies than attempts":             {history.Period{Began: ms(14), Ended: ms(16)}, 3, twice},
		"no copy":                               {history.Period{Began: ms(14), Ended: ms(16)}, 0, []string{history.Lost}},
	} {
		t.Run(name, func(t *testing.T) {
			m := sent(firstAt, history.InDoubt)
			m.Sends = append(m.Sends, op(resentAt, history.Done))
			for _, id := range []string{"x", "y", "z"}[:c.copies] {
				m.Deliveries = append(m.Deliveries, delivery(25, id, 1, ack(26, history.Done)))
			}
			h := history.History{Messages: []*history.Message{m}, FullDisks: []history.Period{c.full}}
			_, got := h.Check()
			require.Equal(t, c.want, slices.Collect(maps.Keys(kinds(got))))
		})
	}
}

func TestCheckVerifiesScheduleOfAllowedDuplicates(t *testing.T) {
	for name, c := range map[string]struct {
		arrivals []int
		want     []string
	}{
		"both schedules are on time":       {[]int{111, 121, 161, 171}, nil},
		"a copy arrives before the delay":  {[]int{50, 121, 161, 171}, []string{history.TooEarly}},
		"a copy repeats before its period": {[]int{111, 121, 131, 171}, []string{history.TooEarly}},
	} {
		t.Run(name, func(t *testing.T) {
			m := sent(10, history.InDoubt)
			m.Sends = append(m.Sends, op(20, history.Done))
			m.Delay, m.Period, m.Times = ms(100), ms(50), 2
			for i, at := range c.arrivals {
				m.Deliveries = append(m.Deliveries, delivery(at, string(rune('a'+i)), 1, ack(at+1, history.Done)))
			}
			h := history.History{Messages: []*history.Message{m}, FullDisks: []history.Period{{Ended: ms(30)}}}
			_, got := h.Check()
			require.Equal(t, c.want, slices.Collect(maps.Keys(kinds(got))))
		})
	}
}

// A durable subscription must receive exactly the messages sent after it was created.
func TestCheckSubscriptions(t *testing.T) {
	made := func(at int, o history.Outcome) *history.Subscription {
		return &history.Subscription{Name: "s", Topic: topic, Made: op(at, o), Durable: true}
	}
	for name, c := range map[string]struct {
		s       *history.Subscription
		arrives bool
		want    []string
	}{
		"existing subscription receives the message":                       {made(5, history.Done), true, nil},
		"existing subscription misses the message":                         {made(5, history.Done), false, []string{history.Lost}},
		"subscription created during the send may receive the message":     {made(10, history.Done), true, nil},
		"subscription created during the send may miss the message":        {made(10, history.Done), false, nil},
		"subscription created after the send must not receive the message": {made(15, history.Done), true, []string{history.Phantom}},
		"non-durable subscription may miss the message": {
			&history.Subscription{Name: "s", Topic: topic, Made: op(5, history.Done)},
			false,
			nil,
		},
		"unconfirmed subscription may miss the message": {made(5, history.InDoubt), false, nil},
		"removed subscription may miss the message": {
			&history.Subscription{
				Name:    "s",
				Topic:   topic,
				Made:    op(5, history.Done),
				Removed: op(15, history.Done),
				Durable: true,
			},
			false,
			nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := edit(sent(10, history.Done), func(m *history.Message) { m.To = []string{topic} })
			if c.arrives {
				m.Deliveries = []*history.Delivery{from("s", delivery(20, "x", 1, ack(21, history.Done)))}
			}
			h := history.History{Messages: []*history.Message{m}, Subscriptions: []*history.Subscription{c.s}}
			_, got := h.Check()
			require.Equal(t, c.want, slices.Collect(maps.Keys(kinds(got))))
		})
	}
}

// A transacted message must reach the durable subscriptions that existed at its COMMIT.
func TestCheckSubscriptionsOfTransactedSend(t *testing.T) {
	const sentAt, committedAt = 10, 20
	for name, c := range map[string]struct {
		madeAt int
		want   []string
	}{
		"subscription created before the send must receive the message":   {sentAt - 5, []string{history.Lost}},
		"subscription created before the commit must receive the message": {sentAt + 5, []string{history.Lost}},
		"subscription created after the commit misses the message":        {committedAt + 5, nil},
	} {
		t.Run(name, func(t *testing.T) {
			m := sent(sentAt, history.Done)
			m.To = []string{topic}
			commit(committedAt, history.Done, m)
			s := &history.Subscription{Name: "s", Topic: topic, Made: op(c.madeAt, history.Done), Durable: true}
			h := history.History{Messages: []*history.Message{m}, Subscriptions: []*history.Subscription{s}}
			_, got := h.Check()
			require.Equal(t, c.want, slices.Collect(maps.Keys(kinds(got))))
		})
	}
}

// The ACK of a non-durable subscriber is not replicated, so a stale leader can confirm it.
func TestCheckStaleLeaderAckOfSubscriber(t *testing.T) {
	for durable, want := range map[bool]map[string]int{false: {}, true: {history.TwoLeaders: 1}} {
		m := sent(10, history.Done, from("s", delivery(20, "x", 1, ack(21, history.Done))))
		m.To = []string{topic}
		m.Deliveries[0].Settled[0].Connection = 1
		h := history.History{
			Connections: []history.Connection{{Epoch: 1, Opened: ms(1)}, {Epoch: 2, Opened: ms(15)}},
			Subscriptions: []*history.Subscription{{
				Name:    "s",
				Topic:   topic,
				Made:    op(2, history.Done),
				Durable: durable,
			}},
			Messages: []*history.Message{m},
		}
		_, got := h.Check()
		require.Equal(t, want, kinds(got), "durable: %t", durable)
	}
}

// A stale leader may deliver acknowledged messages, but must not confirm operations.
func TestCheckStaleLeader(t *testing.T) {
	by := func(connection int, s *history.Settlement) *history.Settlement {
		s.Connection = connection
		return s
	}
	for name, c := range map[string]struct {
		last *history.Delivery
		want map[string]int
	}{
		"stale leader may redeliver an acknowledged message": {delivery(40, "x", 1), map[string]int{}},
		"stale leader must not confirm an ACK": {
			delivery(40, "x", 1, by(1, ack(41, history.Done))),
			map[string]int{history.TwoLeaders: 1},
		},
		"new leader must not redeliver an acknowledged message": {
			delivery(40, "x", 2, by(2, ack(41, history.Done))),
			map[string]int{history.AfterAck: 1},
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := history.History{
				Connections: []history.Connection{{Epoch: 1, Opened: ms(5)}, {Epoch: 2, Opened: ms(15)}},
				Messages:    []*history.Message{sent(10, history.Done, delivery(20, "x", 2, by(2, ack(21, history.Done))), c.last)},
			}
			_, got := h.Check()
			require.Equal(t, c.want, kinds(got), "%v", got)
		})
	}
}

// In auto-acknowledge mode, messages in flight may be lost with the connection.
func TestCheckAutoAcknowledge(t *testing.T) {
	h := history.History{
		Messages: []*history.Message{sent(10, history.Done)},
		Auto:     map[string]bool{queue: true},
		Losses:   map[string]int{},
	}
	_, got := h.Check()
	require.Equal(t, map[string]int{history.Lost: 1}, kinds(got))
	h.Losses[queue]++
	_, got = h.Check()
	require.Empty(t, got)

	// Only a later leader may redeliver an auto-acknowledged message.
	h.Connections = []history.Connection{
		{Epoch: 1, Opened: ms(1)},
		{Epoch: 1, Opened: ms(2)},
		{Epoch: 2, Opened: ms(25)},
	}
	settled := ack(21, history.Done)
	settled.Auto = true
	h.Messages = []*history.Message{sent(10, history.Done, delivery(20, "x", 1, settled), delivery(30, "x", 3, ack(31, history.Done)))}
	_, got = h.Check()
	require.Empty(t, got)
	h.Messages = []*history.Message{sent(10, history.Done, delivery(20, "x", 1, settled), delivery(22, "x", 2, ack(31, history.Done)))}
	_, got = h.Check()
	require.NotEmpty(t, got)
}

func TestCheckReportsDeliveryOfUnsentMessage(t *testing.T) {
	h := history.History{Unknown: []*history.Delivery{delivery(20, "x", 1)}}
	_, got := h.Check()
	require.Equal(t, map[string]int{history.Phantom: 1}, kinds(got))
}

func TestMissingCountsConfirmedCopies(t *testing.T) {
	h := history.History{Messages: []*history.Message{
		sent(10, history.Done),
		sent(11, history.InDoubt),
		sent(12, history.Done, delivery(20, "x", 1)),
	}}
	require.Equal(t, 1, h.Missing())
}

func TestOutageIsLongestConfirmationGap(t *testing.T) {
	h := history.History{Messages: []*history.Message{
		sent(70, history.Done),
		sent(10, history.Done),
		sent(30, history.InDoubt),
		sent(40, history.Refused),
	}}
	require.Equal(t, ms(60), h.LongestGap())
}

// kinds counts violations by kind.
func kinds(vs []history.Violation) map[string]int {
	n := map[string]int{}
	for _, v := range vs {
		n[v.Kind]++
	}
	return n
}
