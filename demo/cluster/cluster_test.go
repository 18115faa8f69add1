package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/demo/cluster/clustertest"
	"baton/demo/fault"
	"baton/demo/supervisor"
	"baton/demo/tcpproxy"
	"baton/node/adminapi"
	"baton/store/sysdep"
)

func TestMain(m *testing.M) {
	if os.Getenv(clustertest.Env) != "" {
		os.Exit(clustertest.Main(os.Args[1:]))
	}
	os.Exit(m.Run())
}

// waitTimeout limits every wait. It is generous because the machine may be busy.
const waitTimeout = 90 * time.Second

func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}

func config(t *testing.T, quirks string) cluster.Config {
	return cluster.Config{
		Binary:       os.Args[0],
		Env:          []string{clustertest.Env + "=on," + quirks},
		BasePort:     clustertest.FreeBase(t),
		StopTimeout:  2 * time.Second,
		StartTimeout: waitTimeout,
	}
}

func launch(t *testing.T, cfg cluster.Config) *cluster.Cluster {
	t.Helper()
	c, err := cluster.Launch(testContext(t), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

func leader(t *testing.T, c *cluster.Cluster) string {
	t.Helper()
	var l string
	require.Eventually(t, func() bool {
		var err error
		l, err = c.Leader(testContext(t))
		return err == nil
	}, waitTimeout, 10*time.Millisecond, "no leader")
	return l
}

func process(c *cluster.Cluster, name string) cluster.Process {
	for _, p := range c.Processes() {
		if p.Name == name {
			return p
		}
	}
	return cluster.Process{}
}

func inject(t *testing.T, c *cluster.Cluster, f string) string {
	t.Helper()
	plan, err := fault.ParsePlan(f + "@0s")
	require.NoError(t, err)
	node, err := c.Inject(testContext(t), plan[0])
	require.NoError(t, err)
	return node
}

func TestUnexpectedExitIsReportedAfterARestart(t *testing.T) {
	c := launch(t, config(t, ""))
	inject(t, c, "kill:n1")
	require.NoError(t, sysdep.Kill(process(c, "n2").PID, syscall.SIGKILL))
	require.Eventually(t, func() bool { return !process(c, "n2").State.Alive() }, waitTimeout, time.Millisecond)
	inject(t, c, "restart")
	exits := c.TakeUnexpectedExits()
	require.Len(t, exits, 1)
	require.Contains(t, exits[0], "n2 exited unexpectedly")
	require.Empty(t, c.TakeUnexpectedExits())
}

func TestLogComparisonNeedsAnAvailableNode(t *testing.T) {
	c := launch(t, config(t, ""))
	inject(t, c, "kill-all")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.EqualError(t, c.WaitLogsEqual(ctx), "cannot compare the logs: no node is available")
}

// statusCounter counts the status requests of a cluster.
type statusCounter struct{ requests atomic.Int64 }

func (s *statusCounter) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, "/status") {
		s.requests.Add(1)
	}
	return http.DefaultTransport.RoundTrip(r)
}

func TestUndisturbedClusterIsPolledRarely(t *testing.T) {
	batontest.Long(t, "waits for five polls of each node")
	counter := &statusCounter{}
	cfg := config(t, "")
	cfg.Admin = &http.Client{Transport: counter}
	launch(t, cfg)
	began := time.Now()
	before := counter.requests.Load()
	const requests = 15 // five for each node
	polled := func() bool { return counter.requests.Load() >= before+requests }
	require.Eventually(t, polled, time.Minute, 10*time.Millisecond)
	require.Greater(t, time.Since(began), time.Second)
}

func TestRollbackNeedsAStoppedNode(t *testing.T) {
	c := launch(t, config(t, ""))
	file := filepath.Join(c.NodeDir("n1"), "file")
	require.NoError(t, os.MkdirAll(c.NodeDir("n1"), 0o700))
	require.NoError(t, os.WriteFile(file, []byte("old"), 0o600))
	inject(t, c, "copy-dir:n1")
	require.Equal(t, supervisor.StateRunning, process(c, "n1").State)
	require.NoError(t, os.Remove(file))
	require.ErrorIs(t, c.Do(testContext(t), "roll-back-dir", "n1"), supervisor.ErrRunning)
	require.NoFileExists(t, file)
	inject(t, c, "kill:n1")
	inject(t, c, "roll-back-dir:n1")
	require.FileExists(t, file)
	require.Len(t, c.TakeDamage(), 2)
}

