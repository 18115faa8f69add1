// Package ledger tracks every message of a load run and detects loss, duplication and reordering.
// It does no I/O and has no clock, so tests can feed it any history.
//
// A sent message is confirmed by a receipt, refused with an ERROR frame, or in doubt because the
// connection failed first. A producer may resend an in-doubt message with the same deduplication
// ID, and the broker must store it only once. The ledger classifies messages as follows:
//
//	lost          violation: confirmed, but it left its queue without a delivery or a removal
//	phantom       violation: received, but never sent
//	duplicate     violation: received again after a confirmed ACK, with a different
//	          message ID, or on the same connection without the redelivered flag
//	out of order  violation: confirmed, but first received after a later message of
//	          its producer, in a queue with one consumer
//	corrupt       violation: received with a different body
//	redelivered   allowed: received again before a confirmed ACK, either with the
//	          redelivered flag or on a new connection
//	recovered     allowed: received although it was in doubt or refused
//	removed       allowed: confirmed, but an operator purged or moved it before its delivery
//
// The ledger cannot observe the queues. It counts a message as lost only in [Ledger.Resolve]. A message that
// a client outside the run has received also counts as lost.
//
// Memory use does not grow with the length of a run. The ledger keeps eight bytes for each of the
// last few thousand messages of a producer, and for older messages that are incomplete. A message
// is complete when its send has an outcome and its ACK is confirmed. Any further delivery is a
// duplicate, which the sequence number alone reveals.
package ledger

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"sync"
)

// Key identifies a message by its producer and its sequence number, which starts at 1.
type Key struct {
	Producer int
	Seq      uint64
}

// String returns the key in its header format, such as "3-1042".
func (k Key) String() string { return fmt.Sprintf("%d-%d", k.Producer, k.Seq) }

// ParseKey parses the format of [Key.String].
func ParseKey(s string) (Key, error) {
	var k Key
	_, err := fmt.Sscanf(s, "%d-%d", &k.Producer, &k.Seq)
	canonical := err == nil && k.String() == s
	if !canonical || k.Producer < 0 || k.Seq == 0 {
		return Key{}, fmt.Errorf("%q is not a valid message ID", s)
	}
	return k, nil
}

// Delivery describes a message as a consumer received it.
type Delivery struct {
	Queue       string // name of the queue that delivered the message; empty means the queue of its producer
	MessageID   string // message ID assigned by the broker
	Connection  int    // connection number, unique within the run
	Redelivered bool   // the broker set the redelivered flag
	Corrupt     bool   // the body differs from the one that was sent
}

// Summary holds the message counts of a run. The package comment defines the categories.
type Summary struct {
	Sent        uint64 `json:"sent"`
	Confirmed   uint64 `json:"confirmed"`
	Refused     uint64 `json:"refused"`
	InDoubt     uint64 `json:"in_doubt"`
	Resent      uint64 `json:"resent"`      // in-doubt messages that were sent again
	Received    uint64 `json:"received"`    // distinct messages received
	Outstanding uint64 `json:"outstanding"` // confirmed messages not received, including the lost and removed ones
	Acked       uint64 `json:"acked"`       // ACKs that the broker confirmed
	Recovered   uint64 `json:"recovered"`
	Redelivered uint64 `json:"redelivered"` // number of legitimate redeliveries
	Duplicates  uint64 `json:"duplicates"`  // number of duplicate deliveries, which violate the delivery guarantees
	OutOfOrder  uint64 `json:"out_of_order"`
	Phantom     uint64 `json:"phantom"` // number of deliveries of messages that were never sent
	Corrupt     uint64 `json:"corrupt"` // number of deliveries with a modified body

	Lost    uint64 `json:"lost"`
	Removed uint64 `json:"removed"`
	// Unresolved counts the outstanding messages that may still be in their queues. It can include removed messages.
	Unresolved uint64 `json:"unresolved"`
	// LossUnknown means that more messages may be lost than Lost counts.
	LossUnknown bool `json:"loss_unknown"`
}

// Waiting returns the number of outstanding messages that count neither as lost nor as removed.
func (s Summary) Waiting() uint64 { return s.Outstanding - s.Lost - s.Removed }

// Violations returns a description of each violated guarantee, or nil. If the queues were drained,
// the waiting messages count as lost too.
func (s Summary) Violations(drained bool) []string {
	var v []string
	add := func(n uint64, what string) {
		if n > 0 {
			v = append(v, fmt.Sprintf("%d %s", n, what))
		}
	}
	lost := s.Lost
	if drained {
		lost += s.Waiting()
	}
	add(lost, "lost")
	add(s.Duplicates, "duplicated")
	add(s.OutOfOrder, "out of order")
	add(s.Phantom, "never sent")
	add(s.Corrupt, "corrupt")
	return v
}

