package torture

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/demo/history"
	"baton/node/pkg/sleep"
	"baton/node/protocol/stomp"
)

// producer sends a random mix of messages. It is not safe for concurrent use.
type producer struct {
	w      *workers
	rng    *rand.Rand
	conn   *conn
	name   string // prefix of the deduplication IDs of this producer
	nextID int
}

// draft is a message that has not been sent yet.
type draft struct {
	m       *history.Message
	body    []byte
	headers []header
	dedup   bool // use a deduplication ID, and resend the message while its outcome is unknown
}

// runProduce sends messages until the first context is cancelled. It retries an in-doubt send until
// the second context is cancelled. Without a generator function, the messages are random.
func (p *producer) runProduce(load, hard context.Context, every time.Duration, next func() draft) {
	defer func() {
		if p.conn != nil {
			p.conn.Close()
		}
	}()
	for sleep.For(load, time.Duration(float64(every)*(0.5+p.rng.Float64()))) {
		if !p.ensureConnected(load) {
			return
		}
		if next != nil {
			p.send(hard, next())
			continue
		}
		switch n := p.rng.IntN(100); {
		case n < 18:
			p.sendTransaction()
		case n < 20: // close the socket without DISCONNECT
			p.conn.Close()
		default:
			p.send(hard, p.randomDraft())
		}
	}
}

// ensureConnected reconnects if necessary. It returns false if ctx is cancelled first.
func (p *producer) ensureConnected(ctx context.Context) bool {
	if p.conn != nil {
		select {
		case <-p.conn.Done():
		default:
			return true
		}
	}
	c, err := p.w.dial(ctx, "")
	if err != nil {
		return false
	}
	c.Start(func(*stomp.Frame) {})
	p.conn = c
	return true
}

// randomDraft returns a message with a random destination, body and headers.
func (p *producer) randomDraft() draft {
	d := draft{m: &history.Message{To: []string{p.randomQueue()}}, dedup: p.rng.IntN(2) == 0}
	switch n := p.rng.IntN(100); {
	case n < 25:
		p.addSchedule(&d)
	case n < 35:
		d.m.To, d.dedup = []string{topic}, false // no retries, because topic subscribers could receive the message twice
	case n < 38:
		d.m.To = []string{autoQueue}
	case n < 42:
		d.m.To = queues
	case n < 47:
		d.m.To = []string{p.randomQueue(), topic}
		d.dedup = false
	case n < 57:
		if p.rng.IntN(2) == 0 {
			d.m.To = []string{backlogQueue}
		}
		p.addExpiry(&d)
	case n < 60:
		p.addExtremeHeaders(&d)
	case n < 80:
		p.addFanOut(&d)
	}
	p.addPayload(&d)
	return d
}

func (p *producer) randomQueue() string { return queues[p.rng.IntN(len(queues))] }

// addFanOut addresses the message to several destinations, of which at least one has no consumer
// until the drain.
func (p *producer) addFanOut(d *draft) {
	d.m.To = [][]string{
		{fanOutTopic},
		{virtualTopic},
		{p.randomQueue(), backlogQueue},
		{fanOutTopic, virtualTopic, p.randomQueue()},
	}[p.rng.IntN(4)]
	if p.rng.IntN(5) == 0 {
		p.addExpiry(d)
	}
}

// addExpiry makes the message expire within a few seconds.
func (p *producer) addExpiry(d *draft) {
	d.m.Expires = p.w.rec.now() + time.Duration(50+p.rng.IntN(3000))*time.Millisecond
	d.headers = append(d.headers, header{
		Name:  "expires",
		Value: strconv.FormatInt(p.w.rec.began.Add(d.m.Expires).UnixMilli(), 10),
	})
}

// addSchedule adds headers that delay the delivery by up to a few seconds. The delays are random,
// so scheduled messages become due in a different order than they were sent.
func (p *producer) addSchedule(d *draft) {
	ms := func(name string, low, high int) time.Duration {
		n := low + p.rng.IntN(high-low)
		d.headers = append(d.headers, header{Name: name, Value: strconv.Itoa(n)})
		return time.Duration(n) * time.Millisecond
	}
	d.m.Times = 1
	if p.rng.IntN(4) > 0 {
		d.m.Delay = ms("AMQ_SCHEDULED_DELAY", 1, 4000)
	}
	if d.m.Delay == 0 || p.rng.IntN(2) == 0 {
		d.m.Period = ms("AMQ_SCHEDULED_PERIOD", 1, 1000)
		d.m.Times += int(ms("AMQ_SCHEDULED_REPEAT", 0, 5) / time.Millisecond)
	}
}

// addExtremeHeaders sets the timestamp or expiry header to a boundary value. The broker may reject
// the message.
func (p *producer) addExtremeHeaders(d *draft) {
	d.m.About = "extreme numbers"
	end := func() string {
		return []string{
			"0",
			"1",
			"-1",
			"2147483648",
			strconv.Itoa(math.MaxInt64 - 1),
			strconv.Itoa(math.MaxInt64),
			"9223372036854775808",
		}[p.rng.IntN(7)]
	}
	if p.rng.IntN(2) == 0 {
		d.headers = append(d.headers, header{Name: "timestamp", Value: end()})
	} else { // Long.MAX_VALUE, which Java clients use for "never"
		d.headers = append(d.headers, header{Name: "expires", Value: strconv.Itoa(math.MaxInt64)})
	}
	if p.rng.IntN(2) == 0 {
		p.addSchedule(d)
	}
}