func TestReplacementDeletesOnlyTheDataOfAStoppedNode(t *testing.T) {
	c := launch(t, config(t, ""))
	for _, name := range c.NodeNames() {
		require.NoError(t, os.MkdirAll(c.NodeDir(name), 0o700))
	}
	require.ErrorIs(t, c.ProvisionReplacement(), supervisor.ErrRunning)
	require.DirExists(t, c.NodeDir("n3"))
	inject(t, c, "kill:n3")
	require.NoError(t, c.ProvisionReplacement())
	require.NoDirExists(t, c.NodeDir("n3"))
	require.DirExists(t, c.NodeDir("n2"))
	require.Len(t, c.NodeNames(), 3)
	require.NotContains(t, c.NodeNames(), "n3")
}

func TestClusterRecoversFromFaults(t *testing.T) {
	c := launch(t, config(t, ""))
	first := leader(t, c)
	require.Len(t, c.Processes(), 4)
	require.Equal(t, cluster.KindOfZooKeeper, c.Processes()[0].Kind)
	require.Len(t, c.StompAddresses(), 3)
	require.Len(t, c.Links(), 6+3)
	require.Eventually(t, func() bool {
		l, _ := c.Tracker().Leader()
		return l == first
	}, waitTimeout, time.Millisecond)

	t.Run("the leader is killed and restarted", func(t *testing.T) {
		require.Equal(t, first, inject(t, c, "kill-leader"))
		require.NoError(t, c.WaitHealthy(testContext(t)), "the killed node is not held against it")
		second := leader(t, c)
		require.NotEqual(t, first, second)
		require.Eventually(t, func() bool {
			return slices.Equal([]string{first}, c.Health(testContext(t)).ExpectedDown)
		}, waitTimeout, 10*time.Millisecond)
		require.Eventually(t, func() bool {
			r := c.Tracker().Runs()
			return len(r) == 1 && !r[0].Promoted.IsZero()
		}, waitTimeout, time.Millisecond)
		r := c.Tracker().Runs()[0]
		require.Equal(t, []any{"kill " + first, first, second}, []any{r.Cause, r.LeaderBefore, r.LeaderAfter})
		require.False(t, r.Detected.Before(r.Fault))

		inject(t, c, "restart")
		require.NoError(t, c.WaitHealthy(testContext(t)))
		require.Equal(t, 2, process(c, first).Generation)
		require.Empty(t, c.Health(testContext(t)).ExpectedDown)
		require.Eventually(t, func() bool {
			return countEvents(c, first, adminapi.KindStarted) == 2
		}, waitTimeout, time.Millisecond, "its second life's events, from sequence 1")
	})
	t.Run("a follower is paused and resumed", func(t *testing.T) {
		var follower string
		for _, s := range c.Statuses() {
			if s.Status.Role == adminapi.RoleFollower {
				follower = s.Node
			}
		}
		require.Equal(t, follower, inject(t, c, "pause:"+follower))
		require.Equal(t, supervisor.StatePaused, process(c, follower).State)
		require.NoError(t, c.WaitHealthy(testContext(t)))
		inject(t, c, "resume")
		require.Equal(t, supervisor.StateRunning, process(c, follower).State)
		require.NoError(t, c.WaitHealthy(testContext(t)))
		require.ErrorIs(t, c.Resume(follower), supervisor.ErrNotPaused)
	})
	t.Run("the leader is partitioned and healed", func(t *testing.T) {
		l := inject(t, c, "cut-leader")
		require.True(t, process(c, l).Partitioned)
		require.Eventually(t, func() bool {
			down := 0
			for _, s := range c.Poll(testContext(t)) {
				if s.Node == l && !s.Status.ZooKeeper.Connected || s.Status.State == adminapi.StateProbing {
					down++
				}
			}
			return down == 3
		}, waitTimeout, 10*time.Millisecond, "ZooKeeper from the leader, the leader from the followers")
		require.False(t, c.Health(testContext(t)).OK)
		inject(t, c, "heal")
		require.NoError(t, c.WaitHealthy(testContext(t)))
		for _, p := range c.Links() {
			require.False(t, p.Partitioned)
		}
	})
	t.Run("a follower is restarted", func(t *testing.T) {
		follower := inject(t, c, "restart:follower")
		require.NotEqual(t, leader(t, c), follower)
		require.NoError(t, c.WaitHealthy(testContext(t)))
		require.Empty(t, c.Health(testContext(t)).ExpectedDown)
		require.ErrorIs(t, c.Do(testContext(t), "hold-consumers", ""), cluster.ErrNoLoad)
		require.ErrorIs(t, c.Do(testContext(t), "explode", "n1"), fault.ErrInvalid)
	})
	t.Run("leadership is transferred", func(t *testing.T) {
		before := leader(t, c)
		inject(t, c, "transfer")
		require.Eventually(t, func() bool {
			l, err := c.Leader(testContext(t))
			return err == nil && l != before
		}, waitTimeout, time.Millisecond)
		require.NoError(t, c.WaitHealthy(testContext(t)))
	})
	t.Run("zookeeper is stopped and started", func(t *testing.T) {
		inject(t, c, "stop-zookeeper")
		require.Equal(t, supervisor.StateExited, process(c, cluster.ZooKeeperName).State)
		require.ErrorIs(t, c.Do(t.Context(), "stop", cluster.ZooKeeperName), supervisor.ErrNotRunning)
		inject(t, c, "start-zookeeper")
		require.Equal(t, supervisor.StateRunning, process(c, cluster.ZooKeeperName).State)
	})
	t.Run("power loss on one node, then on all nodes", func(t *testing.T) {
		require.Equal(t, "n2", inject(t, c, "power-loss:n2"))
		p := process(c, "n2")
		require.Equal(t, []any{supervisor.StateExited, syscall.SIGKILL, true}, []any{p.State, p.Exit.Signal, p.Exit.Requested})
		require.ErrorIs(t, c.Do(t.Context(), "power-loss", "n2"), supervisor.ErrNotRunning)
		inject(t, c, "start:n2") // the next fault arrives while the node is starting
		inject(t, c, "power-loss:n2")
		require.NoError(t, c.WaitHealthy(testContext(t)))
		require.NoError(t, c.Start("n2"))
		require.NoError(t, c.WaitHealthy(testContext(t)), "it does not lose it again, though the file still says so")

		require.NoError(t, c.Do(t.Context(), "pause", "n3"))
		require.ErrorContains(t, c.Do(t.Context(), "blackout", ""), "paused node; resume n3")
		require.NoError(t, c.Resume("n3"))
		require.NoError(t, c.WaitHealthy(testContext(t)))
		inject(t, c, "blackout")
		require.False(t, c.Health(testContext(t)).OK)
		require.Len(t, c.Health(testContext(t)).ExpectedDown, 3)
		inject(t, c, "restart")
		require.NoError(t, c.WaitHealthy(testContext(t)))
		require.NoError(t, c.Heal(""))
	})
	t.Run("all nodes are killed", func(t *testing.T) {
		inject(t, c, "kill-follower")
		inject(t, c, "kill-all")
		require.False(t, c.Health(testContext(t)).OK)
		inject(t, c, "restart")
		require.NoError(t, c.WaitHealthy(testContext(t)))
	})
	t.Run("the event log lists every fault", func(t *testing.T) {
		all, last := c.Events(0)
		require.Len(t, all, int(last))
		kills := 0
		for _, e := range all {
			if e.Kind == cluster.KindFault && e.Fields[cluster.FieldAction] == "kill" {
				require.Equal(t, "kill "+e.Node, e.Text)
				kills++
			}
		}
		require.Equal(t, 2, kills, "%v", all)
		require.NoError(t, c.Heal(""))
		require.Eventually(t, func() bool { // late node events may be interleaved
			newer, _ := c.Events(last)
			return slices.ContainsFunc(newer, func(e adminapi.Event) bool { return e.Text == "heal everything" })
		}, waitTimeout, time.Millisecond)
		lines, _, err := c.Logs("n1", 0)
		require.NoError(t, err)
		require.Empty(t, lines)
		_, _, err = c.Logs("n9", 0)
		require.ErrorIs(t, err, cluster.ErrUnknownNode)
	})
	t.Run("an unexpected exit makes the cluster unhealthy", func(t *testing.T) {
		p := process(c, "n1")
		require.NoError(t, sysdep.Kill(p.PID, syscall.SIGKILL)) // bypass the cluster, so that the exit is unexpected
		require.Eventually(t, func() bool {
			return process(c, "n1").State == supervisor.StateExited
		}, waitTimeout, time.Millisecond)
		require.Contains(t, c.Health(testContext(t)).Problem, "n1 is down: it exited unexpectedly (signal killed)")
	})
}

