package data_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/tui/data"
)

// fakeNode serves the admin API of a node.
type fakeNode struct {
	*httptest.Server
	mu     sync.Mutex
	status adminapi.Status
	queues []adminapi.Queue
	events []adminapi.Event
	blocks []adminapi.Block
	// record answers GET /v1/history, given the node's time. If it is nil, the node keeps no history.
	record func(w http.ResponseWriter, now time.Time)
	skew   time.Duration // time by which the node's clock is ahead
	hang   bool
	deny   bool // the node rejects status requests
	// queuesGate, if not nil, delays each queue list until the channel is closed.
	queuesGate chan struct{}
	posts      []string
	streams,
	lastAfter int
}

func newNode(t *testing.T, id, role string, epoch uint64) *fakeNode {
	n := &fakeNode{status: adminapi.Status{
		Node:      id,
		Leader:    "n1",
		Role:      role,
		State:     adminapi.StateServing,
		Epoch:     epoch,
		PID:       1,
		StartedAt: time.Unix(1, 0),
		Quorum:    adminapi.Quorum{Replicas: 3, Size: 2, InSync: 3, OK: true},
		ZooKeeper: adminapi.ZooKeeper{Path: "/b", Connected: true, Eid: "0000000001"},
	}}
	if role == adminapi.RoleFollower {
		n.status.State = adminapi.StateInSync
	}
	mux := http.NewServeMux()
	stop := make(chan struct{})
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, r *http.Request) {
		n.mu.Lock()
		st := n.status
		hang := n.hang
		deny := n.deny
		skew := n.skew
		n.mu.Unlock()
		if deny {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if hang {
			select {
			case <-r.Context().Done():
			case <-stop:
			}
			return
		}
		st.Now = time.Now().Add(skew)
		_ = json.NewEncoder(w).Encode(st)
	})
	mux.HandleFunc("GET /v1/history", func(w http.ResponseWriter, r *http.Request) {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.record == nil {
			http.NotFound(w, r)
			return
		}
		n.record(w, time.Now().Add(n.skew))
	})
	mux.HandleFunc("GET /v1/queues", func(w http.ResponseWriter, r *http.Request) {
		n.mu.Lock()
		gate := n.queuesGate
		n.mu.Unlock()
		if gate != nil {
			select {
			case <-gate:
			case <-r.Context().Done():
			}
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		_ = json.NewEncoder(w).Encode(n.queues)
	})
	mux.HandleFunc("GET /v1/events", func(w http.ResponseWriter, r *http.Request) {
		after, _ := strconv.Atoi(r.URL.Query().Get("after"))
		n.mu.Lock()
		n.streams++
		n.lastAfter = after
		n.mu.Unlock()
		for sent := after; ; {
			n.mu.Lock()
			todo := n.events
			n.mu.Unlock()
			for _, e := range todo {
				if int(e.Seq) > sent {
					b, _ := json.Marshal(e)
					fmt.Fprintf(w, "data: %s\n\n", b)
					sent = int(e.Seq)
				}
			}
			w.(http.Flusher).Flush()
			select {
			case <-r.Context().Done():
				return
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
			}
		}
	})
	mux.HandleFunc("GET /v1/blocks", func(w http.ResponseWriter, r *http.Request) {
		n.mu.Lock()
		defer n.mu.Unlock()
		_ = json.NewEncoder(w).Encode(n.blocks)
	})
	mux.HandleFunc("DELETE /v1/blocks/{id}", func(w http.ResponseWriter, r *http.Request) {
		n.mu.Lock()
		defer n.mu.Unlock()
		before := len(n.blocks)
		n.blocks = slices.DeleteFunc(n.blocks, func(b adminapi.Block) bool { return fmt.Sprint(b.ID) == r.PathValue("id") })
		if len(n.blocks) == before {
			w.WriteHeader(http.StatusNotFound)
			_ = json.NewEncoder(w).Encode(adminapi.Error{Code: adminapi.CodeNotFound, Message: "no such block"})
		}
	})
	mux.HandleFunc("POST /", func(w http.ResponseWriter, r *http.Request) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.posts = append(n.posts, r.URL.String())
		_, _ = w.Write([]byte("{}"))
	})
	n.Server = httptest.NewServer(mux)
	t.Cleanup(func() {
		close(stop)
		n.CloseClientConnections()
		n.Close()
	})
	return n
}

