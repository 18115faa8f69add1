package index_test

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// model is a simple reference implementation of the index.
type model struct {
	queues    map[string]*modelQueue
	ids       map[string]record.Position
	subs      map[[2]string]index.Subscription
	notes     []index.Note           // in log order
	selectors []record.GroupSelector // in log order
	paused    map[string]bool
	floor     record.Sequence
	created   uint64
	events    recordingSink
}

type modelQueue struct {
	id                       uint64
	next                     record.Sequence
	enqueued, acked, doubles uint64
	messages                 map[record.Sequence]*modelMessage
}

type modelMessage struct {
	at     record.Position
	size   int
	count  uint32
	e      record.Enqueue
	body   modelBody
	stored int64
}

// modelBody is the shared body of a reference, or the zero value for a plain record.
type modelBody struct {
	at   record.Position
	size int
}

func newModel() *model {
	return &model{
		queues: map[string]*modelQueue{},
		ids:    map[string]record.Position{},
		subs:   map[[2]string]index.Subscription{},
		paused: map[string]bool{},
		floor:  1,
	}
}

// retainID reports whether an ID is known, and otherwise adds it.
func (m *model) retainID(id string, at record.Position) (known bool) {
	known = m.ids[id] != 0
	if !known && id != "" {
		m.ids[id] = at
	}
	return known
}

func (m *model) enqueue(msg modelMessage, duplicate bool) {
	at, e := msg.at, msg.e
	q := m.queues[e.Queue]
	if duplicate {
		if q != nil {
			q.doubles++
		}
		m.events.Duplicate(e.Queue, &e)
		return
	}
	if q == nil {
		m.created++
		q = &modelQueue{id: m.created, next: m.floor, messages: map[record.Sequence]*modelMessage{}}
		m.queues[e.Queue] = q
	}
	q.messages[q.next] = &msg
	m.events.Enqueued(e.Queue, q.next, at, msg.size, msg.stored, &e)
	q.next++
	q.enqueued++
}

func (m *model) ack(queue string, seqs []record.Sequence) {
	var gone []record.Sequence
	for _, seq := range seqs {
		if q := m.queues[queue]; q != nil && q.messages[seq] != nil {
			delete(q.messages, seq)
			q.acked++
			gone = append(gone, seq)
		}
	}
	if len(gone) > 0 {
		m.events.Acked(queue, gone)
	}
}

func (m *model) redeliver(r record.Redeliver) {
	var there []record.Redelivered
	for _, d := range r.Messages {
		if q := m.queues[r.Queue]; q != nil && q.messages[d.Sequence] != nil {
			q.messages[d.Sequence].count = d.Count
			there = append(there, d)
		}
	}
	if len(there) > 0 {
		m.events.Redelivered(r.Queue, there)
	}
}

func (m *model) move(mv record.Move, msg modelMessage) {
	q := m.queues[mv.Enqueue.Queue]
	if q == nil || q.messages[mv.Sequence] == nil || q.messages[mv.Sequence].at != mv.From {
		return
	}
	msg.stored = q.messages[mv.Sequence].stored
	q.messages[mv.Sequence] = &msg
	m.events.Moved(mv.Enqueue.Queue, mv.Sequence, msg.at, msg.size)
}

func (m *model) deleteQueue(name string) {
	q := m.queues[name]
	if q == nil || len(q.messages) > 0 {
		return
	}
	m.floor = max(m.floor, q.next)
	delete(m.queues, name)
	m.events.QueueDeleted(name)
}

func (m *model) subscribe(at record.Position, s record.Subscribe) {
	m.subs[[2]string{s.ClientID, s.Name}] = index.Subscription{Subscribe: s, Position: at}
	m.events.Subscribed(at, &s)
}

func (m *model) unsubscribe(u record.Unsubscribe) {
	if _, ok := m.subs[[2]string{u.ClientID, u.Name}]; ok {
		delete(m.subs, [2]string{u.ClientID, u.Name})
		m.events.Unsubscribed(u.ClientID, u.Name)
	}
}

func (m *model) note(at record.Position, c record.Note) {
	m.notes = slices.DeleteFunc(m.notes, func(x index.Note) bool { return x.Key == c.Key })
	if !c.Removed {
		m.notes = append(m.notes, index.Note{Note: c, Position: at})
	}
}

