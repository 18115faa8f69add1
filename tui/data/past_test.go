package data_test

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/tui/data"
)

// The leader n1 keeps no history. Its follower n2 has a skewed clock, and is still starting at the first request.
func TestSourceFetchesThePast(t *testing.T) {
	leader, follower := newNode(t, "n1", adminapi.RoleLeader, 1), newNode(t, "n2", adminapi.RoleFollower, 1)
	requests := 0
	follower.set(func(n *fakeNode) {
		n.skew = time.Hour
		n.record = func(w http.ResponseWriter, now time.Time) {
			requests++
			if requests == 1 {
				w.WriteHeader(http.StatusServiceUnavailable)
				_ = json.NewEncoder(w).Encode(adminapi.Error{Code: adminapi.CodeStarting, Message: "starting"})
				return
			}
			begin := now.Add(-10 * time.Minute)
			_ = json.NewEncoder(w).Encode(history.Record{
				Version: history.Version,
				Node:    "n2",
				Samples: history.History{{
					From:   begin.UnixMilli(),
					To:     now.UnixMilli(),
					Epoch:  1,
					Winner: "n1",
					Nodes:  []history.NodeSample{{ID: "n1", Activity: history.Serving}},
					Queues: []history.QueueSample{{Name: "a\x1b"}},
				}},
				Episodes: []history.Episode{{Label: "n2", Cause: "slow\x1b", Start: begin, Listed: begin, End: begin.Add(time.Minute)}},
			})
		}
	})
	_, wait := watch(t, data.Config{Nodes: []data.Endpoint{{Admin: leader.address()}, {Admin: follower.address()}}})
	s := wait("both answers", func(s *data.Snapshot) bool { return s.Past != nil && len(s.Past.Answered) == 2 })

	require.WithinDuration(t, s.At.Add(-10*time.Minute), s.PastStart(), time.Minute)
	require.Equal(t, s.History[0].From-1, s.Past.Samples.End())
	require.False(t, s.History.Covers(s.At.Add(-5*time.Minute)), "the past cannot be replayed")
	require.Equal(t, []string{"n1"}, s.NodesWithoutRecord())
	require.Contains(t, s.DescribeLongestGap(), "n1 led, and saved none")
	recorded := &s.ProblemLog.Episodes[0]
	require.True(t, s.EndedBeforeConsole(recorded))
	require.Contains(t, recorded.Cause, "slow")
	require.NotContains(t, recorded.Cause+s.Past.Samples[0].Queues[0].Name, "\x1b")
}