func countEvents(c *cluster.Cluster, source, kind string) int {
	n := 0
	all, _ := c.Events(0)
	for _, e := range all {
		if e.Node == source && e.Kind == kind {
			n++
		}
	}
	return n
}

func TestCloseRemovesOnlyTemporaryDataDirectory(t *testing.T) {
	t.Run("temporary directory is removed", func(t *testing.T) {
		c, err := cluster.Launch(testContext(t), config(t, ""))
		require.NoError(t, err)
		require.DirExists(t, c.DataDir())
		pids := []int{}
		for _, p := range c.Processes() {
			pids = append(pids, p.PID)
		}
		require.NoError(t, c.Close())
		require.NoDirExists(t, c.DataDir())
		for _, pid := range pids {
			require.ErrorIs(t, sysdep.Kill(pid, 0), syscall.ESRCH)
		}
	})
	t.Run("configured directory is kept", func(t *testing.T) {
		cfg := config(t, "")
		cfg.DataDir = filepath.Join(t.TempDir(), "kept")
		c := launch(t, cfg)
		require.NoError(t, c.Close())
		require.FileExists(t, filepath.Join(cfg.DataDir, "n1.log"))
	})
}

func TestLaunchReportsStartupErrors(t *testing.T) {
	batontest.Long(t, "waits for the start timeout")
	t.Run("port is in use", func(t *testing.T) {
		cfg := config(t, "")
		ln, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", cfg.BasePort+13))
		require.NoError(t, err)
		defer ln.Close()
		_, err = cluster.Launch(testContext(t), cfg)
		require.ErrorIs(t, err, cluster.ErrPortTaken)
		require.ErrorContains(t, err, fmt.Sprintf("%d (STOMP port of n2)", cfg.BasePort+13))
		require.ErrorContains(t, err, "--base-port ")
	})
	t.Run("a node exits during startup", func(t *testing.T) {
		_, err := cluster.Launch(testContext(t), config(t, "die"))
		require.ErrorIs(t, err, cluster.ErrNotReady)
		require.ErrorContains(t, err, "n2 exited unexpectedly: exit 1")
		require.ErrorContains(t, err, "cannot open the store")
	})
	t.Run("no node is available", func(t *testing.T) {
		cfg := config(t, "mute")
		cfg.StartTimeout = 3 * time.Second // long enough for the processes to start
		_, err := cluster.Launch(testContext(t), cfg)
		require.ErrorIs(t, err, cluster.ErrNotReady)
		require.Regexp(t, "n1, n2 and n3: (slow or )?not reachable", err)
	})
	t.Run("executable does not exist", func(t *testing.T) {
		cfg := config(t, "")
		cfg.Binary = "/nowhere/baton"
		_, err := cluster.Launch(testContext(t), cfg)
		require.ErrorContains(t, err, "start zookeeper: ")
	})
	for name, cfg := range map[string]cluster.Config{
		"node count above the limit": {Nodes: 10},
		"node count below zero":      {Nodes: -1},
		"base port":                  {BasePort: 65500},
		"ZooKeeper address":          {ZooKeeper: []string{"x"}},
		"ZooKeeper path":             {ZKPath: "a/"},
	} {
		t.Run("invalid "+name, func(t *testing.T) {
			_, err := cluster.Launch(testContext(t), cfg)
			require.Error(t, err)
		})
	}
}

