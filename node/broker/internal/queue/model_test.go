package queue_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker/budget"
	"baton/node/broker/internal/queue"
	"baton/store/record"
)

// model is the reference for a queue: ordered messages, each with at most one consumer.
type model struct {
	w       *harness
	rng     *rand.Rand
	with    map[string]*client // consumer of each delivered message
	acked   map[string]bool
	clients []*client
	acking  [][]*queue.Message // acks that are proposed but not committed
	holds   []hold             // messages held by open transactions
	later   map[string]bool    // requeued messages, which may be deferred
	tx      uint64
	strict  bool // without selectors and groups, the delivery order is predictable
}

type hold struct {
	how  queue.Settlement
	list []*queue.Message
	ids  map[string]bool // an ack outside the transaction also covers the messages that it holds
}

// delivered checks a delivery against the model.
func (m *model) delivered(d queue.Delivery) {
	id := d.Content.ID
	require.Nil(m.w.t, m.with[id], "%s is with two consumers", id)
	require.False(m.w.t, m.acked[id], "%s comes after its ack", id)
	c := d.Consumer.Data.(*client)
	if c.wants != nil {
		require.True(m.w.t, c.wants(d.Content), "%s is not wanted", id)
	}
	m.with[id] = c
	if !m.strict {
		return
	}
	seq := m.seqOf(d)
	for k, x := range m.w.live { // no ready message may precede the delivered one
		before := k.priority > d.Content.Priority || k.priority == d.Content.Priority && k.seq < seq
		if before && m.with[x.ID] == nil && !m.later[x.ID] {
			require.Failf(m.w.t, "wrong order", "%s went before %s", id, x.ID)
		}
	}
}

func (m *model) seqOf(d queue.Delivery) record.Sequence {
	for k, x := range m.w.live {
		if x.ID == d.Content.ID {
			return k.seq
		}
	}
	m.w.t.Fatalf("%s is not in the index", d.Content.ID)
	return 0
}

// step performs a random event that is valid in any state.
func (m *model) step() {
	w, rng := m.w, m.rng
	switch n := rng.IntN(100); {
	case n < 30 && len(w.live) < 400:
		x := record.Message{}
		if !m.strict && rng.IntN(3) == 0 {
			x = grouped(strconv.Itoa(rng.IntN(4)))
		}
		x.Headers = append(x.Headers, record.HeaderField{Name: "k", Value: strconv.Itoa(rng.IntN(3))})
		w.enqueue([]uint8{4, 4, 4, 0, 9}[rng.IntN(5)], x)
	case n < 32 && len(m.clients) < 6 && !m.strict:
		m.clients = append(m.clients, w.selectText(fmt.Sprint("k = ", rng.IntN(3)), 1+rng.IntN(12)))
	case n < 35 && len(m.clients) < 6:
		c := w.consumer(1+rng.IntN(12), func(o *queue.Options) {
			o.Priority, o.AckWindow = rng.IntN(2), 1+rng.IntN(20)
			o.Cumulative = rng.IntN(3) == 0
			o.Selective = !m.strict && rng.IntN(3) == 0
			o.Exclusive = !m.strict && rng.IntN(10) == 0
		})
		k := 2 + rng.IntN(3)
		if c.Selective {
			c.wants = func(x *record.Message) bool { return (len(x.ID)+int(x.ID[len(x.ID)-1]))%k == 0 }
		}
		c.room = rng.IntN(30)
		m.clients = append(m.clients, c)
	case n < 38 && len(m.clients) > 0:
		m.remove(rng.IntN(len(m.clients)), []queue.Reason{queue.Left, queue.Lost}[rng.IntN(2)])
	case n < 75 && len(m.clients) > 0:
		m.settle(m.clients[rng.IntN(len(m.clients))])
	case n < 85 && len(m.acking) > 0:
		m.outcome()
	case n < 90 && len(m.holds) > 0:
		m.endTransaction()
	case n < 95 && len(m.clients) > 0:
		c := m.clients[rng.IntN(len(m.clients))]
		c.room += rng.IntN(30)
		w.q.Unblock(c.Consumer)
	default:
		w.now = w.now.Add(time.Duration(rng.IntN(2000)) * time.Millisecond)
		w.q.Tick(w.now)
	}
}

func (m *model) remove(i int, why queue.Reason) {
	c := m.clients[i]
	m.clients = slices.Delete(m.clients, i, i+1)
	for id, owner := range m.with {
		if owner == c && !m.isHeld(id) {
			delete(m.with, id)
		}
	}
	m.w.q.Remove(c.Consumer, why, queue.All, m.w.now)
}

// isHeld reports whether a message is acking or held by a transaction, so that removing its
// consumer does not requeue it.
func (m *model) isHeld(id string) bool {
	if slices.ContainsFunc(m.holds, func(h hold) bool { return h.ids[id] }) {
		return true
	}
	return slices.ContainsFunc(m.acking, func(list []*queue.Message) bool {
		return slices.ContainsFunc(list, func(x *queue.Message) bool { return x.ID == id })
	})
}

