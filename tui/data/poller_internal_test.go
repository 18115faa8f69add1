package data

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestPollerPollsLongQueueListLessOften(t *testing.T) {
	for queues, want := range map[int]int32{100: 20, 5000: 2} {
		var asked atomic.Int32
		leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			asked.Add(1)
			_ = json.NewEncoder(w).Encode(make([]struct{}, queues))
		}))
		defer leader.Close()
		d := newSimulatedRun(t)
		p := newPoller(d.source, Endpoint{Admin: leader.Listener.Addr().String()})
		for range 20 {
			p.pollQueues(t.Context(), adminapi.Status{})
			d.now = d.now.Add(250 * time.Millisecond)
		}
		require.Equal(t, want, asked.Load(), "%d queues", queues)
	}
}

func TestSourceIgnoresQueuesOfStaleLeader(t *testing.T) {
	d := newSimulatedRun(t)
	d.peers[2].recordStatus(adminapi.Status{Node: "n3", Role: adminapi.RoleElecting, Epoch: 3})
	d.source.recordQueues(adminapi.Status{Node: "n1", Epoch: 2}, []adminapi.Queue{{Name: "old"}}, 0)
	require.Empty(t, d.source.Snapshot().Queues)
}

// In the scenario, n3 transferred leadership to n1. A minute later n1 was killed and lost its
// events.
func TestSourceReconstructsEarlierFailovers(t *testing.T) {
	event := func(ms int64, node, kind string, epoch uint64) adminapi.Event {
		return adminapi.Event{
			At:     time.UnixMilli(ms),
			Node:   node,
			Kind:   kind,
			Epoch:  epoch,
			Fields: map[string]string{"to": "n1", "leader": "n1"},
		}
	}
	n2 := []adminapi.Event{
		event(1030, "n2", adminapi.KindInSync, 2),
		event(60_000, "n2", adminapi.KindSuspected, 2),
		event(60_010, "n2", adminapi.KindServing, 3),
	}
	n3 := []adminapi.Event{
		event(1, "n3", adminapi.KindServing, 1),
		event(1000, "n3", adminapi.KindTransfer, 1),
		event(1031, "n3", adminapi.KindInSync, 2),
	}
	for _, told := range [][]adminapi.Event{slices.Concat(n2, n3), slices.Concat(n3, n2)} {
		d := newSimulatedRun(t)
		d.peers[1].recordStatus(adminapi.Status{Epoch: 3})
		var s *Snapshot
		for _, e := range told {
			d.source.recordEvent(e)
			s = d.source.Snapshot()
		}
		var got []string
		for _, r := range s.Failovers {
			got = append(got, fmt.Sprintf("%s: %s to %s in %v", r.Cause, r.LeaderBefore, r.LeaderAfter, r.Duration()))
		}
		require.Equal(t, []string{"transfer to n1: n3 to n1 in 30ms", "suspected: n1 to n2 in 10ms"}, got)
	}
}

// recordAt passes a status to a poller as if the node had returned it at the given time.
func recordAt(p *poller, now time.Time, st adminapi.Status) {
	st.Now, p.source.cfg.Now = now, func() time.Time { return now }
	p.recordStatus(st)
}

func TestLagOfAFailedLeaderExcludesItsDivergentTail(t *testing.T) {
	src, err := New(Config{Nodes: []Endpoint{{Admin: "a"}}})
	require.NoError(t, err)
	old := newPoller(src, Endpoint{ID: "n1"})
	next := newPoller(src, Endpoint{ID: "n2"})
	now := time.Unix(1700000000, 0)
	src.mu.pollers["a"], src.mu.pollers["b"] = old, next
	leader := adminapi.Status{
		Role:      adminapi.RoleLeader,
		State:     adminapi.StateServing,
		Epoch:     2,
		Epochs:    []adminapi.EpochStart{{Epoch: 1}, {Epoch: 2, Start: 9000}},
		Positions: adminapi.Positions{Append: 9500},
		Followers: []adminapi.Follower{{Node: "n1"}},
	}
	lag := func() (bytes, seconds float64) {
		recordAt(next, now, leader)
		n := src.Snapshot().NodeByID("n1")
		return n.LagBytes, n.LagSeconds
	}
	bytes, seconds := lag()
	require.True(t, math.IsNaN(bytes) && math.IsNaN(seconds), "the console has never seen n1")

	recordAt(old, now, adminapi.Status{
		Role:      adminapi.RoleLeader,
		State:     adminapi.StateServing,
		Epoch:     1,
		Epochs:    []adminapi.EpochStart{{Epoch: 1}},
		Positions: adminapi.Positions{Commit: 9000, Append: 9900},
	})
	now = now.Add(10 * time.Second)
	bytes, seconds = lag()
	require.Equal(t, []float64{500, 10}, []float64{bytes, seconds}, "the divergent tail does not count")

	recordAt(old, now, adminapi.Status{Role: adminapi.RoleStarting, Positions: adminapi.Positions{Commit: 100}})
	bytes, _ = lag()
	require.Equal(t, 500.0, bytes, "a starting node reports only its checkpoint")

	recordAt(old, now, adminapi.Status{Role: adminapi.RoleStarting, Incarnation: "wiped"})
	bytes, _ = lag()
	require.True(t, math.IsNaN(bytes))
}