func (n *fakeNode) set(f func(*fakeNode)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f(n)
}

func (n *fakeNode) address() string { return strings.TrimPrefix(n.URL, "http://") }

func (n *fakeNode) emit(kind, text string, epoch uint64) {
	n.set(func(n *fakeNode) {
		n.events = append(n.events, adminapi.Event{
			Seq:   uint64(len(n.events) + 1),
			At:    time.Now(),
			Node:  n.status.Node,
			Kind:  kind,
			Epoch: epoch,
			Text:  text,
		})
	})
}

// watch runs a Source and returns a function that waits for a matching snapshot.
func watch(t *testing.T, cfg data.Config) (*data.Source, func(what string, ok func(*data.Snapshot) bool) *data.Snapshot) {
	cfg.Refresh = 10 * time.Millisecond
	cfg.Timeout = 100 * time.Millisecond
	cfg.StaleAfter = 80 * time.Millisecond
	cfg.UnknownAfter = 400 * time.Millisecond
	src, err := data.New(cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	newest := make(chan *data.Snapshot, 1)
	ended := make(chan error, 1)
	go func() {
		ended <- src.Run(ctx, func(s *data.Snapshot) {
			select {
			case <-newest:
			default:
			}
			newest <- s
		})
	}()
	t.Cleanup(func() {
		cancel()
		select {
		case err := <-ended:
			require.ErrorIs(t, err, context.Canceled)
		case <-time.After(time.Minute):
			t.Error("Run did not end with its context")
		}
	})
	return src, func(what string, ok func(*data.Snapshot) bool) *data.Snapshot {
		t.Helper()
		deadline := time.After(time.Minute)
		var last *data.Snapshot
		for {
			select {
			case last = <-newest:
				if ok(last) {
					return last
				}
			case <-deadline:
				t.Fatalf("never: %s; last snapshot: %+v", what, last)
			}
		}
	}
}

func threeNodes(t *testing.T) (ns [3]*fakeNode, cfg data.Config) {
	for i := range ns {
		role := adminapi.RoleFollower
		if i == 0 {
			role = adminapi.RoleLeader
		}
		ns[i] = newNode(t, fmt.Sprintf("n%d", i+1), role, 7)
		cfg.Nodes = append(cfg.Nodes, data.Endpoint{Admin: ns[i].address()})
	}
	ns[0].set(func(n *fakeNode) {
		n.status.Followers = []adminapi.Follower{
			{Node: "n2", State: "in sync", Voter: true},
			{Node: "n3", State: "in sync", Voter: true, LagBytes: new(uint64(9)), LagSeconds: new(0.1)},
		}
		n.queues = []adminapi.Queue{{Name: "evil\x1b[2J\u202e", Depth: 4}}
	})
	return ns, cfg
}

func allFresh(s *data.Snapshot) bool {
	for _, n := range s.Nodes {
		if n.Fresh != data.Fresh {
			return false
		}
	}
	return len(s.Nodes) == 3 && s.Leader == "n1" && !s.QueuesStale
}

func TestSourceCollectsClusterState(t *testing.T) {
	ns, cfg := threeNodes(t)
	_, wait := watch(t, cfg)
	s := wait("healthy", func(s *data.Snapshot) bool { return allFresh(s) && s.Health == data.HealthHealthy })
	require.Equal(t, `evil\x1b[2J\u202e`, s.Queues[0].Name, "text of the outside is cleaned")
	require.Equal(t, 9.0, s.NodeByID("n3").LagBytes)
	ns[0].set(func(n *fakeNode) { n.queues = []adminapi.Queue{{Name: "q", Depth: 10, Enqueued: 1000}} })
	wait("new depth", func(s *data.Snapshot) bool { return len(s.Queues) == 1 && s.Queues[0].Depth == 10 })
	go func() {
		for i := uint64(0); ; i++ {
			ns[0].set(func(n *fakeNode) { n.queues[0].Enqueued = 1000 + i*10 })
			select {
			case <-t.Context().Done():
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}()
	wait("a rate", func(s *data.Snapshot) bool { return s.Queues[0].InRate > 100 && s.Queues[0].InRate < 3000 })
}

func TestUnresponsiveNodeBecomesStale(t *testing.T) {
	ns, cfg := threeNodes(t)
	_, wait := watch(t, cfg)
	wait("fresh", allFresh)
	ns[2].set(func(n *fakeNode) { n.hang = true })
	wait("stale", func(s *data.Snapshot) bool { return s.NodeByID("n3").Fresh == data.Stale })
	s := wait("unknown, without holding up the others", func(s *data.Snapshot) bool {
		return s.NodeByID("n3").Fresh == data.Unknown && s.NodeByID("n1").Fresh == data.Fresh && s.NodeByID("n2").Fresh == data.Fresh
	})
	require.Equal(t, data.StateUnknown, s.NodeByID("n3").State, "a node that hangs is not called down")
	require.Equal(t, data.HealthDegraded, s.Health)
	require.NotEmpty(t, s.NodeByID("n3").Error)
	ns[2].set(func(n *fakeNode) { n.hang = false })
	wait("fresh again", allFresh)
}

func TestSlowQueueListIsMarkedAndDoesNotDelayTheStatus(t *testing.T) {
	batontest.Long(t, "waits until the queue list is stale")
	ns, cfg := threeNodes(t)
	_, wait := watch(t, cfg)
	wait("fresh", allFresh)
	gate := make(chan struct{})
	ns[0].set(func(n *fakeNode) { n.queuesGate = gate })
	wait("old queues of a healthy cluster", func(s *data.Snapshot) bool {
		return s.QueuesStale && s.Health == data.HealthHealthy
	})
	close(gate)
	s := wait("the slow list", allFresh)
	require.Greater(t, s.QueuesInterval, time.Second, "a slow list is polled less often")
}

func TestMembersWithoutAnAddressAreNotReportedAsDown(t *testing.T) {
	tree := data.Tree{Replicas: 3, Epoch: 1, Registered: []string{"n1", "n2", "n3"}}
	_, wait := watch(t, data.Config{Tree: func(context.Context) (data.Tree, error) { return tree, nil }})
	s := wait("the members", func(s *data.Snapshot) bool { return len(s.Nodes) == 3 })
	require.Equal(t, data.HealthUndetermined, s.Health)
	require.Equal(t, data.StateUnknown, s.NodeByID("n1").State)
}

func TestRejectedConsoleReportsNoOutageAndRecovers(t *testing.T) {
	ns, cfg := threeNodes(t)
	_, wait := watch(t, cfg)
	wait("fresh", allFresh)
	for _, n := range ns {
		n.set(func(n *fakeNode) { n.deny = true })
	}
	s := wait("one entry for all nodes", func(s *data.Snapshot) bool {
		return len(s.Problems) == 1 && strings.HasPrefix(s.Problems[0].Cause, "n1, n2 and n3: credentials rejected")
	})
	require.Equal(t, data.HealthUndetermined, s.Health)
	require.Equal(t, data.StateRejected, s.NodeByID("n1").State)
	require.Empty(t, s.BlockingCondition())
	for _, n := range ns {
		n.set(func(n *fakeNode) { n.deny = false })
	}
	wait("healthy", func(s *data.Snapshot) bool { return s.Health == data.HealthHealthy })
}

func TestFollowersNameAnUnreachableLeader(t *testing.T) {
	ns, cfg := threeNodes(t)
	for _, n := range ns[1:] {
		n.set(func(n *fakeNode) { n.status.Link = &adminapi.Link{Connected: true, Followers: []string{"n2", "n3"}} })
	}
	_, wait := watch(t, cfg)
	wait("fresh", allFresh)
	require.NoError(t, ns[0].Config.Close())
	s := wait("degraded", func(s *data.Snapshot) bool {
		return s.Health == data.HealthDegraded && s.NodeByID("n1").Fresh == data.Unknown && len(s.Problems) == 1
	})
	require.Equal(t, "n1", s.Leader)
	require.Equal(t, "LEADER port closed", s.LeaderNode().StateText())
	require.True(t, s.QueuesStale)
	require.Equal(t, []string{"n1"}, s.CurrentForecast().Candidates)
}

func TestQueuesAreStaleAfterLeaderLoss(t *testing.T) {
	ns, cfg := threeNodes(t)
	cfg.Tree = func(context.Context) (data.Tree, error) {
		return data.Tree{Path: "/b", Registered: []string{"n1"}}, nil
	}
	_, wait := watch(t, cfg)
	wait("fresh", allFresh)
	require.NoError(t, ns[0].Config.Close()) // closes the listener first, so that no poll can reconnect
	s := wait("down", func(s *data.Snapshot) bool { return s.NodeByID("n1").State == data.StateDown })
	require.True(t, s.QueuesStale)
	require.Equal(t, `evil\x1b[2J\u202e`, s.Queues[0].Name, "the last figures stay, marked")
	require.Empty(t, s.Leader)
}

func TestStaleLeaderIsNotReportedAsLeader(t *testing.T) {
	ns, cfg := threeNodes(t)
	_, wait := watch(t, cfg)
	wait("fresh", allFresh)
	ns[1].set(func(n *fakeNode) {
		n.status.Role = adminapi.RoleLeader
		n.status.State = adminapi.StateServing
		n.status.Epoch = 8
		n.queues = []adminapi.Queue{{Name: "new"}}
	})
	s := wait("n2 leads and its queues are shown", func(s *data.Snapshot) bool {
		return s.Leader == "n2" && s.QueuesFrom == "n2" && s.NodeByID("n1").StaleLeader
	})
	require.Equal(t, "new", s.Queues[0].Name)
}

func TestEventStreamReconnectsWithoutLossOrDuplicates(t *testing.T) {
	n := newNode(t, "n1", adminapi.RoleLeader, 7)
	_, wait := watch(t, data.Config{Nodes: []data.Endpoint{{ID: "n1", Admin: n.address()}}})
	n.emit(adminapi.KindServing, "one", 7)
	n.emit(adminapi.KindFirstReceipt, "two", 7)
	wait("two events", func(s *data.Snapshot) bool { return len(s.Events) == 2 })
	n.CloseClientConnections()
	n.emit(adminapi.KindSuspected, "three", 7)
	s := wait("three events", func(s *data.Snapshot) bool { return len(s.Events) >= 3 })
	require.Len(t, s.Events, 3)
	require.EqualValues(t, 3, s.EventsTotal)
	require.Len(t, s.Failovers, 1, "the own tracker times it")
	require.Equal(t, "n1", s.Failovers[0].LeaderBefore)

	// Restart the process. Its sequence numbers start again, so the console must reset its cursor.
	n.set(func(n *fakeNode) { n.status.PID, n.events = 2, nil })
	n.emit(adminapi.KindStarted, "again", 0)
	s = wait("events of the new process", func(s *data.Snapshot) bool { return len(s.Events) == 4 })
	require.Equal(t, "again", s.Events[3].Text)
}

func TestEventsAreMergedByTimeAndBounded(t *testing.T) {
	a := newNode(t, "n1", adminapi.RoleLeader, 1)
	b := newNode(t, "n2", adminapi.RoleFollower, 1)
	for i := range 40 {
		for _, n := range []*fakeNode{a, b} {
			n.emit(adminapi.KindInSync, strconv.Itoa(i), 1)
		}
	}
	_, wait := watch(t, data.Config{EventsMax: 30, Nodes: []data.Endpoint{{Admin: a.address()}, {Admin: b.address()}}})
	s := wait("all events", func(s *data.Snapshot) bool { return s.EventsTotal == 80 })
	require.Len(t, s.Events, 30)
	for i := 1; i < len(s.Events); i++ {
		require.False(t, s.Events[i].At.Before(s.Events[i-1].At))
	}
	require.Equal(t, "39", s.Events[29].Text, "the newest are kept")
}

func TestZooKeeperDiscoveryAndOutage(t *testing.T) {
	n := newNode(t, "n1", adminapi.RoleLeader, 7)
	var mu sync.Mutex
	var broken error
	_, wait := watch(t, data.Config{Tree: func(context.Context) (data.Tree, error) {
		mu.Lock()
		defer mu.Unlock()
		return data.Tree{
			Path:       "/b",
			Epoch:      7,
			Replicas:   3,
			Registered: []string{"n1", "n9"},
			Members:    []data.Member{{Node: "n1", Eid: "0000000001", Admin: n.address()}},
		}, broken
	}})
	wait("n1 found in the tree; n9 is registered, but not there", func(s *data.Snapshot) bool {
		n9 := s.NodeByID("n9")
		return s.Leader == "n1" && n9 != nil && n9.State == data.StateUnknown
	})
	mu.Lock()
	broken = errors.New("no server \x1b[31m")
	mu.Unlock()
	s := wait("tree marked", func(s *data.Snapshot) bool { return s.Tree.Error != "" })
	require.Equal(t, `no server \x1b[31m`, s.Tree.Error)
	require.Len(t, s.Tree.Members, 1, "what was read last stays")
	require.Equal(t, data.HealthZKDown, s.Health)
}

// fakeLocal is a fake launched cluster.
type fakeLocal struct {
	added chan struct{}
	mu    sync.Mutex
	did   []string
	ps    []data.Process
}

func (l *fakeLocal) Processes() []data.Process {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]data.Process(nil), l.ps...)
}
func (l *fakeLocal) Do(_ context.Context, action, node string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.did = append(l.did, action+" "+node)
	close(l.added)
	l.added = make(chan struct{})
	return nil
}

func (l *fakeLocal) EventAdded() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.added
}