func (m *model) groupSelector(s record.GroupSelector) {
	m.selectors = slices.DeleteFunc(m.selectors, func(x record.GroupSelector) bool { return x.ID == s.ID })
	if !s.Released {
		m.selectors = append(m.selectors, s)
	}
}

func (m *model) pause(p record.Pause) {
	if m.paused[p.Queue] != p.Paused {
		m.events.Paused(p.Queue, p.Paused)
	}
	m.paused[p.Queue] = p.Paused
	if !p.Paused {
		delete(m.paused, p.Queue)
	}
}

func (m *model) forget(below record.Position) {
	maps.DeleteFunc(m.ids, func(_ string, at record.Position) bool { return at < below })
}

// oldest returns the lowest position that must be retained.
func (m *model) oldest(end record.Position) record.Position {
	for _, at := range m.ids {
		end = min(end, at)
	}
	for _, q := range m.queues {
		for _, msg := range q.messages {
			end = min(end, msg.at)
		}
	}
	return end
}

// compare checks the results of the index's read methods against the model.
func (m *model) compare(t *testing.T, ix *index.Index, where string) {
	t.Helper()
	var due []index.Due
	var live []record.Position
	liveBytes, bodies := 0, map[modelBody]bool{}
	require.Len(t, ix.Queues(), len(m.queues), where)
	compareTotals(t, ix, where)
	for name, q := range m.queues {
		info, ok := ix.Queue(name)
		require.True(t, ok, "%s: %s", where, name)
		bytes := 0
		want := []index.Entry{}
		for _, seq := range slices.Sorted(maps.Keys(q.messages)) {
			msg := q.messages[seq]
			bytes += msg.size
			e := index.Entry{
				Sequence:     seq,
				Position:     msg.at,
				Size:         msg.size,
				Stored:       msg.stored,
				Deadline:     msg.e.Message.Deadline,
				Redeliveries: msg.count,
			}
			liveBytes += msg.size
			if bodies[msg.body] {
				liveBytes -= msg.body.size
			}
			bodies[msg.body] = true
			if msg.body.at != 0 {
				e.BodyDistance = uint32(msg.at - msg.body.at)
			}
			want = append(want, e)
			live = append(live, msg.at)
			if e.Deadline != 0 {
				due = append(due, index.Due{Queue: name, QueueID: q.id, Body: msg.body.at, Entry: e})
			}
		}
		info.Head = 0 // the head is only a hint
		require.Equal(t, index.QueueInfo{
			Name:       name,
			ID:         q.id,
			Next:       q.next,
			Depth:      uint64(len(want)),
			Bytes:      uint64(bytes),
			Enqueued:   q.enqueued,
			Acked:      q.acked,
			Duplicates: q.doubles,
		}, info, where)
		got, err := ix.Scan(name, 0, 1<<20)
		require.NoError(t, err)
		require.Equal(t, want, append([]index.Entry{}, got...), "%s: %s", where, name)
	}
	require.EqualValues(t, liveBytes, ix.TotalLiveBytes(), where)
	m.compareDue(t, ix, due, where)
	slices.Sort(live)
	oldest, any := ix.OldestLive()
	require.Equal(t, len(live) > 0, any, where)
	if any {
		require.LessOrEqual(t, oldest, live[0], where)
	}
	require.EqualValues(t, len(m.ids), ix.DedupIDs(), where)
	dedupBytes := 0
	for id := range m.ids {
		dedupBytes += len(id) + index.MoveIDOverhead
	}
	require.EqualValues(t, dedupBytes, ix.DedupBytes(), where)
	at, any, err := ix.OldestDedupID()
	require.NoError(t, err)
	require.Equal(t, len(m.ids) > 0, any, where)
	if any {
		require.Equal(t, slices.Min(slices.Collect(maps.Values(m.ids))), at, where)
	}
	subs := slices.SortedFunc(maps.Values(m.subs), func(a, b index.Subscription) int {
		return cmp.Or(cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Name, b.Name))
	})
	require.Equal(t, append([]index.Subscription{}, subs...), ix.Subscriptions(), where)
	require.Equal(t, slices.Sorted(maps.Keys(m.paused)), ix.Paused(), where)
	require.Equal(t, append([]index.Note(nil), m.notes...), ix.Notes(), where)
	require.Equal(t, append([]record.GroupSelector(nil), m.selectors...), ix.GroupSelectors(), where)
}

