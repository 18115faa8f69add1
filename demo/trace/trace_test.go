package trace

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/client/clienttest"
)

// stepTexts returns the steps of a trace as text, in order.
func stepTexts(tr Trace) (out []string) {
	for _, s := range tr.Steps {
		out = append(out, strings.TrimSpace(s.Node+" "+s.What+" "+s.At.String()))
	}
	return out
}

var begun = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

func at(ms int) time.Time { return begun.Add(time.Duration(ms) * time.Millisecond) }

// Each node contributes its timestamps, only the leader contributes the commit, and missing steps
// are marked as not observed.
func TestTraceMergesNodeTimestamps(t *testing.T) {
	tr := Trace{Begun: begun, Steps: []Step{{What: "sent"}}}
	tr.addStep(stageConfirmed, at(5))
	tr.addNodeSteps([]nodeTimes{
		{
			node: "n1",
			RecordTimes: adminapi.RecordTimes{
				Leads:     true,
				Written:   at(1),
				Flushed:   at(3),
				Committed: at(4),
				Applied:   at(4),
			},
		},
		{
			node:        "n2",
			RecordTimes: adminapi.RecordTimes{Written: at(2), Flushed: at(4), Committed: at(4), Applied: at(6)},
		},
		{node: "n3"},
	})
	require.Equal(t, []string{
		"sent 0s", "n1 written to the log 1ms", "n2 written to the log 2ms",
		"n1 synced to disk 3ms", "n2 synced to disk 4ms", "n1 committed by a quorum 4ms",
		"n1 applied to the index 4ms",
		"confirmed to the producer 5ms", "n2 applied to the index 6ms",
		"n3 written to the log -1ns", "n3 synced to disk -1ns", "n3 applied to the index -1ns",
	}, stepTexts(tr))
	require.Contains(t, tr.Text(), "not observed")
}

// A clock offset of one hour is corrected. Steps within the clock uncertainty appear in causal
// order.
func TestTraceCorrectsClockOffset(t *testing.T) {
	d, within := clockOffset(at(10), at(3_600_011), at(12))
	require.Equal(t, []time.Duration{time.Hour, time.Millisecond}, []time.Duration{d, within})
	d, within = clockOffset(at(10), at(11), at(12))
	require.Equal(t, []time.Duration{0, 0}, []time.Duration{d, within}, "the same clock")

	tr := Trace{Begun: begun}
	tr.addNodeSteps([]nodeTimes{
		{node: "n1", RecordTimes: adminapi.RecordTimes{Leads: true, Flushed: at(3), Committed: at(4)}},
		{
			node:        "n2",
			offset:      time.Hour,
			within:      time.Millisecond,
			RecordTimes: adminapi.RecordTimes{Flushed: at(5).Add(time.Hour)},
		},
		{
			node:        "n3",
			offset:      time.Hour,
			within:      time.Millisecond,
			RecordTimes: adminapi.RecordTimes{Flushed: at(6).Add(time.Hour)},
		},
	})
	require.Equal(t, []string{
		"n1 synced to disk 3ms",
		"n2 synced to disk 5ms",
		"n1 committed by a quorum 4ms",
		"n3 synced to disk 6ms",
	}, stepTexts(tr)[:4])
	require.Contains(t, tr.Text(), "+5.0 ms ±1.0")
}

// The follower applies the message only after the consumer has acknowledged it. Deleting the queue
// takes several attempts.
func TestRunWaitsForSlowFollower(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	broker, err := clienttest.New(clienttest.Config{Listener: ln}, nil)
	require.NoError(t, err)
	t.Cleanup(broker.Close)
	var asked, deleted atomic.Int64 // requests to n2 after the ACK, and delete requests to n1
	nodes := map[string]*adminapi.Client{}
	for _, id := range []string{"n1", "n2"} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			now := time.Now()
			switch {
			case r.URL.Path == "/v1/record-times" && id == "n2" && (broker.Stats().Acked == 0 || asked.Add(1) < 20):
				_ = json.NewEncoder(w).Encode(adminapi.RecordTimes{Now: now})
			case r.URL.Path == "/v1/record-times":
				_ = json.NewEncoder(w).Encode(adminapi.RecordTimes{
					Now:       now,
					Leads:     id == "n1",
					Written:   now,
					Flushed:   now,
					Committed: now,
					Applied:   now,
				})
			case r.Method == http.MethodDelete && id == "n1" && deleted.Add(1) > 2: // simulate a leader that notices the unsubscribe late
				w.WriteHeader(http.StatusNoContent)
			case strings.HasSuffix(r.URL.Path, "/messages") && broker.Stats().Enqueued > 0:
				_ = json.NewEncoder(w).Encode(adminapi.Page{Messages: []adminapi.Message{{ID: "m", Position: 100}}})
			default:
				w.WriteHeader(http.StatusConflict)
			}
		}))
		t.Cleanup(s.Close)
		nodes[id] = &adminapi.Client{Address: strings.TrimPrefix(s.URL, "http://")}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	tr, err := Run(ctx, Config{Stomp: []string{broker.Addr()}, Nodes: nodes})
	require.NoError(t, err)
	require.NotContains(t, tr.Text(), "not observed")
	require.Equal(t, 2, strings.Count(tr.Text(), "applied to the index"))
	require.Greater(t, deleted.Load(), int64(2), "the queue is removed")
}

func TestRunSendsNothingWithoutPermission(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	broker, err := clienttest.New(clienttest.Config{Listener: ln}, nil)
	require.NoError(t, err)
	t.Cleanup(broker.Close)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(s.Close)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	_, err = Run(ctx, Config{
		Stomp: []string{broker.Addr()},
		Nodes: map[string]*adminapi.Client{"n1": {Address: s.Listener.Addr().String()}},
	})
	require.ErrorIs(t, err, adminapi.ErrDenied)
	require.Zero(t, broker.Stats().Enqueued)
}

func TestRunRefusesPlaintextPasswordToRemoteHost(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // prevent any connection attempt
	_, err := Run(ctx, Config{
		Stomp:    []string{"localhost:1", "[::1]:1", "192.0.2.1:1"},
		Login:    "ann",
		Passcode: "secret",
	})
	require.ErrorContains(t, err, `refusing to send the password to the unverified address "192.0.2.1:1"`)
}
