// Package history records the operations of broker clients and checks them against the delivery
// guarantees. It does no I/O and has no clock, so tests can feed it any history.
//
// A message is sent to one or more places. A place is a queue or a topic subscription. The copy in
// each place is redelivered until it is acknowledged, either there or in the dead-letter queue.
// After all places are drained, [History.Check] reports these violations:
//
//	lost         a confirmed copy never arrived, or was neither acknowledged nor redelivered
//	phantom      a message was delivered but never sent, or not sent to that place
//	corrupt      a message was delivered with a different body
//	refused      a message was delivered although it was rejected or rolled back
//	twice        one send was stored twice, or a schedule fired too often
//	after ack    a copy was delivered after, or concurrently with, a confirmed ACK
//	unmarked     a redelivery on the same connection lacked the redelivered flag
//	torn         a COMMIT or SEND took effect only in part
//	too early    a scheduled message arrived before it was due
//	too late     a message was delivered long after it expired
//	dead letter  dead-lettering contradicted the redelivery policy or the expiry time
//	two leaders  a stale leader confirmed an operation after a newer leader accepted clients
//	order        messages were reordered in a queue with one producer and one consumer
//
// An operation that received neither a receipt nor an ERROR frame is in doubt. It may or may not
// have taken effect, but it must be atomic. A stale leader may still deliver acknowledged messages,
// but it must not confirm a replicated operation. NACKs and the ACKs of non-durable subscribers are
// not replicated.
package history

import (
	"fmt"
	"strings"
	"time"
)

// Outcome is the result of an operation as its client saw it. The zero value is InDoubt.
type Outcome uint8

const (
	InDoubt Outcome = iota
	Done            // the broker confirmed the operation with a receipt
	Refused         // the broker rejected the operation with an ERROR frame
)

// String returns "in doubt", "confirmed" or "refused".
func (o Outcome) String() string { return [...]string{"in doubt", "confirmed", "refused"}[o] }

// Operation is one client request with its outcome. Times are relative to the start of the history.
type Operation struct {
	Began      time.Duration `json:"began"`
	Ended      time.Duration `json:"ended"`
	Outcome    Outcome       `json:"outcome"`
	Connection int           `json:"connection"`
}

// Connection is a client connection. Epoch identifies the leader that accepted it.
type Connection struct {
	Epoch  uint64        `json:"epoch"`
	Opened time.Duration `json:"opened"`
}

// Transaction records the COMMIT request of a transaction. An ABORT is recorded as a refused
// COMMIT.
type Transaction struct {
	Operation
}

// Message is a message with all its send attempts and deliveries.
type Message struct {
	Number int      `json:"number"` // position in send order, starting at 1
	To     []string `json:"to"`     // destinations, such as /queue/a or /topic/t

	// Times is the number of scheduled deliveries, or 1 for an ordinary message. The first delivery
	// is due after Delay, and later deliveries are Period apart.
	Times  int           `json:"times"`
	Delay  time.Duration `json:"delay,omitempty"`
	Period time.Duration `json:"period,omitempty"`

	Expires time.Duration `json:"expires,omitempty"` // expiry time relative to the start of the history; 0 means never
	About   string        `json:"about,omitempty"`   // note for reports, such as "extreme numbers"

	// Sends lists the send attempts. Retries use the same deduplication ID.
	Sends       []Operation  `json:"sends"`
	Transaction *Transaction `json:"transaction,omitempty"` // enclosing transaction; nil for a non-transactional send
	Deliveries  []*Delivery  `json:"deliveries"`
}

// Delivery is one MESSAGE frame that a consumer received.
type Delivery struct {
	At          time.Duration   `json:"at"`
	Place       string          `json:"place"` // source queue or subscription; for a dead letter, the original queue
	ID          string          `json:"id"`    // message ID assigned by the broker
	Connection  int             `json:"connection"`
	Redelivered bool            `json:"redelivered,omitempty"` // the broker set the redelivered flag
	Corrupt     bool            `json:"corrupt,omitempty"`
	Dead        *DeadLetterInfo `json:"dead,omitempty"` // non-nil if received from the dead-letter queue
	Left        bool            `json:"left,omitempty"` // the consumer read the frame while disconnecting, so it may be out of order

	Settled []*Settlement `json:"settled,omitempty"`
}

// DeadLetterInfo holds the cause and the redelivery count from the headers of a dead letter.
type DeadLetterInfo struct {
	Expired bool `json:"expired,omitempty"`
	Count   int  `json:"count"` // number of failed deliveries
}