func (l *fakeLocal) Ledger() data.Ledger              { return data.Ledger{OK: true, Sent: 5} }
func (l *fakeLocal) Failovers() []failover.Run        { return []failover.Run{{ID: 3}} }
func (l *fakeLocal) Supports(a string) (bool, string) { return a != data.ActionCut, "no proxies" }
func (l *fakeLocal) Faults() []data.Fault             { return nil }
func (l *fakeLocal) Links() []data.Link               { return nil }

func (l *fakeLocal) ProcessLogs(string, uint64) ([]data.LogLine, uint64) { return nil, 0 }

func (l *fakeLocal) Status(ctx context.Context, admin string) (adminapi.Status, error) {
	return (&adminapi.Client{Address: admin}).Status(ctx)
}

// Events returns the recorded actions, as a launched cluster does.
func (l *fakeLocal) Events(after uint64) (out []adminapi.Event, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, did := range l.did[after:] {
		out = append(out, adminapi.Event{At: time.Now(), Kind: data.KindConsole, Text: "you: " + did})
	}
	return out, uint64(len(l.did))
}

func TestLocalCluster(t *testing.T) {
	ns, cfg := threeNodes(t)
	l := &fakeLocal{ps: []data.Process{{Name: "n3", Kind: "node", State: data.ProcessPaused}}}
	l.added = make(chan struct{})
	cfg.Local = l
	src, wait := watch(t, cfg)
	s := wait("paused", func(s *data.Snapshot) bool {
		return allFresh(s) && s.NodeByID("n3").State == data.StatePaused
	})
	require.True(t, s.Launched)
	require.EqualValues(t, 5, s.Ledger.Sent)
	require.Equal(t, 3, s.Failovers[0].ID)
	require.ErrorIs(t, src.Do(t.Context(), data.ActionCut, "n3"), data.ErrUnsupported)
	require.NoError(t, src.Do(t.Context(), "restart", "n3"))
	require.Equal(t, []string{"restart n3"}, l.did)
	s = wait("noted", func(s *data.Snapshot) bool { return len(s.Events) == 1 })
	require.Equal(t, "you: restart n3", s.Events[0].Text)
	require.Empty(t, ns[2].posts)
}

