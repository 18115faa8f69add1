// Package rates converts the message counters of queues, topics and connections to messages per second.
//
// A node records its counters every [Interval]. A rate is the increase of a counter during the last
// [Window]. Reading a rate changes nothing, so rates do not depend on who requests them, or when.
package rates

import (
	"sync"
	"time"

	"baton/node/adminapi"
)

const (
	// Window is the period over which a rate is averaged. The actual period is up to one [Interval]
	// longer, and it is shorter while the node has just started.
	Window = 5 * time.Second
	// Interval is the time between two calls of [Tracker.Record].
	Interval = time.Second
)

// Counts holds the message totals of one topic or connection.
type Counts struct{ In, Out uint64 }

// Sample holds all counters at one time. An object that is missing did not exist at that time.
type Sample struct {
	At          time.Time
	Topics      map[string]Counts // published and delivered messages by topic name
	Connections map[uint64]Counts // sent and delivered messages by connection ID

	// Enqueued holds the change in enqueued messages since the previous sample, by queue name and
	// modulo 2^64. It omits idle queues. A deletion changes the count to zero.
	Enqueued map[string]uint64
	// ResetQueues means that Enqueued is relative to zero, and lists all queues.
	ResetQueues bool
	// Consumed holds the messages that consumers have acknowledged since the previous sample, by queue
	// name. It omits idle queues.
	Consumed map[string]uint64
}

// Tracker keeps the samples of the last [Window]. The zero value is ready to use, and it is safe
// for concurrent use.
type Tracker struct {
	mu      sync.Mutex
	samples []Sample          // oldest first; only the first sample is older than Window
	queues  map[string]uint64 // enqueued messages by queue name as of the first sample
}

// Record adds a sample, and discards the samples that the window no longer needs. The maps of s must not
// change afterwards.
func (t *Tracker) Record(s Sample) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.samples = append(t.samples, s)
	if len(t.samples) == 1 {
		t.applyQueueChanges(s)
	}
	// Discard the first sample while the second one is old enough to start the window.
	for len(t.samples) > 1 && s.At.Sub(t.samples[1].At) >= Window {
		t.samples[0] = Sample{} // release the maps
		t.samples = t.samples[1:]
		t.applyQueueChanges(t.samples[0])
	}
}

// applyQueueChanges advances t.queues to a sample that has become the first one.
func (t *Tracker) applyQueueChanges(s Sample) {
	if s.ResetQueues || t.queues == nil {
		t.queues = make(map[string]uint64, len(s.Enqueued))
	}
	for name, change := range s.Enqueued {
		t.queues[name] += change
		if t.queues[name] == 0 {
			delete(t.queues, name)
		}
	}
}

// baseline returns the sample at the start of the window, if there is one.
func (t *Tracker) baseline() (Sample, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.samples) == 0 {
		return Sample{}, false
	}
	return t.samples[0], true
}

// ratesSince returns the increase per second since an earlier reading. An elapsed time below [Interval]
// counts as one interval.
func (c Counts) ratesSince(earlier Counts, elapsed time.Duration) (in, out float64) {
	if c.In < earlier.In || c.Out < earlier.Out { // the queue was deleted and created again
		earlier = Counts{}
	}
	seconds := max(elapsed, Interval).Seconds()
	return float64(c.In-earlier.In) / seconds, float64(c.Out-earlier.Out) / seconds
}

// FillQueues sets InRate and OutRate of each queue.
func (t *Tracker) FillQueues(queues []adminapi.Queue, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.samples) == 0 {
		return
	}
	elapsed := now.Sub(t.samples[0].At)
	for i := range queues {
		q := &queues[i]
		current := Counts{In: q.Enqueued}
		earlier := Counts{In: t.queues[q.Name]}
		q.InRate, _ = current.ratesSince(earlier, elapsed)
		q.OutRate = t.consumedRate(q.Name)
	}
}

// consumedRate returns the messages per second that were consumed from a queue between the first and
// the last sample. The caller holds t.mu, and there is at least one sample.
func (t *Tracker) consumedRate(name string) float64 {
	var consumed uint64
	for _, s := range t.samples[1:] {
		consumed += s.Consumed[name]
	}
	elapsed := t.samples[len(t.samples)-1].At.Sub(t.samples[0].At)
	return float64(consumed) / max(elapsed, Interval).Seconds()
}

// FillTopics sets InRate and OutRate of each topic.
func (t *Tracker) FillTopics(topics []adminapi.Topic, now time.Time) {
	base, ok := t.baseline()
	if !ok {
		return
	}
	for i := range topics {
		topic := &topics[i]
		current := Counts{In: topic.Published, Out: topic.Delivered}
		topic.InRate, topic.OutRate = current.ratesSince(base.Topics[topic.Name], now.Sub(base.At))
	}
}

// FillConnections sets SendRate and ReceiveRate of each connection.
func (t *Tracker) FillConnections(list []adminapi.Connection, now time.Time) {
	base, ok := t.baseline()
	if !ok {
		return
	}
	for i := range list {
		c := &list[i]
		earlier := base.Connections[c.ID]
		if c.Since.After(base.At) { // IDs start again in each leadership
			earlier = Counts{}
		}
		current := Counts{In: c.Sent, Out: c.Delivered}
		c.SendRate, c.ReceiveRate = current.ratesSince(earlier, now.Sub(base.At))
	}
}
