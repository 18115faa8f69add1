package openwireserver

import (
	"fmt"
	"hash/fnv"
	"hash/maphash"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"baton/node/broker"
	"baton/node/protocol/openwire"
)

// A failover client remembers the producer ID and sequence of each delivery, and suppresses a
// second delivery with the same pair. It also remembers prefetched messages that it discarded in
// a failover, so a suppression does not prove that the application received the message.
//
// The broker therefore delivers a suppressed message again under an alias: another producer ID,
// with the original JMSMessageID as the text view.
//
// A message must not overtake a suppressed one. Only a message inherited from an earlier leader
// can be suppressed unexpectedly, so the consumers of a reconnected client start by probing.

// deliveryMode selects how a consumer receives inherited messages.
type deliveryMode uint8

const (
	// The zero value uses original IDs and the full prefetch.
	_ deliveryMode = iota
	// probing uses original IDs and a prefetch of one. Each message is acknowledged or suppressed
	// before the next one is sent.
	probing
	// aliasing uses aliases and the full prefetch, so that nothing is suppressed. It follows
	// probing. Probing comes first because it sets JMSRedelivered only where that is needed.
	aliasing
)

const (
	// probeTimeout is how long probing waits for an acknowledgement before aliasing begins.
	probeTimeout = 500 * time.Millisecond
	// probePeriod is how long probing continues after a reconnect, and after each suppression.
	probePeriod = 10 * time.Second
	// aliasDepth is the number of deliveries after which aliasing ends. It is twice the largest
	// prefetch, because the suppressed messages can be anywhere in an earlier prefetch.
	aliasDepth = 1 << 16
)

// redelivery is a consumer's state for suppressed messages. The connection's reader, the
// dispatchers and a timer share it. No other lock is taken while mu is held.
type redelivery struct {
	mu          sync.Mutex
	mode        deliveryMode
	reconnected bool
	suppressed  bool        // the client has suppressed a delivery
	transacted  bool        // the consumer works in transactions
	noRetries   bool        // the client rejects every message that has JMSRedelivered set
	padded      tagSet      // deliveries whose counter was raised from 0 to 1 to set JMSRedelivered
	nonce       uint32      // distinguishes aliases from earlier ones for the same message
	probe       uint64      // tag of the latest probe: an inherited message sent with its original ID
	groupStart  string      // ID of the latest probe that started a message group
	periodEnd   time.Time   // end of probePeriod
	timeoutAt   time.Time   // when the timer expires
	timer       *time.Timer // ends probing; nil if the consumer never probed
}

// tagSet holds delivery tags as ranges. It drops the oldest range when it is full.
type tagSet []tagRange

type tagRange struct{ first, last uint64 }

// tagSetMax exceeds the largest prefetch.
const tagSetMax = 1 << 15

func (s *tagSet) add(tag uint64) {
	n := len(*s)
	if n > 0 && (*s)[n-1].last+1 == tag {
		(*s)[n-1].last = tag
		return
	}
	if n == tagSetMax {
		*s = (*s)[1:]
	}
	*s = append(*s, tagRange{tag, tag})
}

func (s tagSet) contains(tag uint64) bool {
	return slices.ContainsFunc(s, func(r tagRange) bool { return r.first <= tag && tag <= r.last })
}

// connectionSet holds hashes of connection IDs. It is cleared when it is full.
type connectionSet struct {
	mu     sync.Mutex
	hashes map[uint64]bool
}

const connectionSetMax = 1 << 16

func (s *connectionSet) add(hash uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hashes == nil || len(s.hashes) >= connectionSetMax {
		s.hashes = map[uint64]bool{}
	}
	s.hashes[hash] = true
}

func (s *connectionSet) contains(hash uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hashes[hash]
}

func (c *conn) hashID() uint64 { return maphash.String(c.p.seed, c.client.ConnectionID.Value) }

