package torture

import (
	"fmt"
	"hash/crc32"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"baton/demo/fault"
	"baton/demo/history"
	"baton/node/adminapi/dlq"
	"baton/node/protocol/stomp"
)

// Headers that identify and verify a message on delivery.
const (
	numberHeader = "torture-number" // round number and message number, such as "2-117"
	sumHeader    = "torture-sum"    // CRC-32 of the body in hexadecimal
)

// freeSpaceDelay is the maximum time until a node notices that its disk is no longer full.
const freeSpaceDelay = 2 * time.Second

// recorder builds the history of a round. It is safe for concurrent use. Only the goroutine that
// created a history entry may modify it while the workers run.
type recorder struct {
	round int
	began time.Time

	mu   sync.Mutex // mu guards the fields below
	h    history.History
	last time.Time // time of the latest delivery
}

// newRecorder returns a recorder whose history knows the policies of the test's queues.
func newRecorder(round int) *recorder {
	r := &recorder{round: round, began: time.Now()}
	r.h.Losses = map[string]int{}
	r.h.Redeliveries = map[string]int{}
	for _, q := range queues {
		r.h.Redeliveries[q] = redeliveriesMax
	}
	r.h.Auto = map[string]bool{autoQueue: true}
	r.h.Ordered = map[string]bool{orderedQueue: true}
	return r
}

func (r *recorder) now() time.Duration { return time.Since(r.began) }

// addMessage records a message that is about to be sent, and assigns its number.
func (r *recorder) addMessage(m *history.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m.Number = len(r.h.Messages) + 1
	m.Times = max(m.Times, 1)
	r.h.Messages = append(r.h.Messages, m)
}

// identityHeaders returns the headers that identify the message and verify its body.
func (r *recorder) identityHeaders(m *history.Message, body []byte) []header {
	return []header{
		{Name: numberHeader, Value: fmt.Sprintf("%d-%d", r.round, m.Number)},
		{Name: sumHeader, Value: strconv.FormatUint(uint64(crc32.ChecksumIEEE(body)), 16)},
	}
}

// addConnection records a new connection and returns its number. It parses the leader's epoch from
// the end of the server header of the CONNECTED frame. The epoch may be followed by "r" and a
// counter, which are ignored.
func (r *recorder) addConnection(server string) int {
	suffix := server[strings.LastIndexByte(server, '-')+1:]
	epochText, _, _ := strings.Cut(suffix, "r")
	epoch, err := strconv.ParseUint(epochText, 10, 64)
	if err != nil {
		panic(fmt.Sprintf("torture: no epoch in %q", server))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Connections = append(r.h.Connections, history.Connection{Epoch: epoch, Opened: r.now()})
	return len(r.h.Connections)
}

// addConnectionLoss records that a consumer connection ended without a confirmed DISCONNECT.
func (r *recorder) addConnectionLoss(place string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Losses[place]++
}

// addFault records a fault that is about to be injected, if it fills a disk or frees all disks.
func (r *recorder) addFault(f fault.Fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case f.Name == "fill-disk":
		r.h.FullDisks = append(r.h.FullDisks, history.Period{Began: r.now(), Ended: math.MaxInt64})
	case f.Name == "heal" && f.Node == "":
		for i := range r.h.FullDisks {
			full := &r.h.FullDisks[i]
			full.Ended = min(full.Ended, r.now()+freeSpaceDelay)
		}
	}
}

// addSubscription records a subscription. The queue of a virtual topic also gets its redelivery limit.
func (r *recorder) addSubscription(s *history.Subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Subscriptions = append(r.h.Subscriptions, s)
	if s.Topic == virtualTopic {
		r.h.Redeliveries[s.Name] = redeliveriesMax
	}
}

// addDelivery records a MESSAGE frame that was received from a queue or subscription.
// A dead letter is attributed to its original place. A message that this round has not sent is recorded as unknown.
func (r *recorder) addDelivery(place string, c *conn, f *stomp.Frame) *history.Delivery {
	d := r.parseDelivery(place, c, f)

	round, number, _ := strings.Cut(f.Get(numberHeader), "-")
	n, err := strconv.Atoi(number)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = time.Now()
	inThisRound := err == nil && round == strconv.Itoa(r.round)
	if !inThisRound || n < 1 || n > len(r.h.Messages) {
		d.Place += " (number " + f.Get(numberHeader) + ")"
		r.h.Unknown = append(r.h.Unknown, d)
		return d
	}
	m := r.h.Messages[n-1]
	m.Deliveries = append(m.Deliveries, d)
	return d
}

// parseDelivery converts a MESSAGE frame to a delivery at the current time, and verifies the checksum of
// its body. The place of a dead letter is its original place.
func (r *recorder) parseDelivery(place string, c *conn, f *stomp.Frame) *history.Delivery {
	d := &history.Delivery{
		At:          r.now(),
		Place:       place,
		ID:          f.Get("message-id"),
		Connection:  c.number,
		Redelivered: f.Get("redelivered") == "true",
		Left:        c.disconnecting.Load(),
	}
	sum := crc32.ChecksumIEEE(f.Body)
	d.Corrupt = f.Get(sumHeader) != strconv.FormatUint(uint64(sum), 16)
	if subscription, ok := strings.CutPrefix(place, expiredPrefix); ok {
		d.Place, _, _ = strings.Cut(subscription, ":") // see expiredQueue
		d.Dead = parseDeadLetter(f)
	} else if place == deadLetters {
		d.Place = f.Get("original-destination")
		d.Dead = parseDeadLetter(f)
	}
	return d
}

// parseDeadLetter reads the dead-letter headers of a MESSAGE frame. The count is -1 if its header is
// missing or invalid.
func parseDeadLetter(f *stomp.Frame) *history.DeadLetterInfo {
	count, err := strconv.Atoi(f.Get("dead-letter-redeliveries"))
	if err != nil {
		count = -1
	}
	return &history.DeadLetterInfo{
		Expired: dlq.Kind(f.Get(dlq.HeaderKind)) == dlq.Expired,
		Count:   count,
	}
}

// sinceLastDelivery returns the time since the latest delivery.
func (r *recorder) sinceLastDelivery() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.last)
}

// beginOperation returns an operation that starts now. It is in doubt until endOperation is called.
func (r *recorder) beginOperation(c *conn) history.Operation {
	return history.Operation{Began: r.now(), Connection: c.number}
}

func (r *recorder) endOperation(o *history.Operation, outcome history.Outcome) {
	o.Ended = r.now()
	o.Outcome = outcome
}

// missingCopies returns the number of confirmed messages that have not been delivered. All
// producers must have exited.
func (r *recorder) missingCopies() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.h.Missing()
}

// addSubscribeAttempt records a SUBSCRIBE attempt. It narrows the creation time of the subscription
// to the period from the first attempt to the first confirmation.
func (r *recorder) addSubscribeAttempt(s *history.Subscription, attempt history.Operation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.Made.Outcome == history.Done {
		return
	}
	isFirst := s.Made.Ended == 0
	if isFirst {
		s.Made = attempt
	} else if attempt.Outcome != history.Refused {
		s.Made.Ended = attempt.Ended
		s.Made.Outcome = attempt.Outcome
	}
}