// State flags of a message, stored in entry.bits.
const (
	confirmed = 1 << iota
	refused
	inDoubt
	received
	acked
	late      // the message arrived after a later message from the same producer
	removable // the message was sent before a removal from its queue, and not received by then
	absent    // the message has left its queue without a delivery
)

type entry struct {
	idHash uint32 // hash of the broker's message ID
	conn   uint16 // connection of the latest delivery, modulo 65536
	bits   uint8
}

// complete reports whether the send has an outcome and the message was received and acknowledged.
func (e entry) complete() bool {
	return e.hasOutcome() && e.has(received) && e.has(acked)
}

// has reports whether any of the given state flags is set.
func (e entry) has(flags uint8) bool { return e.bits&flags != 0 }

// outstanding reports whether the message was confirmed but not received.
func (e entry) outstanding() bool { return e.has(confirmed) && !e.has(received) }

// hasOutcome reports whether the result of the send is recorded.
func (e entry) hasOutcome() bool { return e.has(confirmed | refused | inDoubt) }

// window is the minimum number of recent messages that the ledger keeps per producer.
const window = 4096

type producer struct {
	queue      *queue
	ordered    bool
	base       uint64            // highest sequence number that has been evicted from the entries slice
	incomplete map[uint64]*entry // evicted messages that still await a send result, delivery or ACK
	entries    []entry           // state of the recent messages, starting at sequence number base+1
	highest    uint64            // highest sequence number received

	lastConfirmed uint64 // highest sequence number confirmed
	marked        uint64 // value of lastConfirmed at the latest mark of the queue
	resolved      uint64 // value of marked at the latest resolved mark
}

// lastSeq returns the highest sequence number sent.
func (p *producer) lastSeq() uint64 { return p.base + uint64(len(p.entries)) }

// seqAt returns the sequence number of p.entries[i]. The entries start right after p.base.
func (p *producer) seqAt(i int) uint64 { return p.base + 1 + uint64(i) }

// slideWindow evicts the older half of the entries when their number reaches 2*window. It keeps the
// unfinished messages among them in a separate map.
func (p *producer) slideWindow() {
	if len(p.entries) < 2*window {
		return
	}
	for i := range window {
		e := p.entries[i] // a copy, because the slice is overwritten below
		if !e.complete() {
			p.incomplete[p.seqAt(i)] = &e
		}
	}
	for seq, e := range p.incomplete {
		if e.complete() {
			delete(p.incomplete, seq)
		}
	}
	p.entries = append(p.entries[:0], p.entries[window:]...)
	p.base += window
}

// lookup returns the entry of a message. It returns (nil, true) if the message was acknowledged and
// evicted, and (nil, false) if it was never sent.
func (p *producer) lookup(seq uint64) (e *entry, sent bool) {
	switch {
	case seq == 0 || seq > p.lastSeq():
		return nil, false
	case seq > p.base:
		firstSeq := p.seqAt(0)
		return &p.entries[seq-firstSeq], true
	}
	return p.incomplete[seq], true
}

// Ledger records the sends and deliveries of a run. The zero value is ready to use. It is safe for
// concurrent use.
type Ledger struct {
	mu        sync.Mutex
	producers []*producer
	queues    map[string]*queue
	sum       Summary // the counts that the queues do not hold
}

// AddProducer registers a producer for the named queue, and returns its number. Set ordered if the
// queue has one consumer. The ledger then checks the order of its messages.
func (l *Ledger) AddProducer(queueName string, ordered bool) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queues == nil {
		l.queues = map[string]*queue{}
	}
	q := l.queues[queueName]
	if q == nil {
		q = &queue{name: queueName}
		l.queues[queueName] = q
	}
	p := &producer{queue: q, ordered: ordered, incomplete: map[uint64]*entry{}}
	q.producers = append(q.producers, p)
	l.producers = append(l.producers, p)
	return len(l.producers) - 1
}

// Sent records that a producer is about to send its next message, and returns the key of that
// message.
func (l *Ledger) Sent(number int) Key {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.producers[number]
	p.slideWindow()
	p.entries = append(p.entries, entry{})
	l.sum.Sent++
	return Key{Producer: number, Seq: p.lastSeq()}
}

// findEntry is like [producer.lookup], and also returns the producer. The caller must hold l.mu.
func (l *Ledger) findEntry(k Key) (p *producer, e *entry, sent bool) {
	if k.Producer < 0 || k.Producer >= len(l.producers) {
		return nil, nil, false
	}
	p = l.producers[k.Producer]
	e, sent = p.lookup(k.Seq)
	return p, e, sent
}

// Confirmed records that the broker confirmed the message.
func (l *Ledger) Confirmed(k Key) { l.setOutcome(k, confirmed, &l.sum.Confirmed) }

// Refused records that the broker rejected the message with an ERROR frame.
func (l *Ledger) Refused(k Key) { l.setOutcome(k, refused, &l.sum.Refused) }