// Settlement is an ACK or a NACK of a delivery.
type Settlement struct {
	Operation
	Nack        bool         `json:"nack,omitempty"`
	Auto        bool         `json:"auto,omitempty"`        // implicit ACK in auto mode; a failover may undo it
	Transaction *Transaction `json:"transaction,omitempty"` // enclosing transaction; nil for a non-transactional ACK
}

// Subscription is a topic subscription. Its name appears in [Delivery.Place]. Removed is zero
// unless the client unsubscribed. A non-durable subscription ends with its connection.
type Subscription struct {
	Name    string    `json:"name"`
	Topic   string    `json:"topic"`
	Made    Operation `json:"made"`
	Removed Operation `json:"removed"`
	Durable bool      `json:"durable"`
}

// Period is a time interval, relative to the start of the history.
type Period struct {
	Began, Ended time.Duration
}

// History holds all client operations of one test round, including the final drain.
type History struct {
	Connections   []Connection // client connections, indexed by connection number minus 1
	Messages      []*Message
	Subscriptions []*Subscription
	// Unknown lists the deliveries of messages that were never sent.
	Unknown []*Delivery
	// Losses counts the consumer connections that ended without a confirmed DISCONNECT, by queue or
	// subscription. Each lost connection can increase the redelivery count of a message.
	Losses map[string]int
	// Redeliveries holds the redelivery limit of each queue. A missing entry means no limit.
	Redeliveries map[string]int
	// Auto is the set of queues that are consumed in auto-acknowledge mode. Messages in flight to
	// such a consumer may be lost if its connection fails.
	Auto map[string]bool
	// Ordered is the set of queues with one producer and one consumer.
	Ordered map[string]bool
	// FullDisks lists the periods in which a node had a full disk. A full disk shortens the deduplication
	// window, so each attempt to send a message may store it if the attempts overlap such a period.
	FullDisks []Period
}

// Text returns the timeline of a message, with one line per send attempt or delivery.
func (m *Message) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "message %d to %s", m.Number, strings.Join(m.To, ","))
	if m.Delay > 0 || m.Period > 0 {
		fmt.Fprintf(&b, ", after %v, %d times, every %v", m.Delay, m.Times, m.Period)
	}
	if m.Expires > 0 {
		fmt.Fprintf(&b, ", expires at %s", formatTime(m.Expires))
	}
	if m.About != "" {
		fmt.Fprintf(&b, ", %s", m.About)
	}
	b.WriteByte('\n')
	for _, s := range m.Sends {
		fmt.Fprintf(&b, "  %s sent, %s\n", formatTime(s.Began), formatOutcome(s, m.Transaction))
	}
	for _, d := range m.Deliveries {
		d.writeLine(&b)
	}
	return b.String()
}

// writeLine writes the timeline entry of a delivery, with its ACKs and NACKs.
func (d *Delivery) writeLine(b *strings.Builder) {
	fmt.Fprintf(b, "  %s %s", formatTime(d.At), d.describe())
	for _, s := range d.Settled {
		verb := "ACK"
		if s.Nack {
			verb = "NACK"
		}
		fmt.Fprintf(b, "; %s at %s, %s", verb, formatTime(s.Began), formatOutcome(s.Operation, s.Transaction))
	}
	b.WriteByte('\n')
}

func (d *Delivery) describe() string {
	text := fmt.Sprintf("delivered from %s as %s on connection %d", d.Place, d.ID, d.Connection)
	if d.Redelivered {
		text += ", redelivered"
	}
	if d.Left {
		text += ", while the consumer was disconnecting"
	}
	if d.Corrupt {
		text += ", CORRUPT"
	}
	if d.Dead != nil {
		text += fmt.Sprintf(", as a dead letter after %d failed deliveries", d.Dead.Count)
		if d.Dead.Expired {
			text += " (expired)"
		}
	}
	return text
}

// formatOutcome describes the outcome of an operation, or that of its transaction if t is not nil.
func formatOutcome(o Operation, t *Transaction) string {
	if t == nil {
		return fmt.Sprintf("%s at %s", o.Outcome, formatTime(o.Ended))
	}
	return fmt.Sprintf("in a transaction; COMMIT at %s, %s at %s", formatTime(t.Began), t.Outcome, formatTime(t.Ended))
}

func formatTime(d time.Duration) string { return fmt.Sprintf("%.3fs", d.Seconds()) }
