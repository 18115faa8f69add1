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

// runProduce sends messages, on average one per interval, until loadCtx is cancelled. It retries an in-doubt
// send until retryCtx is cancelled. If next is nil, it chooses random messages, transactions and disconnects.
func (p *producer) runProduce(loadCtx, retryCtx context.Context, interval time.Duration, next func() draft) {
	defer func() {
		if p.conn != nil {
			p.conn.Close()
		}
	}()
	randomInterval := func() time.Duration { return time.Duration(float64(interval) * (0.5 + p.rng.Float64())) }
	for sleep.For(loadCtx, randomInterval()) {
		if !p.ensureConnected(loadCtx) {
			return
		}
		if next != nil {
			p.send(retryCtx, next())
			continue
		}
		switch percent := p.rng.IntN(100); {
		case percent < 18:
			p.sendTransaction()
		case percent < 20: // close the socket without DISCONNECT
			p.conn.Close()
		default:
			p.send(retryCtx, p.randomDraft())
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
	c.Start(ignoreFrames)
	p.conn = c
	return true
}

// randomDraft returns a message with a random destination, body and headers.
func (p *producer) randomDraft() draft {
	d := draft{m: &history.Message{To: []string{p.randomQueue()}}, dedup: p.rng.IntN(2) == 0}
	switch percent := p.rng.IntN(100); {
	case percent < 25:
		p.addSchedule(&d)
	case percent < 35:
		d.m.To = []string{topic}
		d.dedup = false // no retries, because topic subscribers could receive the message twice
	case percent < 38:
		d.m.To = []string{autoQueue}
	case percent < 42:
		d.m.To = queues
	case percent < 47:
		d.m.To = []string{p.randomQueue(), topic}
		d.dedup = false
	case percent < 57:
		if p.rng.IntN(2) == 0 {
			d.m.To = []string{backlogQueue}
		}
		p.addExpiry(&d)
	case percent < 60:
		p.addExtremeHeaders(&d)
	case percent < 80:
		p.addFanOut(&d)
	}
	p.addPayload(&d)
	return d
}

func (p *producer) randomQueue() string { return queues[p.rng.IntN(len(queues))] }

// addFanOut addresses the message to several destinations, of which at least one has no consumer
// until the drain.
func (p *producer) addFanOut(d *draft) {
	choices := [][]string{
		{fanOutTopic},
		{virtualTopic},
		{p.randomQueue(), backlogQueue},
		{fanOutTopic, virtualTopic, p.randomQueue()},
	}
	d.m.To = choices[p.rng.IntN(len(choices))]
	if p.rng.IntN(5) == 0 {
		p.addExpiry(d)
	}
}

// addExpiry makes the message expire within a few seconds.
func (p *producer) addExpiry(d *draft) {
	timeToLive := time.Duration(50+p.rng.IntN(3000)) * time.Millisecond
	d.m.Expires = p.w.rec.now() + timeToLive // relative to the start of the recorder
	expiresAt := p.w.rec.began.Add(d.m.Expires)
	d.headers = append(d.headers, header{Name: "expires", Value: strconv.FormatInt(expiresAt.UnixMilli(), 10)})
}

// addSchedule adds headers that delay the delivery by up to a few seconds. The delays are random,
// so scheduled messages become due in a different order than they were sent. Some of them
// also repeat.
func (p *producer) addSchedule(d *draft) {
	addRandomHeader := func(name string, low, high int) int {
		n := low + p.rng.IntN(high-low)
		d.headers = append(d.headers, header{Name: name, Value: strconv.Itoa(n)})
		return n
	}
	d.m.Times = 1
	if p.rng.IntN(4) > 0 {
		millis := addRandomHeader("AMQ_SCHEDULED_DELAY", 1, 4000)
		d.m.Delay = time.Duration(millis) * time.Millisecond
	}
	if d.m.Delay == 0 || p.rng.IntN(2) == 0 {
		millis := addRandomHeader("AMQ_SCHEDULED_PERIOD", 1, 1000)
		d.m.Period = time.Duration(millis) * time.Millisecond
		d.m.Times += addRandomHeader("AMQ_SCHEDULED_REPEAT", 0, 5)
	}
}

// addExtremeHeaders sets the timestamp or expiry header to a boundary value. The broker may reject
// the message.
func (p *producer) addExtremeHeaders(d *draft) {
	d.m.About = "extreme numbers"
	boundaries := []string{
		"0",
		"1",
		"-1",
		"2147483648",
		strconv.Itoa(math.MaxInt64 - 1),
		strconv.Itoa(math.MaxInt64),
		"9223372036854775808",
	}
	if p.rng.IntN(2) == 0 {
		value := boundaries[p.rng.IntN(len(boundaries))]
		d.headers = append(d.headers, header{Name: "timestamp", Value: value})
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
	isLarge := p.rng.IntN(200) == 0
	if isLarge {
		limits := []int{1 << 20, 3 << 20, 16 << 20}
		limit := limits[p.rng.IntN(len(limits))]
		keptUntilDrain := func(to string) bool { return to == backlogQueue || fanOutSubscribers[to] != nil }
		if slices.ContainsFunc(d.m.To, keptUntilDrain) {
			limit = 3 * segmentSize // compaction starts only if most of the log is obsolete
		}
		size = p.rng.IntN(limit) >> p.w.sizeShift
		d.m.About = fmt.Sprintf("%d bytes", size)
	}
	d.body = make([]byte, size)
	for i := range d.body {
		d.body[i] = byte(p.rng.Uint32())
	}
	p.addUnusualHeader(d)
}

// addUnusualHeader gives one message in 20 a header that needs escaping, and one in 20 a priority.
func (p *producer) addUnusualHeader(d *draft) {
	switch p.rng.IntN(20) {
	case 0: // a header that needs STOMP escaping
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
func (p *producer) send(retryCtx context.Context, d draft) {
	p.w.rec.addMessage(d.m)
	headers := append(p.w.rec.identityHeaders(d.m, d.body), d.headers...)
	headers = append(headers, header{Name: "destination", Value: strings.Join(d.m.To, ",")})
	hasDedupID := d.dedup && p.w.dedup.reserve(d.m)
	if hasDedupID {
		defer p.w.dedup.release(d.m)
		headers = append(headers, p.nextDedupHeader())
	}
	for {
		op := p.w.rec.beginOperation(p.conn)
		outcome, err := p.conn.request(stomp.CmdSend, d.body, headers...)
		p.w.endRequest(&op, outcome, err)
		d.m.Sends = append(d.m.Sends, op)
		needsRetry := outcome == history.InDoubt && hasDedupID
		if !needsRetry || !p.ensureConnected(retryCtx) {
			return
		}
	}
}

// nextDedupHeader returns the header with the producer's next deduplication ID.
func (p *producer) nextDedupHeader() header {
	p.nextID++
	return header{Name: "baton-dedup-id", Value: fmt.Sprintf("%s-%d", p.name, p.nextID)}
}

// sendTransaction sends up to five messages in a transaction, and then commits or aborts it at
// random.
func (p *producer) sendTransaction() {
	t := p.w.beginTransaction(p.conn)
	for range 1 + p.rng.IntN(5) {
		d := p.randomDraft()
		// A transactional send is never retried, so its ID is optional and can be released at once.
		wantsDedupID := d.dedup && p.rng.IntN(2) == 0
		var extraHeaders []header
		if wantsDedupID && p.w.dedup.reserve(d.m) {
			p.w.dedup.release(d.m)
			extraHeaders = append(extraHeaders, p.nextDedupHeader())
		}
		p.w.sendInTransaction(t, d, extraHeaders...)
	}
	commit := p.rng.IntN(5) > 0
	t.finish(commit)
}

// transaction is an open STOMP transaction.
type transaction struct {
	w        *workers
	conn     *conn
	record   *history.Transaction
	id       header
	messages []*history.Message
}

// beginTransaction opens a transaction. The history treats it as aborted until COMMIT is sent.
func (w *workers) beginTransaction(c *conn) *transaction {
	t := &transaction{
		w:      w,
		conn:   c,
		record: &history.Transaction{},
		id:     header{Name: "transaction", Value: fmt.Sprintf("t%d", w.rec.now())},
	}
	t.record.Operation = w.rec.beginOperation(c)
	t.record.Outcome = history.Refused
	c.sendAsync(stomp.CmdBegin, nil, t.id) // the COMMIT request reports any failure
	return t
}

// sendInTransaction sends a message in a transaction, without waiting for a receipt.
func (w *workers) sendInTransaction(t *transaction, d draft, extraHeaders ...header) {
	d.m.Transaction = t.record
	d.m.Sends = []history.Operation{w.rec.beginOperation(t.conn)}
	w.rec.addMessage(d.m)
	headers := append(w.rec.identityHeaders(d.m, d.body), d.headers...)
	headers = append(headers, header{Name: "destination", Value: strings.Join(d.m.To, ",")}, t.id)
	t.conn.sendAsync(stomp.CmdSend, d.body, append(headers, extraHeaders...)...)
	t.messages = append(t.messages, d.m)
}

// finish commits or aborts the transaction and returns the outcome.
func (t *transaction) finish(commit bool) history.Outcome {
	if !commit {
		_, _ = t.conn.request(stomp.CmdAbort, nil, t.id) // the transaction is aborted regardless of the response
		t.record.Ended = t.w.rec.now()
		return history.Refused
	}
	t.record.Began = t.w.rec.now()
	t.record.Outcome = history.InDoubt
	outcome, err := t.conn.request(stomp.CmdCommit, nil, t.id)
	if outcome == history.Refused { // count equal refusals of different transactions together
		err = errors.New(strings.ReplaceAll(err.Error(), t.id.Value, "ID"))
	}
	t.w.endRequest(&t.record.Operation, outcome, err)
	for _, m := range t.messages {
		m.Sends[0].Ended = t.record.Ended
		m.Sends[0].Outcome = outcome
	}
	return outcome
}
