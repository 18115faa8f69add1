package ensemble_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/ensemble"
	"baton/demo/ensemble/ensembletest"
	"baton/demo/supervisor"
	"baton/store/sysdep"
	"baton/zkclient"
	"baton/zkclient/fourletter"
)

const (
	waitTimeout = 2 * time.Minute // limits every wait; generous for busy machines
	poll        = 10 * time.Millisecond
)

func timeoutContext(t *testing.T, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

func TestMain(m *testing.M) {
	if dir := os.Getenv(orphanDir); dir != "" {
		runEnsembleParent(dir, os.Getenv(orphanBase))
	}
	os.Exit(batontest.RunInTempHome(m)) // also provides GOTMPDIR for the scripts that replace Java
}

func connect(t *testing.T, servers []string, timeout time.Duration) *zkclient.Client {
	t.Helper()
	c, err := zkclient.Connect(zkclient.Config{Servers: servers, SessionTimeout: timeout})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// The test kills, stops and pauses single servers and then the leader. A client must keep its
// session and its ephemeral znode throughout.
func TestSessionSurvivesServerFailures(t *testing.T) {
	batontest.Long(t, "starts three Java processes")
	e := ensembletest.Start(t, 3)
	c := connect(t, e.Addresses(), 10*time.Second)
	s, err := c.Session(timeoutContext(t, waitTimeout))
	require.NoError(t, err)
	_, err = c.Create(timeoutContext(t, waitTimeout), "/held", nil, zkclient.Ephemeral)
	require.NoError(t, err)
	first := c.State().SessionID
	write := 0
	survives := func(what string) {
		t.Helper()
		ctx := timeoutContext(t, waitTimeout)
		write++
		require.NoError(t, retryOnDisconnect(ctx, func() error {
			_, err := s.Create(ctx, fmt.Sprintf("/w%d", write), nil, zkclient.Persistent)
			if errors.Is(err, zkclient.ErrNodeExists) {
				return nil // the reply was lost
			}
			return err
		}), what)
		require.NoError(t, retryOnDisconnect(ctx, func() error {
			_, stat, err := s.Get(ctx, "/held")
			if err == nil && stat.EphemeralOwner != first {
				return fmt.Errorf("owner is 0x%x, not 0x%x", stat.EphemeralOwner, first)
			}
			return err
		}), what)
		require.Zero(t, c.State().Expiries, what)
	}
	breaks := []struct {
		name        string
		doing, undo func(*supervisor.Process) error
	}{
		{"killed", (*supervisor.Process).Kill, (*supervisor.Process).Start},
		{"stopped", (*supervisor.Process).Stop, (*supervisor.Process).Start},
		{"frozen", (*supervisor.Process).Pause, (*supervisor.Process).Resume},
	}
	for i, b := range breaks {
		server := e.Servers()[i]
		require.NoError(t, b.doing(server.Process))
		survives(server.Name + " " + b.name)
		require.NoError(t, b.undo(server.Process))
		require.NoError(t, e.WaitReady(timeoutContext(t, waitTimeout)))
	}
	for _, b := range breaks {
		leader := ensembletest.AwaitLeader(t, e)
		require.NoError(t, b.doing(leader.Process))
		require.Eventually(t, func() bool { return leader.Mode() == fourletter.ModeUnknown }, waitTimeout, poll)
		survives("leader " + leader.Name + " " + b.name)
		require.NotEqual(t, leader.Number, ensembletest.AwaitLeader(t, e).Number)
		require.NoError(t, b.undo(leader.Process))
		require.NoError(t, e.WaitReady(timeoutContext(t, waitTimeout)))
		require.Eventually(t, func() bool { return leader.Mode() == fourletter.ModeFollower }, waitTimeout, poll)
	}
}

// retryOnDisconnect calls do until it returns something other than ErrDisconnected.
func retryOnDisconnect(ctx context.Context, do func() error) error {
	for {
		if err := do(); !errors.Is(err, zkclient.ErrDisconnected) || ctx.Err() != nil {
			return err
		}
	}
}

// With two of three servers down, the third reports no quorum and WaitReady fails. The data survives
// the restart.
func TestEnsembleRecoversFromQuorumLoss(t *testing.T) {
	batontest.Exhaustive(t, "starts three Java processes")
	e := ensembletest.Start(t, 3)
	pace, ok := fourletter.QueryTiming(t.Context(), e.Addresses())
	require.True(t, ok)
	require.Positive(t, pace.SyncLimit)
	require.Empty(t, pace.Advice())
	c := connect(t, e.Addresses(), 30*time.Second)
	_, err := c.Create(timeoutContext(t, waitTimeout), "/kept", []byte("x"), zkclient.Persistent)
	require.NoError(t, err)
	for _, s := range e.Servers()[:2] {
		require.NoError(t, s.Process.Kill())
	}
	last := e.Servers()[2]
	require.Eventually(t, func() bool { return last.Mode() == fourletter.ModeNoQuorum }, waitTimeout, poll)
	err = e.WaitReady(timeoutContext(t, 50*time.Millisecond))
	require.ErrorIs(t, err, ensemble.ErrNotServing)
	require.ErrorContains(t, err, last.Address)
	_, err = e.Leader(timeoutContext(t, waitTimeout))
	require.ErrorIs(t, err, ensemble.ErrNoServer)
	require.NoError(t, e.Start(), "starts those that are not there")
	require.NoError(t, e.WaitReady(timeoutContext(t, waitTimeout)))
	require.NoError(t, e.Stop())
	require.ErrorContains(t, e.WaitReady(timeoutContext(t, 100*time.Millisecond)), "no server is running")
	require.NoError(t, e.Start())
	require.NoError(t, e.WaitReady(timeoutContext(t, waitTimeout)))
	data, _, err := c.Get(timeoutContext(t, waitTimeout), "/kept")
	require.NoError(t, err)
	require.Equal(t, "x", string(data))
}

func TestOpenRejectsInvalidSetup(t *testing.T) {
	base := ensembletest.FreeBase(t, 3)
	installed := ensemble.Installation{Java: "/bin/false", ClassPath: []string{"none"}}
	open := func(t *testing.T, cfg ensemble.Config) error {
		if cfg.Installation.Java == "" {
			cfg.Installation = installed
		}
		e, err := ensemble.Open(cfg)
		if err == nil {
			require.NoError(t, e.Close())
		}
		return err
	}
	for name, cfg := range map[string]ensemble.Config{
		"even number of servers": {Servers: 2, Dir: t.TempDir(), BasePort: base},
		"too many servers":       {Servers: 9, Dir: t.TempDir(), BasePort: base},
		"missing directory":      {BasePort: base},
		"missing base port":      {Dir: t.TempDir()},
		"base port too high":     {Dir: t.TempDir(), BasePort: 65530},
		"negative stop timeout":  {Dir: t.TempDir(), BasePort: base, StopTimeout: -1},
	} {
		t.Run(name, func(t *testing.T) { require.ErrorIs(t, open(t, cfg), ensemble.ErrConfig) })
	}
	t.Run("the error names the port in use", func(t *testing.T) {
		election := ensemble.PortsAt(base, 2).Election
		ln, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", election))
		require.NoError(t, err)
		defer ln.Close()
		err = open(t, ensemble.Config{Dir: t.TempDir(), BasePort: base})
		require.ErrorIs(t, err, ensemble.ErrPortTaken)
		require.ErrorContains(t, err, fmt.Sprintf("%d (election port of ZooKeeper server 2)", election))
		require.NoError(t, open(t, ensemble.Config{
			Servers:  1,
			Dir:      t.TempDir(),
			BasePort: base,
		}), "one server has no such port")
	})
	t.Run("directory was created for a different number of servers", func(t *testing.T) {
		dir := t.TempDir()
		require.NoError(t, open(t, ensemble.Config{Servers: 1, Dir: dir, BasePort: base}))
		require.NoError(t, open(t, ensemble.Config{Servers: 1, Dir: dir, BasePort: base}))
		err := open(t, ensemble.Config{Servers: 3, Dir: dir, BasePort: base})
		require.ErrorIs(t, err, ensemble.ErrConfig)
		require.ErrorContains(t, err, dir+" was created for 1 ZooKeeper servers, not 3")
	})
	t.Run("the error quotes the log of a crashed server", func(t *testing.T) {
		t.Setenv("LC_ALL", "C") // bash prints a warning if the user's locale is not installed
		e, err := ensemble.Open(ensemble.Config{
			Servers:      1,
			Dir:          t.TempDir(),
			BasePort:     base,
			Installation: ensemble.Installation{Java: script(t, "echo no memory; exit 3")},
		})
		require.NoError(t, err)
		defer e.Close()
		require.NoError(t, e.Start())
		err = e.WaitReady(timeoutContext(t, waitTimeout))
		require.ErrorIs(t, err, ensemble.ErrNotServing)
		require.ErrorContains(t, err, "server 1 exited unexpectedly: exit 3; last output:\n  no memory")
	})
}

func script(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "java")
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o700))
	return path
}