// addPayload gives the message a random body and occasionally an unusual header.
func (p *producer) addPayload(d *draft) {
	size := p.rng.IntN(400)
	if p.rng.IntN(200) == 0 {
		limit := []int{1 << 20, 3 << 20, 16 << 20}[p.rng.IntN(3)]
		if slices.ContainsFunc(d.m.To, func(to string) bool { return to == backlogQueue || fanOutSubscribers[to] != nil }) {
			limit = 3 * segmentSize // compaction starts only if most of the log is obsolete
		}
		size = p.rng.IntN(limit)
		d.m.About = fmt.Sprintf("%d bytes", size)
	}
	d.body = make([]byte, size)
	for i := range d.body {
		d.body[i] = byte(p.rng.Uint32())
	}
	switch p.rng.IntN(20) {
	case 0:
		d.headers = append(d.headers, header{
			Name:  "odd: name\n",
			Value: "\\:\r\n" + strings.Repeat("é", p.rng.IntN(500)),
		})
	case 1:
		d.headers = append(d.headers, header{Name: "priority", Value: strconv.Itoa(p.rng.IntN(10))})
	}
}

// send sends a message. A message with a deduplication ID is retried until its outcome is known or
// the context is cancelled.
func (p *producer) send(hard context.Context, d draft) {
	p.w.rec.addMessage(d.m)
	headers := append(p.w.rec.identityHeaders(d.m, d.body), d.headers...)
	headers = append(headers, header{Name: "destination", Value: strings.Join(d.m.To, ",")})
	d.dedup = d.dedup && p.w.dedup.reserve(d.m)
	if d.dedup {
		defer p.w.dedup.release(d.m)
		headers = append(headers, p.dedupID())
	}
	for {
		op := p.w.rec.beginOperation(p.conn)
		outcome, err := p.conn.request(stomp.CmdSend, d.body, headers...)
		p.w.endRequest(&op, outcome, err)
		d.m.Sends = append(d.m.Sends, op)
		if outcome != history.InDoubt || !d.dedup || !p.ensureConnected(hard) {
			return
		}
	}
}

func (p *producer) dedupID() header {
	p.nextID++
	return header{Name: "baton-dedup-id", Value: fmt.Sprintf("%s-%d", p.name, p.nextID)}
}

// sendTransaction sends up to five messages in a transaction, and then commits or aborts it at
// random.
func (p *producer) sendTransaction() {
	t := p.w.beginTransaction(p.conn)
	for range 1 + p.rng.IntN(5) {
		d := p.randomDraft()
		d.dedup = d.dedup && p.rng.IntN(2) == 0 // the ID is optional here, because transactional sends are never retried
		var more []header
		if d.dedup && p.w.dedup.reserve(d.m) {
			p.w.dedup.release(d.m)
			more = append(more, p.dedupID())
		}
		p.w.sendInTransaction(t, d, more...)
	}
	t.finish(p.rng.IntN(5) > 0)
}

// transaction is an open STOMP transaction.
type transaction struct {
	w        *workers
	c        *conn
	t        *history.Transaction
	id       header
	messages []*history.Message
}

// beginTransaction opens a transaction. The history treats it as aborted until COMMIT is sent.
func (w *workers) beginTransaction(c *conn) *transaction {
	t := &transaction{
		w:  w,
		c:  c,
		t:  &history.Transaction{},
		id: header{Name: "transaction", Value: fmt.Sprintf("t%d", w.rec.now())},
	}
	t.t.Operation = w.rec.beginOperation(c)
	t.t.Outcome = history.Refused
	c.sendAsync(stomp.CmdBegin, nil, t.id) // the COMMIT request reports any failure
	return t
}

// sendInTransaction sends a message in a transaction, without waiting for a receipt.
func (w *workers) sendInTransaction(t *transaction, d draft, more ...header) {
	d.m.Transaction, d.m.Sends = t.t, []history.Operation{w.rec.beginOperation(t.c)}
	w.rec.addMessage(d.m)
	headers := append(w.rec.identityHeaders(d.m, d.body), d.headers...)
	headers = append(headers, header{Name: "destination", Value: strings.Join(d.m.To, ",")}, t.id)
	t.c.sendAsync(stomp.CmdSend, d.body, append(headers, more...)...)
	t.messages = append(t.messages, d.m)
}

// finish commits or aborts the transaction and returns the outcome.
func (t *transaction) finish(commit bool) history.Outcome {
	if !commit {
		_, _ = t.c.request(stomp.CmdAbort, nil, t.id) // the transaction is aborted regardless of the response
		t.t.Ended = t.w.rec.now()
		return history.Refused
	}
	t.t.Began = t.w.rec.now()
	t.t.Outcome = history.InDoubt
	outcome, err := t.c.request(stomp.CmdCommit, nil, t.id)
	if outcome == history.Refused { // count equal refusals of different transactions together
		err = errors.New(strings.ReplaceAll(err.Error(), t.id.Value, "ID"))
	}
	t.w.endRequest(&t.t.Operation, outcome, err)
	for _, m := range t.messages {
		m.Sends[0].Ended, m.Sends[0].Outcome = t.t.Ended, outcome
	}
	return outcome
}
