package queue

import (
	"bytes"
	"slices"

	"baton/node/broker/policy"
	"baton/store/record"
)

// Config is what a queue is told when it is made.
type Config struct {
	Policy *policy.Policy
	// DeadLetters says that it is the dead-letter queue of its policy: nothing
	// leaves it but by an ack or an expiry.
	DeadLetters bool
	Window      int     // messages of one level that are read ahead, at most
	Cache       *Budget // of contents that wait for delivery, of all queues
	CacheMax    int64   // the same of this queue, bytes
	Memory      *Memory // nil: its messages are in the log
}

// Queue is the memory of one queue. The zero value is not ready: see New.
type Queue struct {
	cfg    Config
	levels []*level // the highest priority first

	consumers  []*Consumer // those of higher priority first, of one priority in the order of their coming
	selective  []*Consumer // those with selectors
	exclusive  *Consumer   // who alone is given messages, or nil
	groups     map[int32]*Consumer
	lookTurn   int
	looked     bool // the last step was a Look
	withCredit int  // consumers without selectors that can take a message
	paused     bool // nothing is delivered

	deferred  []*Message // by until
	deadline  int64      // see TakeDeadline
	deadCount int        // messages that are dead and not gone
	dead      []Dead     // of them those that TakeDead has not returned
	counts    []*Message // whose redeliveries TakeCounts has not returned

	lost       []string                      // why messages of a queue in memory were dropped, see TakeLost
	used       int                           // bytes of a queue in memory
	reserved   struct{ messages, bytes int } // by senders, in a queue in memory
	overflowed bool                          // the backlog was full under policy.Disconnect; see Put

	cached int64  // bytes of contents
	recent recent // deliveries; if it is wrong that costs time or memory, no more

	Redelivered uint64 // how often messages came back and that counted, since it was made
}

// New returns a queue of which nothing is known yet: see Load.
func New(cfg Config) *Queue { return &Queue{cfg: cfg} }

// Load tells at the beginning what the index has of a priority: the first live
// sequence, if there is any message, and the next that will be given.
func (q *Queue) Load(priority uint8, first, next record.Sequence, empty bool) {
	l := q.level(priority, max(next, 1))
	if !empty {
		l.next, l.inherited = max(first, 1), l.last
	}
}

// level returns the level of a priority. One that is new begins at a sequence.
func (q *Queue) level(priority uint8, next record.Sequence) *level {
	i := 0
	for ; i < len(q.levels) && q.levels[i].priority >= priority; i++ {
		if q.levels[i].priority == priority {
			return q.levels[i]
		}
	}
	l := &level{priority: priority, next: next, last: next - 1}
	q.levels = slices.Insert(q.levels, i, l)
	return l
}

func (q *Queue) find(priority uint8) *level {
	for _, l := range q.levels {
		if l.priority == priority {
			return l
		}
	}
	return nil
}

// Enqueued tells that a message is in the index. The queue may keep a copy of
// its content. If content is nil the queue reads
// everything from the index when its turn comes.
func (q *Queue) Enqueued(priority uint8, e Entry, content *record.Message) {
	l := q.level(priority, e.Sequence)
	if e.Sequence <= l.last {
		return // the index had it already when the queue was loaded
	}
	l.last = e.Sequence
	if l.find(e.Sequence) != nil { // who read the index since has it already: it is ahead of what is told
		if e.Sequence == l.next && l.removed == nil {
			l.next++
		}
		return
	}
	if content == nil || e.Sequence != l.next || l.removed != nil || len(l.waiting) >= q.cfg.Window && l.inOrder() >= q.cfg.Window {
		return // it is read from the index when its turn comes
	}
	soon := q.hasRoom(e.Size) && (len(q.consumers) > 0 || q.cfg.Cache.used.Load() < q.cfg.Cache.Max/4) // the rest is for queues that are read
	if !soon && len(l.waiting) > 0 {
		return // of ten thousand queues that nobody reads each costs one message: the oldest, for Summary
	}
	m := newMessage(l, e)
	l.next++
	l.waiting = append(l.waiting, m)
	if soon {
		own := *content
		own.Body = bytes.Clone(own.Body)
		q.keep(m, &own)
	}
}

// Acked tells that messages are gone. Those that are unknown are ignored.
func (q *Queue) Acked(priority uint8, seqs []record.Sequence) {
	l := q.find(priority)
	if l == nil {
		return
	}
	for _, s := range seqs {
		if l.removed != nil && s >= l.next {
			l.removed[s] = struct{}{}
		}
		if m := l.notWaiting[s]; m != nil {
			q.forget(m)
		} else if i, found := l.search(s); found {
			m := l.waiting[i]
			q.release(m)
			l.remove(i)
			m.state = gone
		}
	}
}

// forget removes a message that was taken. It is acking or dead as a rule; in
// any other state an ack whose outcome was in doubt has been committed.
func (q *Queue) forget(m *Message) {
	c := m.consumer
	switch m.state {
	case inFlight, held, heldBack, prepared:
		c.drop(m)
	case acking:
		c.acking--
	case deferred:
		q.undefer(m)
	case dead:
		q.deadCount--
	}
	if c != nil {
		c.update()
	}
	if m.state == held {
		m.state = ackedElsewhere
	} else {
		m.state = gone
	}
	m.level.untrack(m)
}

// Moved tells where the record of a message is from now on.
func (q *Queue) Moved(priority uint8, s record.Sequence, at record.Position) {
	if l := q.find(priority); l != nil {
		if m := l.find(s); m != nil {
			m.Position = at
		}
	}
}

// Forget drops a level that is not in the index any more, if nothing of it is in
// use.
func (q *Queue) Forget(priority uint8) {
	if l := q.find(priority); l != nil && l.removed == nil && len(l.waiting)+len(l.notWaiting) == 0 {
		q.levels = slices.DeleteFunc(q.levels, func(x *level) bool { return x == l })
	}
}

// Empty says that there was never a message, as far as is known.
func (q *Queue) Empty() bool {
	return !slices.ContainsFunc(q.levels, func(l *level) bool { return l.last > 0 })
}

// hasRoom says whether the content of a message may be kept.
func (q *Queue) hasRoom(size int) bool {
	return q.cached+int64(size) <= q.cfg.CacheMax && q.cfg.Cache.used.Load()+int64(size) <= q.cfg.Cache.Max
}

func (q *Queue) keep(m *Message, content *record.Message) {
	m.content = content
	q.cached += int64(m.Size)
	q.cfg.Cache.used.Add(int64(m.Size))
}

// release takes the content out of a message, nil if it has none.
func (q *Queue) release(m *Message) *record.Message {
	content := m.content
	if content == nil || q.cfg.Memory != nil {
		return content // in memory it is nowhere else
	}
	m.content = nil
	q.cached -= int64(m.Size)
	q.cfg.Cache.used.Add(int64(-m.Size))
	return content
}