func (m *model) compareDue(t *testing.T, ix *index.Index, due []index.Due, where string) {
	t.Helper()
	slices.SortFunc(due, func(a, b index.Due) int {
		return cmp.Or(cmp.Compare(a.Deadline, b.Deadline), cmp.Compare(a.Body-1, b.Body-1),
			cmp.Compare(a.QueueID, b.QueueID), cmp.Compare(a.Sequence, b.Sequence))
	})
	anyQueue := func(string) bool { return true }
	var got []index.Due
	for after := (index.Due{}); ; after = got[len(got)-1] {
		page, err := ix.DueBefore(1<<62, after, 3, anyQueue)
		require.NoError(t, err)
		got = append(got, page...)
		if len(page) > 3 {
			require.NotZero(t, page[2].Body, "only references extend a page")
		}
		if n := len(got); n > 0 && n < len(due) && due[n].Body != 0 && due[n].Deadline == due[n-1].Deadline {
			require.NotEqual(t, due[n-1].Body, due[n].Body, "%s: a page ends between the copies of a message", where)
		}
		if len(page) < 3 {
			break
		}
	}
	require.Equal(t, due, got, where)
	if n := len(due); n > 1 {
		got, err := ix.DueBefore(due[n/2].Deadline, index.Due{}, n, anyQueue)
		require.NoError(t, err)
		last := n / 2
		for last+1 < n && due[last+1].Deadline == due[n/2].Deadline {
			last++
		}
		require.Equal(t, due[:last+1], got, where)

		name := due[n/2].Queue
		got, err = ix.DueBefore(math.MaxInt64, index.Due{}, n, func(queue string) bool { return queue == name })
		require.NoError(t, err)
		require.Equal(t, slices.DeleteFunc(due, func(d index.Due) bool { return d.Queue != name }), got, where)
	}
}

// compareFound checks the results of a LiveFinder against the model.
func (w *logGenerator) compareFound(t *testing.T, ix *index.Index, base index.Base, where string) {
	t.Helper()
	var want, got []index.Live
	for name, q := range w.queues {
		for seq, msg := range q.messages {
			if msg.at >= base.Position {
				want = append(want, index.Live{Position: msg.at, Queue: name, Sequence: seq, Size: msg.size, Stored: msg.stored})
			}
		}
	}
	slices.SortFunc(want, func(a, b index.Live) int { return cmp.Compare(a.Position, b.Position) })
	f := ix.NewLiveFinder(base)
	for _, b := range record.Batches(w.raw[base.Position:]) {
		for r := range record.Records(b) {
			l, e, live, err := f.Find(r)
			require.NoError(t, err)
			if live {
				require.Equal(t, l.Queue, e.Queue)
				require.Equal(t, w.queues[l.Queue].messages[l.Sequence].count, e.Message.Redeliveries, "a move carries it on")
				if msg := w.queues[l.Queue].messages[l.Sequence]; msg.body.at != 0 {
					require.Equal(t, msg.body, modelBody{l.Body.Position, l.Body.Size}, where)
					require.Equal(t, e, l.Reference.Resolve(&l.Body.Message), where)
					l.Body, l.Reference = nil, record.Reference{}
				}
				got = append(got, l)
			}
		}
	}
	require.Equal(t, want, got, "%s: from %d", where, base.Position)
}

// logGenerator generates a random log and updates the model.
type logGenerator struct {
	logBuilder
	*model
	rng   *rand.Rand
	moves []record.Move // earlier moves, to be repeated as no-op moves
}

func (w *logGenerator) queueName() string { return fmt.Sprint("q", w.rng.IntN(4)) }

// sequences picks random sequences of a queue, including some that do not exist.
func (w *logGenerator) sequences(queue string, n int) (seqs []record.Sequence) {
	q := w.queues[queue]
	if q == nil {
		return []record.Sequence{1, 5}
	}
	there := slices.Sorted(maps.Keys(q.messages))
	for range 1 + w.rng.IntN(n) {
		if len(there) > 0 && w.rng.IntN(8) > 0 {
			seqs = append(seqs, there[w.rng.IntN(len(there))])
		} else {
			seqs = append(seqs, record.Sequence(w.rng.IntN(int(q.next)+2)))
		}
	}
	return seqs
}

