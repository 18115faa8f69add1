package data_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/tui/data"
)

// churnCluster is an in-memory cluster for tests in simulated time. Its members are n1 and one
// follower. The admin address of a node is its ID.
type churnCluster struct {
	mu          sync.Mutex
	follower    string
	followerUp  bool
	started     time.Time // start time of both nodes
	log         []string
	denyLog     bool
	logRequests int
	generation  int // number of queue lists served; each list has new names
}

func (c *churnCluster) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *churnCluster) tree(context.Context) (data.Tree, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := data.Tree{Registered: []string{"n1", c.follower}, Members: []data.Member{{Node: "n1", Admin: "n1"}}}
	if c.followerUp {
		t.Members = append(t.Members, data.Member{Node: c.follower, Admin: c.follower})
	}
	return t, nil
}

func (c *churnCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	node, code := r.URL.Host, http.StatusOK
	if node != "n1" && (node != c.follower || !c.followerUp) {
		return nil, syscall.ECONNREFUSED
	}
	var answer any
	switch r.URL.Path {
	case "/v1/status":
		st := adminapi.Status{Node: node, Role: adminapi.RoleFollower, Epoch: 1, Now: time.Now(), StartedAt: c.started}
		if node == "n1" {
			st.Role = adminapi.RoleLeader
			st.Quorum = adminapi.Quorum{Replicas: 2, OK: true, Missing: []string{c.follower}}
		}
		answer = st
	case "/v1/events":
		stream, _ := io.Pipe()
		context.AfterFunc(r.Context(), func() { stream.Close() })
		return &http.Response{StatusCode: code, Body: stream}, nil
	case "/v1/queues":
		c.generation++
		queues := make([]adminapi.Queue, 10)
		for i := range queues {
			queues[i].Name = fmt.Sprintf("%0200d.%d", c.generation, i)
		}
		answer = queues
	case "/v1/log":
		c.logRequests++
		after, _ := strconv.Atoi(r.URL.Query().Get("after"))
		lines := []adminapi.LogLine{}
		for i := after; i < len(c.log) && node == "n1"; i++ {
			lines = append(lines, adminapi.LogLine{Seq: uint64(i + 1), Text: c.log[i]})
		}
		answer = lines
		if c.denyLog {
			code = http.StatusUnauthorized
			answer = adminapi.Error{Code: adminapi.CodeUnauthenticated}
		}
	default:
		code = http.StatusNotFound
	}
	body, err := json.Marshal(answer)
	return &http.Response{StatusCode: code, Body: io.NopCloser(bytes.NewReader(body))}, err
}

// attachToChurn runs a test in simulated time, with a Source that polls a new churnCluster.
func attachToChurn(t *testing.T, withZooKeeper bool, test func(*testing.T, *churnCluster, *data.Source)) {
	synctest.Test(t, func(t *testing.T) {
		c := &churnCluster{follower: "n2", followerUp: true, started: time.Now()}
		cfg := data.Config{
			Nodes:     []data.Endpoint{{Admin: "n1"}, {Admin: "n2"}},
			HTTP:      &http.Client{Transport: c},
			Refresh:   2 * time.Second,
			EventsMax: 50,
		}
		if withZooKeeper {
			cfg.Tree = c.tree
		}
		src, err := data.New(cfg)
		require.NoError(t, err)
		go func() { _ = src.Run(t.Context(), func(*data.Snapshot) {}) }()
		batontest.AdvanceClock(5 * time.Second)
		test(t, c, src)
	})
}

func nodeIDs(s *data.Snapshot) (ids []string) {
	for _, n := range s.Nodes {
		ids = append(ids, n.ID)
	}
	return ids
}

func TestOnlyReplacedNodeIsRemoved(t *testing.T) {
	for _, withZooKeeper := range []bool{true, false} {
		attachToChurn(t, withZooKeeper, func(t *testing.T, c *churnCluster, src *data.Source) {
			c.change(func() { c.followerUp = false })
			batontest.AdvanceClock(time.Minute)
			require.Equal(t, "n2", src.Snapshot().NodeByID("n2").Admin, "a member that is down is still polled")
			c.change(func() { c.follower = "n3" })
			batontest.AdvanceClock(5 * time.Second)
			require.NotContains(t, nodeIDs(src.Snapshot()), "n2")
		})
	}
}

func TestLogOfRestartedNodeIsComplete(t *testing.T) {
	attachToChurn(t, true, func(t *testing.T, c *churnCluster, src *data.Source) {
		var want, got []string
		for _, log := range []string{"a b", "c d e f", "g h i", "j"} {
			c.change(func() {
				c.log = strings.Fields(log)
				c.started = time.Now()
			})
			want = append(want, strings.Fields(log)...)
			batontest.AdvanceClock(5 * time.Second)
		}
		for _, l := range src.Snapshot().Logs {
			got = append(got, l.Text)
		}
		require.Equal(t, want, got)
	})
}

func TestDeniedLogRequestIsNotRepeated(t *testing.T) {
	attachToChurn(t, true, func(t *testing.T, c *churnCluster, _ *data.Source) {
		c.change(func() { c.denyLog, c.logRequests = true, 0 })
		batontest.AdvanceClock(5 * time.Minute)
		c.change(func() { require.Equal(t, 2, c.logRequests, "one request per node") })
	})
}

// sampledNameBytes returns the size of the queue names in a history. It is bounded, but rises and falls with each compaction.
func sampledNameBytes(t *testing.T, h history.History) (size uint64) {
	require.LessOrEqual(t, len(h), history.SamplesMax)
	seen := map[string]bool{}
	for _, sample := range h {
		for _, q := range sample.Queues {
			if !seen[q.Name] {
				size += uint64(len(q.Name))
			}
			seen[q.Name] = true
		}
	}
	return size
}

// TestChurnDoesNotGrowMemory replaces a node every 20 seconds, and all queues on every poll. Every
// buffer is full after the first period, so four more periods must not add memory or goroutines.
func TestChurnDoesNotGrowMemory(t *testing.T) {
	batontest.Long(t, "simulates a long run")
	attachToChurn(t, true, func(t *testing.T, c *churnCluster, src *data.Source) {
		node := 2
		churn := func(d time.Duration) (heap uint64, goroutines int) {
			for range d / (20 * time.Second) {
				node++
				c.change(func() {
					c.follower = fmt.Sprint("n", node)
					c.started = time.Now()
					c.log = slices.Repeat([]string{fmt.Sprintf("%050d", node)}, 100)
				})
				src.AddEvent("", fmt.Sprintf("%05000d", node))
				batontest.AdvanceClock(20 * time.Second)
			}
			var stats runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&stats)
			return stats.HeapAlloc - sampledNameBytes(t, src.Snapshot().History), runtime.NumGoroutine()
		}
		const period = 100 * 20 * time.Second // the log buffer and the event buffer are trimmed twice per period
		heap, goroutines := churn(period)
		laterHeap, laterGoroutines := churn(4 * period) // ends at a similar point between two trims of the buffers
		require.Equal(t, []string{"n1", fmt.Sprint("n", node)}, nodeIDs(src.Snapshot()))
		require.LessOrEqual(t, laterGoroutines, goroutines)
		require.Less(t, laterHeap, heap+1<<20)
	})
}