// The environment that makes the test binary start an ensemble and wait to be
// killed.
const (
	orphanDir  = "BATON_TEST_ENSEMBLE_DIR"
	orphanBase = "BATON_TEST_ENSEMBLE_BASE"
)

func runEnsembleParent(dir, base string) {
	var port int
	fmt.Sscan(base, &port)
	e, err := ensemble.Open(ensemble.Config{Servers: 3, Dir: dir, BasePort: port})
	if err == nil {
		err = e.Start()
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	for _, s := range e.Servers() {
		fmt.Println(s.Process.Status().PID)
	}
	fmt.Println("started")
	select {}
}

// After the parent is killed with SIGKILL, no server may keep running.
func TestServersExitWithParent(t *testing.T) {
	ensembletest.RequireInstalled(t)
	base := ensembletest.FreeBase(t, 3)
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), orphanDir+"="+t.TempDir(), fmt.Sprintf("%s=%d", orphanBase, base))
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	var text strings.Builder
	b := make([]byte, 512)
	for !strings.Contains(text.String(), "started") {
		n, err := out.Read(b)
		require.NoError(t, err, text.String())
		text.Write(b[:n])
	}
	pids := strings.Fields(text.String())[:3]
	require.NoError(t, cmd.Process.Kill())
	cmd.Wait()
	for _, field := range pids {
		var pid int
		fmt.Sscan(field, &pid)
		require.NotZero(t, pid)
		require.Eventually(t, func() bool { return hasExited(pid) }, waitTimeout, poll, "server with pid %d is an orphan", pid)
	}
}

// hasExited reports whether a process no longer exists or is a zombie.
func hasExited(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return sysdep.Kill(pid, 0) != nil
	}
	_, rest, _ := strings.Cut(string(stat), ") ")
	return strings.HasPrefix(rest, "Z")
}
