package data

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/adminapi/history"
)

// simulatedRun feeds simulated time and data into a Source that is not running. Each step is 250 ms
// of a busy cluster.
type simulatedRun struct {
	source *Source
	now    time.Time
	step   int
	peers  []*poller
	held   []*Snapshot // snapshots that a console would retain
}

func newSimulatedRun(t *testing.T) *simulatedRun {
	d := &simulatedRun{now: time.Unix(1_700_000_000, 0)}
	cfg := Config{
		Now:  func() time.Time { return d.now },
		Tree: func(context.Context) (Tree, error) { return Tree{}, nil },
	}
	s, err := New(cfg)
	require.NoError(t, err)
	d.source = s
	for _, id := range []string{"n1", "n2", "n3"} {
		p := newPoller(s, Endpoint{ID: id, Admin: id + ":1"})
		s.mu.pollers[p.client.Address] = p
		d.peers = append(d.peers, p)
	}
	return d
}

// held is the number of snapshots that a console retains.
const held = 480

func (d *simulatedRun) advance(steps int) {
	for range steps {
		d.step++
		d.now = d.now.Add(250 * time.Millisecond)
		for i, p := range d.peers {
			p.recordStatus(d.status(p.id, i))
		}
		d.source.recordQueues(adminapi.Status{Node: "n1", Epoch: 1, Now: d.now}, []adminapi.Queue{
			{Name: "orders", Depth: uint64(d.step)},
			{Name: "payments"},
		}, 0)
		if d.step%20 == 0 { // every five seconds, add one current and one late event
			d.event(d.now)
			d.event(d.now.Add(-3 * time.Second))
		}
		d.source.mu.Lock()
		d.source.mu.logs.add(LogLine{Seq: uint64(d.step), At: d.now, Source: "n1", Text: fmt.Sprint("line ", d.step)})
		d.source.mu.Unlock()
		d.held = append(d.held, d.source.Snapshot())
		if over := len(d.held) - held; over > 0 {
			d.held = append(d.held[:0:0], d.held[over:]...)
		}
	}
}

func (d *simulatedRun) event(at time.Time) {
	d.source.recordEvent(adminapi.Event{
		Seq:  uint64(d.step),
		At:   at,
		Node: "n1",
		Kind: "test",
		Text: fmt.Sprint("event ", d.step),
	})
}

func (d *simulatedRun) status(id string, i int) adminapi.Status {
	st := adminapi.Status{
		Node:  id,
		Role:  adminapi.RoleFollower,
		State: adminapi.StateInSync,
		Epoch: 1,
		PID:   1 + i,
		Now:   d.now,
	}
	if i == 0 {
		st.Role = adminapi.RoleLeader
		st.State = adminapi.StateServing
	}
	st.Chain = adminapi.Chain{Position: uint64(d.step), Hash: fmt.Sprint(d.step)}
	for c := range 256 { // a real node reports this many hashes
		at := uint64(max(0, d.step-256+c))
		st.Chain.Recent = append(st.Chain.Recent, adminapi.ChainPoint{Position: at, Hash: fmt.Sprintf("%016x", at)})
	}
	return st
}

func heap() int64 {
	runtime.GC()
	runtime.GC() // free finalized and pooled objects of earlier tests
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// A console retains two minutes of snapshots. They must use only a few megabytes, however long it
// runs.
func TestSourceMemoryIsBounded(t *testing.T) {
	batontest.Long(t, "simulates a long run")
	before := heap()
	d := newSimulatedRun(t)
	d.advance(held)
	require.Less(t, heap()-before, int64(8<<20), "two minutes of snapshots")
	d.advance(5 * 60 * 4)
	early := heap()
	d.advance(15 * 60 * 4)
	late := heap()
	require.Less(t, late-early, int64(1<<20), "what a quarter of an hour added")
	last := d.held[len(d.held)-1]
	require.Equal(t, 2*(d.step/20), len(last.Events), "all of them")
	require.Equal(t, 3, last.Chains.Replicas, "compared before the points were dropped")
	require.LessOrEqual(t, len(last.History), history.SamplesMax)
	require.Len(t, last.Queues[0].Trend, TrendLength)
	runtime.KeepAlive(d)
}

// Later updates must not modify a published snapshot.
func TestSnapshotIsImmutable(t *testing.T) {
	d := newSimulatedRun(t)
	type copied struct {
		snap    *Snapshot
		history history.History
		trend   []float64
		events  []adminapi.Event
	}
	var all []copied
	for range 1500 / batontest.Stride(3) {
		d.advance(1)
		s := d.held[len(d.held)-1]
		all = append(all, copied{
			s,
			Sanitized(s.History.After(s.History.End() - 1000)),
			append([]float64(nil), s.Queues[0].Trend...),
			append([]adminapi.Event(nil), s.Events...),
		})
		if len(all) > 200 {
			all = all[1:]
		}
		if d.step%500 == 0 {
			for _, c := range all {
				require.Equal(t, c.history, c.snap.History.After(c.snap.History.End()-1000))
				require.Equal(t, c.trend, c.snap.Queues[0].Trend)
				require.Equal(t, c.events, c.snap.Events)
			}
		}
	}
}

// The event log keeps the newest events in time order, including events that arrive late.
func TestEventLogKeepsNewestInOrder(t *testing.T) {
	l := eventLog{limit: 10}
	at := func(n int) time.Time { return time.Unix(int64(n), 0) }
	for i := range 100 {
		l.add(adminapi.Event{Seq: uint64(i), At: at(i)})
		if i%7 == 3 {
			before := l.list()
			first := before[0]
			l.add(adminapi.Event{Seq: 1000, At: at(i - 2)})
			require.Equal(t, first, before[0])
		}
		list := l.list()
		for j := 1; j < len(list); j++ {
			require.False(t, list[j].At.Before(list[j-1].At))
		}
		require.LessOrEqual(t, len(list), 10)
		require.Equal(t, at(i), list[len(list)-1].At)
	}
	require.Equal(t, uint64(114), l.total)
}