func TestExternalZooKeeper(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	cfg := config(t, "")
	cfg.ZooKeeper = []string{ln.Addr().String()}
	c := launch(t, cfg)
	require.Len(t, c.Processes(), 3)
	require.Equal(t, cfg.ZooKeeper, c.ZooKeeper())
	require.Regexp(t, `^/baton/demo-\d+-\d+$`, c.ZKPath())
	f := fault.Fault{Name: "stop-zookeeper"}
	require.ErrorIs(t, cfg.CheckFault(f), cluster.ErrExternal)
	_, err = c.Inject(testContext(t), f)
	require.ErrorIs(t, err, cluster.ErrExternal)
}

func TestEvaluateHealth(t *testing.T) {
	type pair struct {
		p cluster.Process
		s cluster.NodeStatus
	}
	node := func(name, role, state string) pair {
		st := adminapi.Status{Node: name, PID: 7, Role: role, State: state, Leader: "n1", Epoch: 3}
		st.Quorum.OK, st.ZooKeeper.Connected = true, true
		return pair{cluster.Process{
			Kind:   cluster.KindOfNode,
			Status: supervisor.Status{Name: name, State: supervisor.StateRunning, PID: 7},
		},
			cluster.NodeStatus{Node: name, Status: st}}
	}
	slowDisk := []adminapi.Symptom{{Kind: "disk-slow", Name: "n2", FsyncMS: 5000}}
	for name, c := range map[string]struct {
		change  func(n []pair)
		problem string
		down    []string
	}{
		"all nodes are healthy": {func([]pair) {}, "", nil},
		"follower killed by an injected fault": {func(n []pair) {
			n[2].p.State = "exited"
			n[2].p.Exit = &supervisor.Exit{Requested: true}
		}, "", []string{"n3"}},
		"follower paused by an injected fault": {func(n []pair) { n[1].p.State = "paused" }, "", []string{"n2"}},
		"follower partitioned by an injected fault": {
			func(n []pair) { n[1].p.Partitioned, n[1].s.Status.State = true, "probing" },
			"",
			[]string{"n2"},
		},
		"follower exited unexpectedly": {func(n []pair) {
			n[2].p.State = "exited"
			n[2].p.Exit = &supervisor.Exit{Code: 2}
		}, "n3 is down: it exited unexpectedly (exit 2)", nil},
		"follower is unreachable": {func(n []pair) { n[1].s.Err = os.ErrDeadlineExceeded },
			"n2 not reachable from this host; in sync according to the leader; error: i/o timeout", nil},
		"status predates the node restart": {func(n []pair) { n[1].s.Status.PID = 6 }, "n2 is starting", nil},
		"leader is paused": {
			func(n []pair) { n[0].p.State = "paused" },
			"no reachable node is the leader",
			[]string{"n1"},
		},
		"new leader is waiting for a quorum": {
			func(n []pair) { n[0].s.Status.State = "promoting" },
			"n1 was elected and is waiting for a quorum of followers",
			nil,
		},
		"leader has no quorum": {func(n []pair) { n[0].s.Status.Quorum = adminapi.Quorum{Missing: []string{"n2"}} },
			"leader n1 has no quorum (0 of 0 replicas in sync, 0 required); sends are blocked", nil},
		"follower is catching up": {func(n []pair) { n[1].s.Status.State = "catching up" }, "n2 is catching up", nil},
		"node is a learner": {func(n []pair) {
			n[1].s.Status.Role = "learner"
			n[1].s.Status.Reason = "new disk"
		}, "n2 is learner: new disk", nil},
		"follower is in an old epoch": {
			func(n []pair) { n[1].s.Status.Epoch = 2 },
			"n2 follows n1 in epoch 2 instead of n1 in epoch 3",
			nil,
		},
		"leader reports a lagging follower": {
			func(n []pair) { n[0].s.Status.Followers = []adminapi.Follower{{Node: "n3", State: "lagging"}} },
			"n3 is lagging according to leader n1",
			nil,
		},
		"stale leader is reported": {func(n []pair) {
			n[1].s.Status.Role = "leader"
			n[1].s.Status.State = "serving"
			n[1].s.Status.Epoch = 4
		}, "n1 is a stale leader of epoch 3; n3 follows n1 in epoch 3 instead of n2 in epoch 4", nil},
		"follower has a full disk": {func(n []pair) {
			n[1].s.Status.DiskFault = adminapi.DiskFull
		}, "the disk of n2 is full", nil},
		"full disk has been healed": {func(n []pair) {
			n[1].p.DiskHealed = true
			n[1].s.Status.DiskFault = adminapi.DiskFull
		}, "", nil},
		"follower has a very slow disk": {func(n []pair) {
			n[1].s.Status.History.Symptoms = slowDisk
		}, "the disk of n2 is slow", nil},
		"slow disk has been healed": {func(n []pair) {
			n[1].p.DiskHealed = true
			n[1].s.Status.History.Symptoms = slowDisk
		}, "", nil},
		"ZooKeeper disconnection is ignored": {func(n []pair) { n[0].s.Status.ZooKeeper.Connected = false }, "", nil},
	} {
		t.Run(name, func(t *testing.T) {
			n := []pair{node("n1", "leader", "serving"), node("n2", "follower", "in sync"), node("n3", "follower", "in sync")}
			c.change(n)
			var procs []cluster.Process
			var statuses []cluster.NodeStatus
			for _, p := range n {
				procs = append(procs, p.p)
				statuses = append(statuses, p.s)
			}
			h := cluster.EvaluateHealth(procs, statuses)
			require.Equal(t, c.problem, h.Problem)
			require.Equal(t, c.problem == "", h.OK)
			require.Equal(t, c.down, h.ExpectedDown)
		})
	}
}