func (w *logGenerator) record(b *record.Batch) {
	at := w.end + record.Position(b.Len())
	queue := w.queueName()
	switch n := w.rng.IntN(100); {
	case n < 45:
		e := record.Enqueue{
			Queue:   queue,
			Message: record.Message{ID: "i", Timestamp: int64(n), Body: make([]byte, w.rng.IntN(30))},
		}
		if w.rng.IntN(2) == 0 {
			e.Message.Deadline = 1 + w.rng.Int64N(40)
		}
		if w.rng.IntN(2) == 0 {
			e.Message.DedupID = fmt.Sprint("id", w.rng.IntN(12))
		}
		if w.rng.IntN(4) == 0 {
			e.Message.Redeliveries = w.rng.Uint32N(3)
		}
		if n < 35 {
			w.enqueue(w.addMessage(b, e, modelBody{}, func() {
				b.Add(record.TypeEnqueue, e.AppendTo)
			}), w.retainID(e.Message.DedupID, at))
		} else {
			w.fanOut(b, e.Message)
		}
	case n < 65:
		a := record.Ack{Queue: queue, Sequences: w.sequences(queue, 6)}
		b.Add(record.TypeAck, a.AppendTo)
		w.ack(queue, a.Sequences)
	case n < 72:
		r := record.Redeliver{Queue: queue}
		for _, seq := range w.sequences(queue, 3) {
			r.Messages = append(r.Messages, record.Redelivered{Sequence: seq, Count: w.rng.Uint32N(4)})
		}
		b.Add(record.TypeRedeliver, r.AppendTo)
		w.redeliver(r)
	case n < 82:
		w.someMoves(b, queue, 3)
	case n < 86:
		b.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: queue}.AppendTo)
		w.deleteQueue(queue)
	case n < 87:
		c := record.Note{Key: fmt.Sprint(w.rng.IntN(3)), Value: queue, Removed: w.rng.IntN(3) == 0}
		b.Add(record.TypeNote, c.AppendTo)
		w.note(at, c)
	case n < 88:
		s := record.GroupSelector{ID: fmt.Sprint(w.rng.IntN(3)), Queue: queue, Released: w.rng.IntN(3) == 0}
		b.Add(record.TypeGroupSelector, s.AppendTo)
		w.groupSelector(s)
	case n < 91:
		s := record.Subscribe{
			ClientID:    fmt.Sprint("c", w.rng.IntN(3)),
			Name:        fmt.Sprint("s", w.rng.IntN(2)),
			Destination: queue,
			NoLocal:     n%2 == 0,
		}
		b.Add(record.TypeSubscribe, s.AppendTo)
		w.subscribe(at, s)
	case n < 94:
		u := record.Unsubscribe{ClientID: fmt.Sprint("c", w.rng.IntN(3)), Name: fmt.Sprint("s", w.rng.IntN(2))}
		b.Add(record.TypeUnsubscribe, u.AppendTo)
		w.unsubscribe(u)
	case n < 96:
		p := record.Pause{Queue: queue, Paused: w.rng.IntN(2) == 0}
		b.Add(record.TypePause, p.AppendTo)
		w.pause(p)
	default:
		f := record.Forget{Below: at - min(at, record.Position(w.rng.IntN(4000)))}
		b.Add(record.TypeForget, f.AppendTo)
		w.forget(f.Below)
		for range w.rng.IntN(3) {
			m := record.MoveID{
				ID:    fmt.Sprint("id", w.rng.IntN(12)),
				Time:  int64(n),
				IDs:   w.rng.Uint64N(1000),
				Bytes: w.rng.Uint64N(1 << 20),
			}
			w.retainID(m.ID, w.end+record.Position(b.Len()))
			b.Add(record.TypeMoveID, m.AppendTo)
		}
	}
}

