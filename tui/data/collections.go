package data

import (
	"slices"
	"sort"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/pkg/escape"
)

// trend holds the last TrendLength depths of a queue. It is append-only, because snapshots share its backing array.
type trend []float64

// push appends a value. At twice the maximum length, it first copies the newest values to a new array.
func (t *trend) push(v float64) {
	if len(*t) >= 2*TrendLength { // trim rarely, because trimming copies the slice
		*t = append(make(trend, 0, 2*TrendLength), t.list()...)
	}
	*t = append(*t, v)
}

// list returns the newest values. The result has no spare capacity, so appending to it is safe.
func (t *trend) list() []float64 { return slices.Clip((*t)[max(0, len(*t)-TrendLength):]) }

// eventLog keeps the newest events of all nodes, sorted by time.
type eventLog struct {
	limit  int
	total  uint64
	events []adminapi.Event // snapshots share the backing array
	shared int              // number of leading events that snapshots share and that must not change
}

// add inserts an event in time order. It copies the slice first if the insertion would change
// events that a snapshot still uses.
func (l *eventLog) add(e adminapi.Event) {
	l.total++
	if len(l.events) >= 2*l.limit { // trim rarely, because trimming copies the slice
		l.events = slices.Clone(l.list())
		l.shared = 0
	}
	index := sort.Search(len(l.events), func(i int) bool { return l.events[i].At.After(e.At) })
	if index < l.shared {
		l.events = slices.Clone(l.events)
		l.shared = 0
	}
	l.events = slices.Insert(l.events, index, e)
}

// list returns the newest events, at most l.limit, and marks all events as shared. The result has no spare
// capacity.
func (l *eventLog) list() []adminapi.Event {
	l.shared = len(l.events)
	from := max(0, len(l.events)-l.limit)
	return slices.Clip(l.events[from:])
}

// failoverLog reconstructs failovers from node events. It recomputes the whole list after every
// event, because a newly discovered node can deliver old events at any time.
type failoverLog struct {
	events     eventLog
	runs       []failover.Run
	computedAt uint64 // total event count when the failovers were last computed
}

// failoverEventsMax limits the stored events. It is enough for several hundred failovers.
const failoverEventsMax = 5000

func (l *failoverLog) add(e adminapi.Event) {
	if failover.IsRelevant(e) {
		l.events.limit = failoverEventsMax
		l.events.add(e)
	}
}

// list returns the failovers. It recomputes them if an event was added since the last call.
func (l *failoverLog) list() []failover.Run {
	if l.computedAt != l.events.total {
		l.runs = failover.FromEvents(l.events.list())
		l.computedAt = l.events.total
	}
	return l.runs
}

// queueLog computes rates and depth trends from queue counters.
type queueLog struct {
	rows     []QueueRow
	source   string
	epoch    uint64 // epoch in which the source served clients; 0 if it was still being promoted
	at       time.Time
	interval time.Duration // time between two requests
	history  map[string]*queueHistory
	trendAt  time.Time // time of the last trend value
}

type queueHistory struct {
	samples []queueSample
	trend   trend
	seen    time.Time

	in, out, depth Steady
	shown          queueContent // content at the time of the depth that is shown
}

type queueContent struct {
	depth, bytes uint64
	unacked      int
}

type queueSample struct {
	at                 time.Time
	enqueued, consumed uint64
}

// TrendLength is the length of a queue's depth trend, in seconds.
const TrendLength = 60

// recordQueues stores the queue list reported by a leader. It ignores the list if any node has
// recently reported a newer epoch.
func (s *Source) recordQueues(st adminapi.Status, queues []adminapi.Queue, interval time.Duration) {
	for i := range queues {
		queues[i].Name = escape.Name(queues[i].Name)
	}
	queues = Sanitized(queues)
	now := s.cfg.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.mu.pollers {
		if p.status.Epoch > st.Epoch && now.Sub(p.seenAt) < s.cfg.StaleAfter {
			return
		}
	}
	s.mu.queues.observe(&st, now, queues)
	s.mu.queues.interval = interval
}

