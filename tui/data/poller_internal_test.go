package data

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
)

func TestPollerPollsLongQueueListLessOften(t *testing.T) {
	for queues, want := range map[int]int32{100: 20, 5000: 2} {
		var asked atomic.Int32
		leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var answer any = adminapi.Status{Role: adminapi.RoleLeader}
			if r.URL.Path == "/v1/queues" {
				asked.Add(1)
				answer = make([]struct{}, queues)
			}
			_ = json.NewEncoder(w).Encode(answer)
		}))
		defer leader.Close()
		d := newSimulatedRun(t)
		d.source.cfg.Timeout = time.Minute
		p := newPoller(d.source, Endpoint{Admin: leader.Listener.Addr().String()})
		for range 20 {
			p.pollOnce(t.Context())
			d.now = d.now.Add(250 * time.Millisecond)
		}
		require.Equal(t, want, asked.Load(), "%d queues", queues)
	}
}

func TestSourceIgnoresQueuesOfStaleLeader(t *testing.T) {
	d := newSimulatedRun(t)
	d.peers[2].recordStatus(adminapi.Status{Node: "n3", Role: adminapi.RoleElecting, Epoch: 3})
	d.source.recordQueues(adminapi.Status{Node: "n1", Epoch: 2}, []adminapi.Queue{{Name: "old"}})
	require.Empty(t, d.source.Snapshot().Queues)
}

func TestSnapshotAlignsLeaderPosition(t *testing.T) {
	d := newSimulatedRun(t)
	for i, state := range []string{adminapi.StateServing, adminapi.StateInSync, adminapi.StateWaiting} {
		st := adminapi.Status{Leader: "n1", Epoch: 1, State: state}
		st.Positions.Append = uint64(100 * (i + 1))
		d.peers[i].recordStatus(st)
	}
	require.EqualValues(t, 200, d.source.Snapshot().NodeByID("n1").Status.Positions.Append, "n3 may have a tail of its own")
}

// In the scenario, n3 transferred leadership to n1. A minute later n1 was killed and lost its
// events.
func TestSourceReconstructsEarlierFailovers(t *testing.T) {
	event := func(ms int64, node, kind string, epoch uint64) adminapi.Event {
		return adminapi.Event{At: time.UnixMilli(ms), Node: node, Kind: kind, Epoch: epoch, Fields: map[string]string{"to": "n1", "leader": "n1"}}
	}
	n2 := []adminapi.Event{event(1030, "n2", adminapi.KindInSync, 2), event(60_000, "n2", adminapi.KindSuspected, 2), event(60_010, "n2", adminapi.KindServing, 3)}
	n3 := []adminapi.Event{event(1, "n3", adminapi.KindServing, 1), event(1000, "n3", adminapi.KindTransfer, 1), event(1031, "n3", adminapi.KindInSync, 2)}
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
			got = append(got, fmt.Sprintf("%s: %s to %s in %v", r.Cause, r.LeaderBefore, r.LeaderAfter, r.Outage()))
		}
		require.Equal(t, []string{"transfer to n1: n3 to n1 in 30ms", "suspected: n1 to n2 in 10ms"}, got)
		require.Len(t, s.Epochs(), 3)
	}
}