// someMoves moves random messages and repeats some earlier moves.
func (w *logGenerator) someMoves(b *record.Batch, queue string, n int) {
	q := w.queues[queue]
	if q == nil {
		return
	}
	var made []record.Move
	for _, seq := range w.sequences(queue, n) {
		if msg := q.messages[seq]; msg != nil {
			e := msg.e
			e.Message.Redeliveries = msg.count
			if w.rng.IntN(8) == 0 {
				e.Message.Deadline = w.rng.Int64N(40)
			}
			made = append(made, record.Move{Sequence: seq, From: msg.at, Enqueue: e})
		}
	}
	w.moves = append(w.moves, made...)
	if len(w.moves) > 0 && w.rng.IntN(2) == 0 {
		made = append(made, w.moves[len(w.moves)-1-w.rng.IntN(min(len(w.moves), 20))])
	}
	for _, m := range made {
		w.addMoves(b, m)
	}
}

// addMessage calls add to append the record of a message, and returns the message for the model.
func (w *logGenerator) addMessage(b *record.Batch, e record.Enqueue, body modelBody, add func()) modelMessage {
	before := b.Len()
	add()
	return modelMessage{w.end + record.Position(before), b.Len() - before + body.size, e.Message.Redeliveries, e, body, int64(w.end)}
}

func (w *logGenerator) addBody(b *record.Batch, m record.Message) modelBody {
	before := b.Len()
	b.AddSharedBody(m)
	return modelBody{w.end + record.Position(before), b.Len() - before}
}

// fanOut adds a shared body with up to five references. A queue may get several of them, and
// acknowledgements may come between them.
func (w *logGenerator) fanOut(b *record.Batch, m record.Message) {
	body := w.addBody(b, m)
	duplicate := false
	for i := range w.rng.IntN(6) {
		r := record.Reference{Queue: w.queueName(), Deadline: w.rng.Int64N(3), Redeliveries: w.rng.Uint32N(2)}
		e := record.Enqueue{Queue: r.Queue, Message: m}
		e.Message.Deadline = r.Deadline
		e.Message.Redeliveries = r.Redeliveries
		if i == 0 {
			duplicate = w.retainID(m.DedupID, body.at)
		}
		w.enqueue(w.addMessage(b, e, body, func() { b.AddReference(r) }), duplicate)
		if w.rng.IntN(6) == 0 {
			a := record.Ack{Queue: r.Queue, Sequences: w.sequences(r.Queue, 3)}
			b.Add(record.TypeAck, a.AppendTo)
			w.ack(a.Queue, a.Sequences)
		}
	}
}

// addMoves adds either plain moves, or moved references to one new shared body.
func (w *logGenerator) addMoves(b *record.Batch, moves ...record.Move) {
	var times record.StoredTimes
	for _, m := range moves {
		stored := int64(-1) // of a no-op
		if q := w.queues[m.Enqueue.Queue]; q != nil && q.messages[m.Sequence] != nil && q.messages[m.Sequence].at == m.From {
			stored = q.messages[m.Sequence].stored
		}
		times = times.Add(stored)
	}
	defer b.Add(record.TypeNote, times.AppendTo)
	if len(moves) == 0 || w.rng.IntN(3) == 0 {
		for _, m := range moves {
			w.move(m, w.addMessage(b, m.Enqueue, modelBody{}, func() { b.Add(record.TypeMove, m.AppendTo) }))
		}
		return
	}
	body := w.addBody(b, moves[0].Enqueue.Message)
	for _, m := range moves {
		own := m.Enqueue.Message
		r := record.Reference{Queue: m.Enqueue.Queue, Deadline: own.Deadline, Redeliveries: own.Redeliveries}
		w.move(m, w.addMessage(b, m.Enqueue, body, func() {
			b.AddMoveReference(record.MoveReference{Sequence: m.Sequence, From: m.From, Reference: r})
		}))
	}
}

// finishOld acknowledges or moves all old messages and expires old IDs, so that the log can be
// trimmed.
func (w *logGenerator) finishOld(b *record.Batch) {
	b.Add(record.TypeForget, record.Forget{Below: w.end}.AppendTo)
	w.forget(w.end)
	moves := map[record.Position][]record.Move{} // by position of the shared body or the plain record
	for _, name := range slices.Sorted(maps.Keys(w.queues)) {
		for _, seq := range slices.Sorted(maps.Keys(w.queues[name].messages)) {
			msg := w.queues[name].messages[seq]
			if w.rng.IntN(2) == 0 {
				b.Add(record.TypeAck, record.Ack{Queue: name, Sequences: []record.Sequence{seq}}.AppendTo)
				w.ack(name, []record.Sequence{seq})
				continue
			}
			e := msg.e
			e.Message.Redeliveries = msg.count
			at := cmp.Or(msg.body.at, msg.at)
			moves[at] = append(moves[at], record.Move{Sequence: seq, From: msg.at, Enqueue: e})
		}
	}
	for _, at := range slices.Sorted(maps.Keys(moves)) {
		w.addMoves(b, moves[at]...)
	}
}