// Resent records that an in-doubt message was sent again. The caller must also record the final
// outcome. Resent panics if the message was never sent.
func (l *Ledger) Resent(k Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, _, sent := l.findEntry(k); !sent {
		panic(fmt.Sprintf("ledger: message %v was resent before its first send", k))
	}
	l.sum.Resent++
}

// InDoubt records that the send ended without a receipt or an ERROR frame.
func (l *Ledger) InDoubt(k Key) { l.setOutcome(k, inDoubt, &l.sum.InDoubt) }

// setOutcome records the outcome of a send, which may arrive after the delivery. It panics if the
// message is unknown or already has an outcome. counter is the field of l.sum for that outcome.
func (l *Ledger) setOutcome(k Key, outcome uint8, counter *uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p, e, _ := l.findEntry(k)
	if e == nil || e.hasOutcome() {
		panic(fmt.Sprintf("ledger: outcome %d of message %v, which was not sent or already has an outcome", outcome, k))
	}
	e.bits |= outcome
	*counter++
	if outcome == confirmed {
		p.lastConfirmed = max(p.lastConfirmed, k.Seq)
	}
	switch {
	case outcome != confirmed && e.has(received): // the message has arrived without a confirmation
		l.sum.Recovered++
	case outcome == confirmed && !e.has(received):
		p.queue.addOutstanding(e)
	case outcome == confirmed && e.has(late):
		p.queue.outOfOrder++
	}
}

// Received records a delivery of the message, and classifies it as described in the package comment.
// A repeated delivery is a duplicate if it follows a confirmed ACK, has another message ID, or lacks the
// redelivered flag on the same connection.
func (l *Ledger) Received(k Key, d Delivery) {
	hash := fnv.New32a()
	hash.Write([]byte(d.MessageID))
	idHash := hash.Sum32()

	l.mu.Lock()
	defer l.mu.Unlock()
	p, e, sent := l.findEntry(k)
	if !sent {
		l.sum.Phantom++
		return
	}
	if d.Corrupt {
		l.sum.Corrupt++
	}
	if e == nil { // the entry was evicted, so the ACK of this message was already confirmed
		l.sum.Duplicates++
		return
	}

	// Classify a repeated delivery.
	if e.has(received) {
		unflagged := e.conn == uint16(d.Connection) && !d.Redelivered
		otherCopy := e.idHash != idHash
		if e.has(acked) || otherCopy || unflagged {
			l.sum.Duplicates++
		} else {
			l.sum.Redelivered++
		}
		e.conn = uint16(d.Connection)
		return
	}

	// Record the first delivery.
	e.bits |= received
	e.idHash = idHash
	e.conn = uint16(d.Connection)
	l.sum.Received++
	fromOtherQueue := d.Queue != "" && d.Queue != p.queue.name
	if fromOtherQueue && !e.has(absent) {
		p.queue.deliveredElsewhere++
	}
	l.recordFirstDelivery(p, e, k.Seq)
}

// recordFirstDelivery updates the counts of outstanding, recovered and reordered messages. A late message
// counts as out of order only once it is confirmed. The caller must hold l.mu.
func (l *Ledger) recordFirstDelivery(p *producer, e *entry, seq uint64) {
	if e.has(confirmed) {
		p.queue.removeOutstanding(e)
	}
	if e.has(refused | inDoubt) {
		l.sum.Recovered++
	}
	if seq > p.highest {
		p.highest = seq
		return
	}
	if p.ordered && !e.has(removable) { // a move can change the order
		e.bits |= late
		if e.has(confirmed) {
			p.queue.outOfOrder++
		}
	}
}

// Acked records that the broker confirmed the ACK of the message.
func (l *Ledger) Acked(k Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, e, _ := l.findEntry(k)
	if e != nil && !e.has(acked) {
		e.bits |= acked
		l.sum.Acked++
	}
}

// Summary returns the current message counts.
func (l *Ledger) Summary() Summary {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sum
	for _, q := range l.queues {
		q.addTo(&s)
	}
	return s
}

// Missing returns up to limit messages that were confirmed but not received, ordered by producer
// and sequence number. It omits the messages that an operator may have removed.
func (l *Ledger) Missing(limit int) []Key {
	l.mu.Lock()
	defer l.mu.Unlock()
	var missing []Key
	for number, p := range l.producers {
		var keys []Key
		for seq, e := range p.incomplete {
			if e.outstanding() && !e.has(removable) {
				keys = append(keys, Key{Producer: number, Seq: seq})
			}
		}
		slices.SortFunc(keys, func(a, b Key) int { return cmp.Compare(a.Seq, b.Seq) })
		for i, e := range p.entries {
			if e.outstanding() && !e.has(removable) {
				keys = append(keys, Key{Producer: number, Seq: p.seqAt(i)})
			}
		}
		missing = append(missing, keys...)
	}
	return missing[:min(limit, len(missing))]
}