func TestRatesIgnoreTheRecordsThatANewLeaderApplies(t *testing.T) {
	src, err := New(Config{Nodes: []Endpoint{{Admin: "a"}}})
	require.NoError(t, err)
	p := newPoller(src, Endpoint{ID: "n1"})
	now := time.Unix(1700000000, 0)
	for _, step := range []struct {
		role, state string
		enqueued    uint64
		rate        float64
	}{
		{adminapi.RoleFollower, adminapi.StateCatchingUp, 0, -1},
		{adminapi.RoleLeader, adminapi.StatePromoting, 50_000, -1},
		{adminapi.RoleLeader, adminapi.StatePromoting, 70_000, -1},
		{adminapi.RoleLeader, adminapi.StateServing, 90_000, -1},
		{adminapi.RoleLeader, adminapi.StateServing, 90_075, 300},
	} {
		now = now.Add(250 * time.Millisecond)
		st := adminapi.Status{
			Node:     "n1",
			Role:     step.role,
			State:    step.state,
			Epoch:    1,
			Counters: adminapi.Counters{Enqueued: step.enqueued},
		}
		recordAt(p, now, st)
		require.Equal(t, step.rate, p.nodeState(now).InRate, "%+v", step)
		if step.role == adminapi.RoleLeader {
			src.recordQueues(p.status, []adminapi.Queue{{Name: "q", Enqueued: step.enqueued}}, 0)
			require.Equal(t, step.rate, src.mu.queues.rows[0].InRate, "%+v", step)
		}
	}
}

func nodeIDs(s *Snapshot) (ids []string) {
	for i := range s.Nodes {
		ids = append(ids, s.Nodes[i].ID)
	}
	return ids
}

func TestPinnedAddressIsPolledButNotListedAsANode(t *testing.T) {
	d := newSimulatedRun(t)
	members := []string{"n1", "n2", "n3"}
	d.source.mu.tree.Registered = members
	for _, e := range []Endpoint{{Admin: "tunnel:1", Pinned: true}, {ID: "removed", Admin: "tunnel:2", Pinned: true}} {
		p := newPoller(d.source, e)
		p.stop = func() { t.Errorf("%s is no longer polled", e.Admin) }
		d.source.mu.pollers[e.Admin] = p
	}
	d.now = d.now.Add(time.Minute)
	for _, treeError := range []string{"", "no node responds"} {
		d.source.mu.tree.Error = treeError
		d.source.removeFormerNodes()
		require.Equal(t, members, nodeIDs(d.source.Snapshot()))
	}
}

func TestLeaderNamesTheMembersWithoutZooKeeper(t *testing.T) {
	d := newSimulatedRun(t)
	d.source.mu.pollers = map[string]*poller{"n1:1": d.peers[0]}
	d.peers[0].recordStatus(adminapi.Status{
		Node:      "n1",
		Role:      adminapi.RoleLeader,
		Quorum:    adminapi.Quorum{Replicas: 3, OK: true, Missing: []string{"n3"}},
		Followers: []adminapi.Follower{{Node: "n2"}},
	})
	require.Equal(t, []string{"n1", "n2", "n3"}, nodeIDs(d.source.Snapshot()))
}

func TestTimesOfANodeAreInTheLocalZone(t *testing.T) {
	remote := time.Unix(1700000000, 0).In(time.FixedZone("", 7*60)) // no real zone has this offset
	want := remote.Local().Format(time.RFC3339)
	clients := Sanitized([]adminapi.Connection{{Since: remote}})
	require.Equal(t, want, clients[0].Since.Format(time.RFC3339))

	line := LogLine{Text: "time=" + remote.Format(time.RFC3339) + " level=INFO msg=started"}
	parseLog(&line)
	require.Equal(t, want, line.At.Format(time.RFC3339))
}

func TestRoundTripOfACatchUpIsNotShownAsLag(t *testing.T) {
	d := newSimulatedRun(t)
	leader := d.peers[0]
	report := func(state string, ms float64) float64 {
		d.now = d.now.Add(250 * time.Millisecond)
		leader.recordStatus(adminapi.Status{Followers: []adminapi.Follower{{Node: "n2", State: state, RTTMillis: ms}}})
		return leader.status.Followers[0].RTTMillis
	}
	report(adminapi.StateCatchingUp, 4000)
	require.Zero(t, report(adminapi.StateInSync, 5200))
	require.Zero(t, report(adminapi.StateInSync, 5200))
	require.Equal(t, 3.0, report(adminapi.StateInSync, 3))
}
