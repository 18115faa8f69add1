package queue

import (
	"time"

	"baton/store/record"
)

// stepMax bounds how many messages one Work delivers or reads.
const stepMax = 64

// Work is what the queue wants done next: one of its fields is set.
type Work struct {
	Deliveries []Delivery // hand them over
	Reads      []Read     // read them, and answer with Loaded or Gone
	Scan       Scan       // if Limit is not 0: read the index and answer with Scanned
	Look       *Look      // let a consumer look, and call Claim
}

// Idle says that there is nothing to do.
func (w *Work) Idle() bool {
	return len(w.Deliveries) == 0 && len(w.Reads) == 0 && w.Scan.Limit == 0 && w.Look == nil
}

// Delivery is a message for a consumer.
type Delivery struct {
	Consumer     *Consumer
	Tag          uint64
	Content      *record.Message // not to be changed
	Position     record.Position // of its record; 0 in a queue in memory
	Size         int             // what was reserved for it
	Redeliveries uint32          // how often it came back and that counted
	Again        bool            // it was delivered before
	Inherited    bool            // an earlier leader had it, and may have delivered it
	First        bool            // the first of its group for this consumer
}

// Read asks for the content of a message. The other fields are copies, for use
// without the lock of the queue.
type Read struct {
	Message  *Message
	Priority uint8
	Entry
}

func readOf(m *Message) Read { return Read{m, m.Priority, m.Entry} }

// Ready says whether Next may have something to do, which a change of the queue
// has made possible. Once Next was idle there is nothing before the next change.
func (q *Queue) Ready() bool {
	return q.withCredit > 0 && q.hasWork() || len(q.selective) > 0 && q.nextLooking() != nil
}

// hasWork says whether there is a message to be delivered.
func (q *Queue) hasWork() bool {
	for _, l := range q.levels {
		if l.hasWork() {
			return true
		}
	}
	return false
}

// Next says in w what to do next, at a time in Unix milliseconds. Do that, and
// call it again, until it is idle. What w had is forgotten, its memory used again.
func (q *Queue) Next(now int64, w *Work) {
	clear(w.Deliveries)
	*w = Work{Deliveries: w.Deliveries[:0]}
	if q.looked = !q.looked; q.looked { // in turns, so that neither waits for the other's end
		if c := q.nextLooking(); c != nil {
			w.Look = q.look(c)
			return
		}
	}
	if q.assign(now, w); !w.Idle() {
		return
	}
	if c := q.nextLooking(); c != nil {
		w.Look = q.look(c)
	}
}

// assign takes messages from the front and gives them to consumers. Those of a
// group whose consumer is busy it passes over. It stops at a level whose next
// messages are in the index alone: none of a lower level may overtake them.
func (q *Queue) assign(now int64, w *Work) {
	for _, l := range q.levels {
		for passed := 0; l.hasWork(); {
			if len(w.Deliveries) == stepMax || q.withCredit == 0 {
				return
			}
			if passed == l.inOrder() {
				if l.next > l.last || passed >= q.cfg.Window {
					break // all of the window wait for the consumers of their groups
				}
				if len(w.Deliveries) == 0 {
					w.Scan = l.scan(l.next, min(max(q.recent.count(now), passed, scanMin), q.cfg.Window-passed))
				}
				return
			}
			m := l.waiting[passed]
			if m.content == nil {
				if len(w.Deliveries) == 0 {
					w.Reads = q.unread(l, passed)
				}
				return
			}
			m.learn(m.content)
			if cause, is := q.verdict(m, now, ""); is {
				if q.deadFull() {
					return
				}
				l.remove(passed)
				q.deadLetter(m, cause)
				continue
			}
			c, first, how := q.consumerFor(m)
			if how == nobody {
				return
			}
			if how == busy {
				passed++
				continue
			}
			l.remove(passed)
			w.Deliveries = append(w.Deliveries, q.deliver(m, c, nil, first, now))
		}
	}
}

// deliver notes that a consumer gets a message, which waits no more. content is
// given if the queue does not have it.
func (q *Queue) deliver(m *Message, c *Consumer, content *record.Message, first bool, now int64) Delivery {
	if kept := q.release(m); kept != nil {
		content = kept
	}
	if mem := q.cfg.Memory; mem != nil && mem.ReleaseDelivered {
		q.free(m)
	}
	c.delivered(m, now)
	q.recent.add(now)
	again, inherited := m.Delivered()
	return Delivery{Consumer: c, Tag: m.tag, Content: content, Position: m.Position, Size: m.Size, Redeliveries: m.Redeliveries,
		Again: again, Inherited: inherited, First: first}
}

// A queue reads as far ahead in the index as it has delivered lately, up to its window:
// ten thousand that each deliver now and then shall not hold a window each.
const (
	scanMin = 4   // messages
	lately  = 128 // milliseconds, up to twice as many
)

// recent counts what happened in this period of lately and the one before.
type recent struct {
	period       int64
	this, before int
}

func (r *recent) add(now int64) {
	r.count(now)
	r.this++
}

func (r *recent) count(now int64) int {
	switch period := now / lately; period {
	case r.period:
	case r.period + 1:
		*r = recent{period: period, before: r.this}
	default:
		*r = recent{period: period}
	}
	return r.this + r.before
}

// unread returns the messages from the i-th on whose contents have to be read,
// as many as may be kept and delivered at once.
func (q *Queue) unread(l *level, i int) []Read {
	room := 0
	for _, c := range q.consumers {
		if c.hasCredit {
			room += c.room()
		}
	}
	var list []Read
	for size := 0; i < len(l.waiting) && l.waiting[i].content == nil && len(list) < max(min(room, stepMax), 1); i++ {
		if size += l.waiting[i].Size; len(list) > 0 && !q.hasRoom(size) {
			break
		}
		list = append(list, readOf(l.waiting[i]))
	}
	return list
}

// Loaded answers a Read with the content, which the queue keeps. It is false if
// no more of the Work's need to be read for now.
func (q *Queue) Loaded(r Read, content *record.Message) bool {
	m := r.Message
	if m.state != waiting || m.content != nil {
		return true // taken meanwhile
	}
	m.learn(content)
	q.keep(m, content) // the first must be kept, or it could never be delivered
	return q.hasRoom(m.Size)
}

// Gone answers a Read whose message is not in the index any more: an ack that
// was in doubt has been committed.
func (q *Queue) Gone(r Read) { q.Acked(r.Priority, []record.Sequence{r.Sequence}) }

// Due is when Tick has something to do, the zero time if never.
func (q *Queue) Due() time.Time {
	if len(q.deferred) == 0 {
		return time.Time{}
	}
	return q.deferred[0].until
}
