package torture

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"sync"
	"time"

	"baton/demo/history"
	"baton/node/protocol/stomp"
)

// Headers by which a message is known again.
const (
	numberHeader = "torture-number" // of the round, a dash, and of the message
	sumHeader    = "torture-sum"    // of the body
)

// recorder writes the history of a round. Its methods may be called by several
// goroutines. What it hands out belongs to the goroutine that asked for it, until
// all of them have ended and the history is judged.
type recorder struct {
	round int
	began time.Time

	mu   sync.Mutex // guards the rest
	h    history.History
	last time.Time // of a delivery
}

func newRecorder(round int) *recorder {
	r := &recorder{round: round, began: time.Now()}
	r.h.Losses, r.h.Redeliveries = map[string]int{}, map[string]int{}
	for _, q := range queues {
		r.h.Redeliveries[q] = redeliveriesMax
	}
	r.h.Auto = map[string]bool{autoQueue: true}
	r.h.Ordered = map[string]bool{orderedQueue: true}
	return r
}

func (r *recorder) now() time.Duration { return time.Since(r.began) }

// message enters a message that is about to be sent, and numbers it.
func (r *recorder) message(m *history.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m.Number = len(r.h.Messages) + 1
	m.Times = max(m.Times, 1)
	r.h.Messages = append(r.h.Messages, m)
}

// headers returns those by which a message is known again.
func (r *recorder) headers(m *history.Message, body []byte) []header {
	return []header{
		{Name: numberHeader, Value: fmt.Sprintf("%d-%d", r.round, m.Number)},
		{Name: sumHeader, Value: strconv.FormatUint(uint64(crc32.ChecksumIEEE(body)), 16)},
	}
}

// connection enters one that was made, and numbers it. server is the header of
// CONNECTED, which ends with the epoch, and with r and a number if its leader had
// to close to clients for a while.
func (r *recorder) connection(server string) int {
	last, _, _ := strings.Cut(server[strings.LastIndexByte(server, '-')+1:], "r")
	epoch, err := strconv.ParseUint(last, 10, 64)
	if err != nil {
		panic(fmt.Sprintf("torture: no epoch in %q", server))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Connections = append(r.h.Connections, history.Connection{Epoch: epoch, Opened: r.now()})
	return len(r.h.Connections)
}

// lost notes that a consumer's connection ended without a goodbye.
func (r *recorder) lost(place string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Losses[place]++
}

func (r *recorder) subscription(s *history.Subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Subscriptions = append(r.h.Subscriptions, s)
}

// delivered enters a MESSAGE frame that came from a place.
func (r *recorder) delivered(place string, c *conn, f *stomp.Frame) *history.Delivery {
	d := &history.Delivery{At: r.now(), Place: place, ID: f.Get("message-id"), Connection: c.number, Redelivered: f.Get("redelivered") == "true", Left: c.leaving.Load()}
	d.Corrupt = f.Get(sumHeader) != strconv.FormatUint(uint64(crc32.ChecksumIEEE(f.Body)), 16)
	if place == deadLetters {
		d.Place = f.Get("original-destination")
		count, err := strconv.Atoi(f.Get("dead-letter-redeliveries"))
		if err != nil {
			count = -1
		}
		d.Dead = &history.Dead{Expired: strings.Contains(f.Get("dlqDeliveryFailureCause"), "expired"), Count: count}
	}
	round, number, _ := strings.Cut(f.Get(numberHeader), "-")
	n, err := strconv.Atoi(number)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = time.Now()
	if err != nil || round != strconv.Itoa(r.round) || n < 1 || n > len(r.h.Messages) {
		d.Place += " (number " + f.Get(numberHeader) + ")"
		r.h.Strangers = append(r.h.Strangers, d)
		return d
	}
	m := r.h.Messages[n-1]
	m.Deliveries = append(m.Deliveries, d)
	return d
}

// quiet is for how long nothing was delivered.
func (r *recorder) quiet() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.last)
}

// operation is a request that begins now, and is in doubt until it ended.
func (r *recorder) operation(c *conn) history.Operation {
	return history.Operation{Began: r.now(), Connection: c.number}
}

func (r *recorder) end(o *history.Operation, outcome history.Outcome) {
	o.Ended, o.Outcome = r.now(), outcome
}

// missing is how many copies have not come that must. Producers must have ended.
func (r *recorder) missing() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.h.Missing()
}

// made enters an attempt to subscribe: the first one that is confirmed made the
// subscription, if none before it did without a word.
func (r *recorder) made(s *history.Subscription, attempt history.Operation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case s.Made.Outcome == history.Done || attempt.Outcome == history.Refused && s.Made.Ended > 0:
	case s.Made.Ended == 0:
		s.Made = attempt
	default:
		s.Made.Ended, s.Made.Outcome = attempt.Ended, attempt.Outcome
	}
}
