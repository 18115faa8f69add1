package resume

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/term"
)

type fakeQueue struct {
	bytes   int64
	dropped bool
}

func (q *fakeQueue) Check() (int64, bool) { return q.bytes, false }
func (q *fakeQueue) Drop()                { q.dropped = true }

// A testTable has a clock that only pass advances.
type testTable struct {
	*Table
	now time.Time
}

func newTestTable(t *testing.T) *testTable {
	table := &testTable{}
	leadership := term.New(term.Config{Now: func() time.Time { return table.now }})
	t.Cleanup(leadership.Close)
	table.Table = NewTable(leadership, 1<<20)
	return table
}

func (t *testTable) pass(d time.Duration) {
	t.now = t.now.Add(d)
	t.expire(t.sampleEntries(false))
}

func (t *testTable) connect(key Key, bytes int64) (*Entry, *fakeQueue) {
	e, _, _ := t.Open(key, "")
	q := &fakeQueue{bytes: bytes}
	e.Track(q, false)
	return e, q
}

func (t *testTable) addAbsent(key Key, bytes int64) *fakeQueue {
	e, q := t.connect(key, bytes)
	e.Suspend(0, false)
	return q
}

func TestSecondConnectionDoesNotTakeAnOpenEntry(t *testing.T) {
	table := newTestTable(t)
	table.connect("a", 1)
	e, kept, _ := table.Open("a", "")
	require.Nil(t, e)
	require.Nil(t, kept)
}

func TestShedDropsOnlyTheLargestQueuesOfAbsentClients(t *testing.T) {
	table := newTestTable(t)
	_, connected := table.connect("connected", 100)
	require.False(t, table.HasAbsent())
	empty := table.addAbsent("empty", 0)
	small := table.addAbsent("small", 1)
	returning := table.addAbsent("returning", 2)
	large := table.addAbsent("large", 3)

	table.Shed(func() bool { return large.dropped })
	require.True(t, large.dropped)
	require.False(t, returning.dropped || small.dropped)

	table.Shed(func() bool {
		table.Open("returning", "") // the client returns after its queue was sampled
		return false
	})
	require.True(t, small.dropped)
	require.False(t, returning.dropped)
	require.False(t, empty.dropped)
	require.False(t, connected.dropped)
}

func TestAbsenceEndsAfterItsLimit(t *testing.T) {
	table := newTestTable(t)
	_, connected := table.connect("connected", 1)
	idle := table.addAbsent("idle", 0)
	behind := table.addAbsent("behind", 1)
	table.pass(Grace - 1)
	require.False(t, behind.dropped)
	table.pass(1)
	require.True(t, behind.dropped)
	table.pass(absenceMax - Grace - 1)
	require.False(t, idle.dropped)
	table.pass(1)
	require.True(t, idle.dropped)
	require.False(t, connected.dropped)
	require.False(t, table.HasAbsent())
	for _, key := range []Key{"idle", "behind"} {
		_, kept, missed := table.Open(key, "")
		require.Nil(t, kept)
		require.True(t, missed)
	}
}

func TestOnlyShortStuckConnectionsDropTheQueue(t *testing.T) {
	for name, test := range map[string]struct {
		lasts          time.Duration
		stuck, dropped bool
	}{
		"short and stuck": {stuck: true, dropped: true},
		"short":           {},
		"stuck":           {lasts: stableAfter, stuck: true},
	} {
		table := newTestTable(t)
		q := table.addAbsent("a", 1)
		for range breaksMax + 1 {
			require.False(t, q.dropped, name)
			e, _, _ := table.Open("a", "")
			table.pass(test.lasts)
			e.Suspend(0, test.stuck)
		}
		require.Equal(t, test.dropped, q.dropped, name)
	}
}

func TestLossIsReportedUntilAConnectionIsStable(t *testing.T) {
	for name, end := range map[string]func(*Entry){"release": (*Entry).Release, "suspend": func(e *Entry) { e.Suspend(0, false) }} {
		for _, test := range []struct {
			lasts         time.Duration
			missed, again bool
		}{{missed: true, again: true}, {lasts: stableAfter, missed: true}, {}} {
			table := newTestTable(t)
			e, q := table.connect("a", 0)
			e.Track(q, test.missed)
			table.now = table.now.Add(test.lasts)
			end(e)
			_, _, missed := table.Open("a", "")
			require.Equal(t, test.again, missed, "%s: %+v", name, test)
		}
	}
}