func (m *model) settle(c *client) {
	var mine []queue.Delivery
	for _, d := range c.got {
		if c.Has(d.Tag) {
			mine = append(mine, d)
		}
	}
	if len(mine) == 0 {
		return
	}
	d := mine[m.rng.IntN(len(mine))]
	how := queue.Settlement{}
	switch m.rng.IntN(10) {
	case 0:
		how.Requeue = true
	case 1, 2, 3:
		m.tx++
		how = queue.Settlement{Requeue: m.rng.IntN(4) == 0, Tx: m.tx}
	}
	list, err := m.w.q.Settle(c.Consumer, queue.Ref{Tag: d.Tag}, how, m.w.now)
	switch {
	case err != nil:
		require.True(m.w.t, m.isHeld(d.Content.ID), "%s is not settled", d.Content.ID)
	case how.Tx != 0:
		h := hold{how, list, map[string]bool{}}
		for _, x := range list {
			h.ids[x.ID] = true
		}
		m.holds = append(m.holds, h)
	case how.Requeue:
		for _, x := range list {
			m.back(x)
		}
	default:
		for _, x := range list {
			for _, h := range m.holds {
				delete(h.ids, x.ID)
			}
		}
		m.acking = append(m.acking, list)
	}
}

// back records that a message was requeued.
func (m *model) back(x *queue.Message) {
	delete(m.with, x.ID)
	if m.w.policy.Redelivery.Delay > 0 {
		m.later[x.ID] = true
	}
}

// outcome ends the proposal of an ack.
func (m *model) outcome() {
	i := m.rng.IntN(len(m.acking))
	list := m.acking[i]
	m.acking = slices.Delete(m.acking, i, i+1)
	if m.rng.IntN(10) == 0 {
		for _, x := range list {
			delete(m.with, x.ID)
		}
		m.w.q.AckRefused(list, m.w.now)
		return
	}
	for _, x := range list {
		m.acked[x.ID] = true
		delete(m.with, x.ID)
	}
	m.w.commit(list)
}

func (m *model) endTransaction() {
	i := m.rng.IntN(len(m.holds))
	h := m.holds[i]
	m.holds = slices.Delete(m.holds, i, i+1)
	commit := m.rng.IntN(2) == 0
	switch {
	case commit && h.how.Requeue:
		for _, x := range h.list {
			if h.ids[x.ID] {
				m.back(x)
			}
		}
		m.w.q.RequeueHeld(h.how.Tx, h.list, m.w.now)
	case commit:
		acked, _ := m.w.q.AckHeld(h.how.Tx, h.list)
		m.acking = append(m.acking, acked)
	default:
		for _, x := range h.list {
			if h.ids[x.ID] && !slices.Contains(m.clients, m.with[x.ID]) {
				delete(m.with, x.ID)
			}
		}
		m.w.q.Restore(h.how.Tx, h.list, true, m.w.now)
	}
}

// In random histories, no message has two consumers or is delivered after its ack. Order is
// preserved, and all messages are eventually consumed.
func TestQueueMatchesModel(t *testing.T) {
	seed := batontest.Seed(t)
	runs := 300 / batontest.ExhaustiveStride(3)
	if !batontest.LongEnabled() {
		runs = 12
	}
	for run := range runs {
		name := fmt.Sprintf("history %d", run)
		m := &model{
			rng:    rand.New(rand.NewPCG(seed+uint64(run), 0)),
			with:   map[string]*client{},
			acked:  map[string]bool{},
			later:  map[string]bool{},
			strict: run%2 == 0,
		}
		m.w = newHarness(t, func(c *queue.Config) {
			c.Window = 1 + m.rng.IntN(20)
			c.IndexBudget = budget.New("test", 1<<(12+run%3))
		})
		m.w.policy.Redelivery.Max = -1
		m.w.policy.Redelivery.Delay = time.Duration(m.rng.IntN(2)) * time.Second
		m.w.delivered = m.delivered
		func() {
			defer func() {
				if t.Failed() {
					t.Log(name)
				}
			}()
			m.history()
		}()
	}
}

func (m *model) history() {
	between := m.step
	if m.strict {
		between = func() { // interleaved events make the order unpredictable
			if m.rng.IntN(2) == 0 && len(m.acking) > 0 {
				m.outcome()
			}
		}
	}
	for range 400 {
		m.step()
		if m.rng.IntN(3) == 0 {
			m.w.run(between)
		}
	}
	for len(m.clients) > 0 {
		m.remove(0, queue.Left)
	}
	for len(m.holds) > 0 {
		m.endTransaction()
	}
	for len(m.acking) > 0 {
		m.outcome()
	}
	c := m.w.consumer(1 << 20)
	if !m.strict && m.rng.IntN(2) == 0 { // the index must still contain every message
		m.w.q.Remove(c.Consumer, queue.Left, queue.All, m.w.now)
		c = m.w.selectText("k = 0 OR k = 1 OR k = 2", 1<<20)
	}
	m.w.now = m.w.now.Add(time.Hour)
	m.w.q.Tick(m.w.now)
	m.w.run(nil)
	left := make([]string, 0, len(m.w.live))
	for _, x := range m.w.live {
		left = append(left, x.ID)
	}
	got := ids(c.got)
	slices.SortFunc(left, cmp.Compare[string])
	slices.SortFunc(got, cmp.Compare[string])
	require.Equal(m.w.t, len(left), len(got), "messages that nobody is given: %v, %v", left, got)
}