// TestIndexMatchesModel applies random logs with all record types and compares the index with the
// model. It also rebuilds the index from trimmed logs and continues with the result.
func TestIndexMatchesModel(t *testing.T) {
	seed := batontest.Seed(t)
	index.LimitHashes(t, 8)
	for run := range uint64(4 / batontest.Stride(4)) {
		rng := rand.New(rand.NewPCG(seed, run))
		w := &logGenerator{model: newModel(), rng: rng}
		mem := vfstest.NewMem()
		ix := open(t, mem)
		bases := []index.Base{}
		start := record.Position(0)
		written := record.Position(0)
		rebuilt := 0
		for step := range 1500 {
			where := fmt.Sprintf("seed %d run %d step %d", seed, run, step)
			var told recordingSink
			w.events = recordingSink{}
			raw := w.add(1, func(b *record.Batch) {
				if step%50 == 49 {
					w.finishOld(b)
				}
				for range 1 + rng.IntN(5) {
					w.record(b)
				}
				if b.Count() == 0 {
					b.Add(record.TypeAck, record.Ack{}.AppendTo)
				}
			})
			require.NoError(t, ix.Apply(raw, &told), where)
			require.Equal(t, w.events.lines, told.lines, where)
			require.Equal(t, w.events.stored, told.stored, where)
			if rng.IntN(5) == 0 {
				bases = append(bases, ix.Base())
				if rng.IntN(2) == 0 {
					ix.StartSegment()
				}
			}
			switch rng.IntN(50) {
			case 0:
				require.NoError(t, ix.Close())
				ix = open(t, mem)
			case 1: // simulate a process crash, which loses the unwritten changes
				dead := ix
				mem = mem.Kill()
				dead.Close()
				ix = open(t, mem)
				at, _ := ix.Applied()
				require.GreaterOrEqual(t, at, written, where)
				require.NoError(t, ix.Apply(w.raw[at:], nil), where)
			case 2, 3, 4:
				require.NoError(t, ix.Write())
				written = w.end
			}
			if step%10 == 0 {
				w.compare(t, ix, where)
				if n := len(bases); n > 0 {
					w.compareFound(t, ix, bases[n-1-rng.IntN(min(n, 5))], where)
				}
			}
			if rng.IntN(10) > 0 {
				continue
			}
			free := w.oldest(w.end)
			var fit []index.Base
			for _, b := range bases {
				if b.Position > start && b.Position <= free {
					fit = append(fit, b)
				}
			}
			if len(fit) == 0 {
				continue
			}
			base := fit[rng.IntN(len(fit))]
			trim, known, err := ix.TrimAt(base.Position)
			require.NoError(t, err)
			require.True(t, known)
			base, err = index.DecodeBase(base.Encode())
			require.NoError(t, err)
			other := vfstest.NewMem()
			again := open(t, other)
			require.NoError(t, again.InitFromBase(base, trim), where)
			require.NoError(t, again.Apply(w.raw[base.Position:], nil), where)
			require.Equal(t, dump(t, ix), dump(t, again), "%s: made anew from %d", where, base.Position)
			w.compare(t, again, where)
			rebuilt++
			if rng.IntN(2) == 0 {
				require.NoError(t, ix.Close())
				ix = again
				mem = other
				start = base.Position
				written = base.Position
				bases = slices.DeleteFunc(bases, func(b index.Base) bool { return b.Position < start })
				require.NoError(t, ix.ForgetBelow(start))
			}
		}
		require.Greater(t, rebuilt, 5, "seed %d run %d: the test shows little", seed, run)
		require.Greater(t, w.floor, record.Sequence(1), "no queue was deleted")
		t.Logf("run %d: %d bytes of log, made anew %d times, now from %d", run, w.end, rebuilt, start)
	}
}