// Every kind of link can be delayed or throttled, and heal removes both.
func TestLinksAreDelayedThrottledAndHealed(t *testing.T) {
	cfg := config(t, "")
	cfg.ClientProxies = true
	c := launch(t, cfg)
	disturbed := func() (delayed, narrow []string) {
		for _, p := range c.Links() {
			if p.Delay > 0 {
				delayed = append(delayed, p.Name)
			}
			if p.Rate > 0 {
				narrow = append(narrow, p.Name)
			}
		}
		slices.Sort(delayed)
		return delayed, narrow
	}
	for _, f := range []string{"delay:n2", "delay-zookeeper:n2", "delay-clients:n2", "throttle-clients:n2"} {
		require.Equal(t, "n2", inject(t, c, f))
	}
	delayed, narrow := disturbed()
	require.Equal(t, []string{"clients->n2", "n1->n2", "n2->n1", "n2->n3", "n2->zookeeper1", "n3->n2"}, delayed)
	require.Equal(t, []string{"clients->n2"}, narrow)
	inject(t, c, "heal:n2")
	delayed, narrow = disturbed()
	require.Empty(t, append(delayed, narrow...))
	require.ErrorIs(t, cluster.Config{}.CheckFault(fault.Fault{Name: "delay-clients", Node: "n2"}), cluster.ErrNoClientProxy)
	require.ErrorIs(t, c.Do(t.Context(), "delay-zookeeper", "n9"), cluster.ErrUnknownNode)
}