// startProbing selects the first delivery mode for a consumer of a reconnected client.
func (co *consumer) startProbing() {
	c, r := co.conn, &co.redelivery
	r.reconnected, r.nonce, r.periodEnd = true, rand.Uint32(), c.connected.Add(probePeriod)
	switch {
	case time.Now().After(r.periodEnd):
	case c.p.transacted.contains(c.hashID()):
		r.mode = aliasing
		c.transactional.Store(true)
	default:
		r.mode = probing
		r.timer = time.AfterFunc(time.Hour, co.expireProbe)
		r.timer.Stop()
	}
}

// mayHaveWithheld reports whether a transacted consumer may have withheld the latest probe from the
// application. The client does that if a transaction had the message before, even when its own copy
// is gone. With transactedIndividualAck, it then acknowledges the probe like a consumed message.
// The caller must resynchronize the client, which then receives only aliases.
func (co *consumer) mayHaveWithheld(x *openwire.MessageAck) bool {
	if !isTransactionDuplicate(x) && (x.AckType != ackIndividual || x.TransactionID.Kind == 0) {
		return false
	}
	r := &co.redelivery
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.probe != 0 && r.probe == co.conn.deliveryTag(x.LastMessageID.BrokerSequenceID)
}

// deliveryLimit returns the number of unacknowledged messages allowed for a prefetch and its
// extension.
func (r *redelivery) deliveryLimit(prefetch, extended int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.mode != probing:
		return prefetch + extended
	case prefetch > 0 && r.timeoutAt.IsZero(): // an idle consumer must not keep a prefetch of one
		r.setTimer(probePeriod)
	}
	return min(prefetch, 1)
}

// setTimer schedules the end of probing. The caller holds mu.
func (r *redelivery) setTimer(after time.Duration) {
	r.timeoutAt = time.Now().Add(after)
	r.timer.Reset(after)
}

// expireProbe runs on the timer. It ends probing and restores the full prefetch. A consumer that
// pulls continues to probe, because it receives one message at a time anyway.
func (co *consumer) expireProbe() {
	co.credit.Lock()
	defer co.credit.Unlock()
	if co.dropped {
		return
	}
	r := &co.redelivery
	r.mu.Lock()
	if r.mode == probing && co.prefetch > 0 && !time.Now().Before(r.timeoutAt) {
		r.mode = aliasing
	}
	r.mu.Unlock()
	co.updateCredit()
}

// updateMode updates the delivery mode for an acknowledgement. It must run before the
// acknowledgement is applied, because that allows the next delivery.
func (co *consumer) updateMode(x *openwire.MessageAck) {
	if !co.conn.client.FailoverReconnect && !isSuppressed(x) || co.isStale(x.LastMessageID) {
		return
	}
	newest := co.conn.deliveryTag(x.LastMessageID.BrokerSequenceID) == co.lastTag.Load()
	r := &co.redelivery
	r.mu.Lock()
	before := r.mode
	r.transacted = r.transacted || x.TransactionID.Kind != 0
	switch {
	case isSuppressed(x):
		if !r.suppressed || isAlias(x.LastMessageID) {
			r.nonce = rand.Uint32()
		}
		r.suppressed, r.periodEnd = true, time.Now().Add(probePeriod)
	case r.mode != probing || !newest:
	case r.transacted, x.AckType == ackDelivered, time.Now().After(r.periodEnd):
		r.mode = aliasing
	}
	changed := r.mode != before
	r.mu.Unlock()
	if changed {
		co.setPrefetch(co.prefetch)
	}
}

