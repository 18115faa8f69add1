package data

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/health"
)

// inquorateAt returns a snapshot without service. The three nodes have last responded at the given times. All times are
// Unix seconds.
func inquorateAt(now int64, seenAt ...int64) *Snapshot {
	s := &Snapshot{At: time.Unix(now, 0), Epoch: 2, Health: HealthNoQuorum, Condition: health.Inquorate}
	s.Quorum.Size = 2
	for i, at := range seenAt {
		s.Nodes = append(s.Nodes, Node{ID: fmt.Sprint("n", i+1), SeenAt: time.Unix(at, 0)})
	}
	return s
}

func TestOngoingOutage(t *testing.T) {
	next := func(start int64, accuracy failover.Accuracy) *failover.Outage {
		return &failover.Outage{Start: time.Unix(start, 0), Accuracy: accuracy, Ongoing: true, LeaderBefore: "n1"}
	}
	for name, c := range map[string]struct {
		next   *failover.Outage
		seenAt []int64
		want   string
	}{
		"recorded start":                    {next(25, failover.Exact), []int64{30, 25, 25}, "8.00 s+"},
		"last sign of service":              {next(25, failover.About), []int64{25, 25, 25}, "about 8.00 s+"},
		"no records":                        {nil, []int64{30, 25, 25}, "at least 3.00 s+"},
		"incomplete records":                {next(25, failover.AtLeast), []int64{25, 30, 25}, "at least 3.00 s+"},
		"records from before the gap":       {next(10, failover.About), []int64{10, 10, 10}, "at least 3.00 s+"},
		"leader responded after the gap":    {next(10, failover.Exact), []int64{30, 10, 10}, "23.0 s+"},
		"followers responded after the gap": {next(10, failover.Exact), []int64{10, 30, 30}, "23.0 s+"},
	} {
		for _, suspended := range []bool{false, true} {
			var l outageList
			gap := inquorateAt(20, 10, 10, 10)
			if !suspended {
				gap.Health = HealthUndetermined
			}
			require.Empty(t, l.update(gap, nil, c.next, suspended), "a gap is no outage")
			first := l.update(inquorateAt(30, c.seenAt...), nil, c.next, false)
			second := l.update(inquorateAt(33, c.seenAt...), nil, c.next, false)
			require.Equal(t, c.want, second[0].ElapsedText(time.Unix(33, 0)), name)
			require.Same(t, &first[0], &second[0], "snapshots share the list")
		}
	}
}

func TestNoOutageWhileTheNodesRecordService(t *testing.T) {
	s := inquorateAt(30, 30, 30, 30)
	next := &failover.Outage{Start: s.At.Add(-200 * time.Millisecond), Accuracy: failover.About, Ongoing: true}
	require.Empty(t, new(outageList).update(s, nil, next, false))
}

func TestOutageStaysListedUntilItsEndIsRecorded(t *testing.T) {
	var l outageList
	next := &failover.Outage{Start: time.Unix(20, 0), Accuracy: failover.Exact, Ongoing: true}
	l.update(inquorateAt(30), nil, next, false)
	serving := &Snapshot{At: time.Unix(31, 0), Health: HealthHealthy, Condition: health.Healthy}
	require.Len(t, l.update(serving, nil, next, false), 1)
	serving.At = time.Unix(32, 0)
	require.Empty(t, l.update(serving, nil, next, false), "the record is overdue")
}

func TestEventsAreOnTheClockOfTheConsole(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		now := time.Now().Add(time.Hour)
		switch r.URL.Path {
		case "/v1/status":
			_ = json.NewEncoder(w).Encode(adminapi.Status{Node: "n1", Now: now})
		case "/v1/events":
			event, _ := json.Marshal(adminapi.Event{Seq: 1, Node: "n1", At: now})
			fmt.Fprintf(w, "data: %s\n\n", event)
		}
	}))
	defer node.Close()
	source, err := New(Config{Nodes: []Endpoint{{Admin: node.Listener.Addr().String()}}})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	err = source.Run(ctx, func(s *Snapshot) {
		if len(s.Events) > 0 {
			require.WithinDuration(t, s.At, s.Events[0].At, time.Minute)
			cancel()
		}
	})
	require.ErrorIs(t, err, context.Canceled)
}

func TestFullDisksAreAnOngoingOutage(t *testing.T) {
	s := &Snapshot{At: time.Unix(30, 0), Health: HealthDegraded, Condition: health.Degraded, Leader: "n1"}
	s.Nodes = []Node{{ID: "n1", Fresh: Fresh, SeenAt: s.At}}
	leader := &s.Nodes[0].Status
	next := &failover.Outage{Start: time.Unix(20, 0), Accuracy: failover.Exact, Ongoing: true}
	var l outageList
	leader.DiskShortage.HeadroomBytes = 1 << 20
	require.Empty(t, l.update(s, nil, next, false), "the leader has not ended its period")
	leader.History.Service.Cause = adminapi.EndDiskFull
	require.Equal(t, []failover.Outage{*next}, l.update(s, nil, next, false))
}
