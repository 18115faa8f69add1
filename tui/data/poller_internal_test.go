package data

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestManyQueuesAreAskedForLessOften(t *testing.T) {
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
		d := newDay(t)
		d.source.cfg.Timeout = time.Minute
		p := newPoller(d.source, Endpoint{Admin: leader.Listener.Addr().String()})
		for range 20 {
			p.ask(t.Context())
			d.now = d.now.Add(250 * time.Millisecond)
		}
		require.Equal(t, want, asked.Load(), "%d queues", queues)
	}
}

func TestQueuesOfAnOldLeaderAreNotTakenWhileNobodyLeads(t *testing.T) {
	d := newDay(t)
	d.peers[2].answered(adminapi.Status{Node: "n3", Role: adminapi.RoleElecting, Epoch: 3})
	d.source.tookQueues(adminapi.Status{Node: "n1", Epoch: 2}, []adminapi.Queue{{Name: "old"}})
	require.Empty(t, d.source.Snapshot().Queues)
}

func TestNoFollowerIsAheadOfItsLeader(t *testing.T) {
	d := newDay(t)
	for i, state := range []string{adminapi.StateServing, adminapi.StateInSync, adminapi.StateWaiting} {
		st := adminapi.Status{Leader: "n1", Epoch: 1, State: state}
		st.Positions.Append = uint64(100 * (i + 1))
		d.peers[i].answered(st)
	}
	require.EqualValues(t, 200, d.source.Snapshot().NodeByID("n1").Status.Positions.Append, "n3 may have a tail of its own")
}