// setRedeliveryFields sets the ID and the redelivery fields of an outgoing message.
func (co *consumer) setRedeliveryFields(m *openwire.Message, d *broker.Delivery) {
	r := &co.redelivery
	r.mu.Lock()
	defer r.mu.Unlock()
	alias := d.Redelivered && (r.reconnected || r.suppressed) || d.Inherited && r.mode == aliasing && d.Tag <= aliasDepth
	// An alias bypasses the client's duplicate check, so it needs the flag unless transactions
	// prevent duplicates. Before a consumer's first commit, only its connection reveals that.
	transacted := r.transacted || co.conn.transactional.Load() && !r.suppressed
	flag := d.Redelivered || alias && !transacted
	// OpenWire has no redelivered flag, only a counter.
	padded := flag && d.Redeliveries == 0 && !r.noRetries
	if m.RedeliveryCounter = int32(d.Redeliveries); padded {
		m.RedeliveryCounter = 1
		r.padded.add(d.Tag)
	}
	m.GroupFirstForConsumer = d.First
	if alias {
		if r.groupStart != "" && r.groupStart == d.Message.ID {
			m.GroupFirstForConsumer, r.groupStart = true, ""
		}
		m.MessageID = aliasOf(m.MessageID, r.nonce)
		m.ProducerID = m.MessageID.ProducerID
	}
	switch {
	case r.mode != probing:
	case !d.Inherited: // no messages of the earlier leader remain
		r.setTimer(0)
	default:
		r.setTimer(probeTimeout)
		if !alias {
			r.probe = d.Tag
		}
		if d.First {
			r.groupStart = d.Message.ID
		}
	}
}

// The connection ID of an alias consists of aliasPrefix, a nonce and a hash of the original
// connection ID. The numbers of the original ID are kept, because the client's record is a sliding
// window per producer.
const aliasPrefix = "ID:baton-redelivery-"

func aliasOf(id openwire.MessageID, nonce uint32) openwire.MessageID {
	id.TextView = id.String()
	id.ProducerID.ConnectionID = fmt.Sprintf("%s%08x%s", aliasPrefix, nonce, aliasSuffix(id))
	return id
}

// aliasSuffix is the same on every leader, so that a late acknowledgement can name an alias.
func aliasSuffix(original openwire.MessageID) string {
	h := fnv.New64a()
	h.Write([]byte(original.ProducerID.ConnectionID))
	return fmt.Sprintf("-%016x", h.Sum64())
}

func isAlias(id openwire.MessageID) bool {
	return strings.HasPrefix(id.ProducerID.ConnectionID, aliasPrefix)
}

// sameMessage reports whether the ID in an acknowledgement is id or an alias of id.
func sameMessage(acked, id openwire.MessageID) bool {
	if isAlias(acked) && strings.HasSuffix(acked.ProducerID.ConnectionID, aliasSuffix(id)) {
		acked.ProducerID.ConnectionID = id.ProducerID.ConnectionID
	}
	return acked.ProducerID == id.ProducerID && acked.ProducerSequenceID == id.ProducerSequenceID
}

// policyLimit finds the limit in the cause that a Java client gives when its redelivery policy
// is exhausted.
var policyLimit = regexp.MustCompile(`redelivery policy limit:.*?\bmaximumRedeliveries = (\d{1,9})\b`)

// rejectedEarly reports whether a poison acknowledgement came one attempt too early because the
// counter was padded. tag is the last delivery that x covers; the client judges a range by its
// counter. failures is the number of attempts that the application made.
func (r *redelivery) rejectedEarly(x *openwire.MessageAck, tag uint64) (failures uint32, early bool) {
	match := policyLimit.FindStringSubmatch(x.PoisonCause.Message)
	r.mu.Lock()
	defer r.mu.Unlock()
	if match == nil || !r.padded.contains(tag) {
		return 0, false
	}
	if limit, _ := strconv.Atoi(match[1]); limit > 0 {
		return uint32(limit), true
	}
	// With a limit of 0, a transacted consumer rejects the message at dispatch, before any attempt.
	if stage, _, _ := strings.Cut(x.PoisonCause.Message, "["); !strings.HasSuffix(strings.ToLower(stage), "dispatch") {
		return 0, false
	}
	r.noRetries = true
	return 0, true
}