// observe replaces the rows with a new queue list, and adds a sample to the history of each queue. It drops
// the history of a queue that has been absent for a minute.
func (l *queueLog) observe(st *adminapi.Status, now time.Time, queues []adminapi.Queue) {
	if l.history == nil {
		l.history = map[string]*queueHistory{}
	}
	l.trackLeadership(st)

	trendDue := now.Sub(l.trendAt) >= time.Second
	if trendDue {
		l.trendAt = now
	}
	rows := make([]QueueRow, len(queues))
	for i, q := range queues {
		history := l.history[q.Name]
		if history == nil {
			history = &queueHistory{}
			l.history[q.Name] = history
			if !l.at.IsZero() { // the queue was created after the previous list
				history.trend.push(0)
			}
		}
		rows[i] = history.addSample(q, now, trendDue)
		history.seen = now
	}

	for name, history := range l.history {
		if now.Sub(history.seen) > time.Minute {
			delete(l.history, name)
		}
	}
	l.rows = rows
	l.at = now
}

// trackLeadership records the leader and the epoch that the counters come from. It drops the samples if they
// are from another leadership, and while the leader is being promoted.
func (l *queueLog) trackLeadership(st *adminapi.Status) {
	epoch := st.Epoch
	if st.State == adminapi.StatePromoting { // the counters advance while the leader applies old records
		epoch = 0
	}
	sameLeadership := epoch != 0 && l.epoch == epoch && l.source == st.Node
	if !sameLeadership { // counters of different leaderships are not comparable
		for _, history := range l.history {
			history.samples = nil
		}
	}
	l.source = st.Node
	l.epoch = epoch
}

// addSample records the counters of a queue and returns its row, with rates and a steady backlog.
// An unknown rate is -1. If trendDue is set, it also adds the depth to the trend.
func (h *queueHistory) addSample(q adminapi.Queue, at time.Time, trendDue bool) QueueRow {
	h.pushSample(q, at)
	if trendDue {
		h.trend.push(float64(q.Depth))
	}

	row := QueueRow{Queue: q, Trend: h.trend.list()}
	in, out := h.sampledRates()
	row.InRate = h.in.Rate(at, in)
	row.OutRate = h.out.Rate(at, out)

	// While messages are in transit, Backlog returns the previous depth after a small change. The row then
	// keeps all three previous values, so that it shows a consistent state.
	steadyDepth := h.depth.Backlog(at, q.Depth, row.OutRate, q.OldestMS)
	keepPrevious := steadyDepth == h.shown.depth && row.InTransit()
	if !keepPrevious {
		h.shown = queueContent{depth: q.Depth, bytes: q.Bytes, unacked: q.Unacked}
	}
	row.Depth = h.shown.depth
	row.Unacked = h.shown.unacked
	row.Bytes = h.shown.bytes
	return row
}

// sampledRates returns the enqueued and consumed messages per second between the first and the last sample.
// Both are -1 if the samples span no time or the counters were reset.
func (h *queueHistory) sampledRates() (in, out float64) {
	first := h.samples[0]
	last := h.samples[len(h.samples)-1]
	seconds := last.at.Sub(first.at).Seconds()
	countersReset := last.enqueued < first.enqueued || last.consumed < first.consumed
	if seconds > 0 && !countersReset {
		in = float64(last.enqueued-first.enqueued) / seconds
		out = float64(last.consumed-first.consumed) / seconds
		return in, out
	}
	return -1, -1
}

// pushSample appends the counters of a queue, and drops the samples that the rates no longer need.
func (h *queueHistory) pushSample(q adminapi.Queue, at time.Time) {
	h.samples = append(h.samples, queueSample{at: at, enqueued: q.Enqueued, consumed: q.Consumed})
	for len(h.samples) > samplesMax {
		h.samples = h.samples[1:]
	}
	// Drop the oldest sample while the others still span rateWindow.
	for len(h.samples) > 2 && at.Sub(h.samples[1].at) >= rateWindow {
		h.samples = h.samples[1:]
	}
}