func TestCheckFault(t *testing.T) {
	for _, name := range fault.NodeFaultNames() {
		require.NoError(t, cluster.Config{ClientProxies: true}.CheckFault(fault.Fault{Name: name, Node: "n2"}))
	}
	for _, name := range fault.FaultNames() {
		require.NoError(t, cluster.Config{}.CheckFault(fault.Fault{Name: name}))
	}
	require.ErrorIs(t, cluster.Config{}.CheckFault(fault.Fault{Name: "kill", Node: "n4"}), cluster.ErrUnknownNode)
	require.NoError(t, cluster.Config{}.CheckFault(fault.Fault{Name: "kill", Node: cluster.ZooKeeperName}))
	require.Error(t, cluster.Config{}.CheckFault(fault.Fault{Name: "cut", Node: cluster.ZooKeeperName}))
}

func TestHiddenFaultLeavesNoRecord(t *testing.T) {
	c := launch(t, config(t, ""))
	partitioned := func() bool {
		return slices.ContainsFunc(c.Links(), func(l tcpproxy.State) bool { return l.Partitioned })
	}
	target := leader(t, c)
	require.NoError(t, c.InjectHidden(testContext(t), "cut", target))
	events, _ := c.Events(0)
	for _, e := range events {
		require.NotEqual(t, cluster.KindFault, e.Kind, e.Text)
	}
	for _, r := range c.Tracker().Runs() {
		require.NotContains(t, r.Cause, "cut")
	}
	require.False(t, partitioned())

	require.NoError(t, c.Heal(target))
	require.NoError(t, c.Do(testContext(t), "cut", "n1"))
	require.True(t, partitioned(), "later faults are visible again")
}

// heldResponse delays the response to each request whose context has the key heldResponseKey.
type heldResponse struct {
	received chan struct{} // closed when the response has arrived
	release  chan struct{}
}

type heldResponseKey struct{}

func (h *heldResponse) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Context().Value(heldResponseKey{}) == nil {
		select {
		case <-h.received:
			return nil, errors.New("only the held response may reach the cluster")
		default:
			return http.DefaultTransport.RoundTrip(r)
		}
	}
	response, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(response.Body)
	response.Body.Close()
	response.Body = io.NopCloser(bytes.NewReader(body))
	close(h.received)
	<-h.release
	return response, err
}

// A power loss waits until a node is ready, because a starting node would miss it.
func TestLateStatusOfOldProcessDoesNotMarkNewProcessReady(t *testing.T) {
	held := &heldResponse{received: make(chan struct{}), release: make(chan struct{})}
	cfg := config(t, "")
	cfg.Nodes = 1
	cfg.Admin = &http.Client{Transport: held}
	c := launch(t, cfg)
	var poll sync.WaitGroup
	poll.Go(func() { c.Poll(context.WithValue(testContext(t), heldResponseKey{}, true)) })
	<-held.received
	require.NoError(t, c.Do(testContext(t), "kill", "n1"))
	require.NoError(t, c.Start("n1"))
	close(held.release)
	poll.Wait()
	require.Equal(t, supervisor.StateStarting, process(c, "n1").State)
}