func TestAttachedActionsUseAdminAPI(t *testing.T) {
	ns, cfg := threeNodes(t)
	src, wait := watch(t, cfg)
	wait("fresh", allFresh)
	require.ErrorIs(t, src.Do(t.Context(), data.ActionPause, "n1"), data.ErrUnsupported)
	require.NoError(t, src.Do(t.Context(), "transfer", "n2"))
	require.NoError(t, src.Do(t.Context(), "stop", "n3"))
	require.Equal(t, []string{"/v1/transfer?to=n2", "/v1/stop-reservations?node=n3"}, ns[0].posts)
	require.Equal(t, []string{"/v1/shutdown"}, ns[2].posts)
	require.NoError(t, src.Do(t.Context(), "kill 5s", "n3"))
	require.Equal(t, []string{"/v1/restart?dry_run=true", "/v1/kill?delay=5s"}, ns[2].posts[1:])

	ns[2].set(func(n *fakeNode) { n.status.Stopping = true })
	wait("n3 stops", func(s *data.Snapshot) bool { return s.NodeByID("n3").Status.Stopping })
	require.ErrorContains(t, src.Do(t.Context(), "stop", "n2"), "run: baton node stop n2 --force")
	require.Empty(t, ns[1].posts)
}

func TestUnblockCountsTheBlocksThatHaveEnded(t *testing.T) {
	ns, cfg := threeNodes(t)
	src, wait := watch(t, cfg)
	ended := adminapi.Block{ID: 1, Remote: "10.0.0.1:1", ClientID: "shop"} // a block of an earlier leader
	other := adminapi.Block{ID: 3, Remote: "10.0.0.2:2", ClientID: "bank"}
	active := adminapi.Block{ID: 2, Remote: "10.0.0.3:3", ClientID: "mail"}
	ns[0].set(func(n *fakeNode) { n.blocks = []adminapi.Block{other, active} })

	var result string
	wait("the leader answers", func(*data.Snapshot) bool {
		var err error
		result, err = src.Unblock(t.Context(), []adminapi.Block{ended, active})
		return err == nil
	})
	ns[0].set(func(n *fakeNode) { require.Equal(t, []adminapi.Block{other}, n.blocks) })
	require.Equal(t, "lifted the block on "+active.Scope().String()+"; 1 block had already ended", result)
}

func TestConfigValidation(t *testing.T) {
	for _, cfg := range []data.Config{
		{},
		{Nodes: []data.Endpoint{{ID: "n1"}}},
		{Nodes: []data.Endpoint{{Admin: "a"}}, Refresh: -1},
	} {
		_, err := data.New(cfg)
		require.ErrorIs(t, err, data.ErrConfig)
	}
}

func TestNodeWithTwoAddressesReportsEachEventOnce(t *testing.T) {
	n := newNode(t, "n1", adminapi.RoleLeader, 7)
	tunnel := httptest.NewServer(n.Config.Handler)
	t.Cleanup(tunnel.Close)
	_, wait := watch(t, data.Config{Nodes: []data.Endpoint{{Admin: n.address()}, {Admin: tunnel.Listener.Addr().String()}}})
	for count := 1; count <= 3; count++ {
		n.emit(adminapi.KindInSync, "in sync", 7)
		s := wait("the event", func(s *data.Snapshot) bool { return len(s.Events) >= count })
		require.Len(t, s.Events, count)
	}
}
