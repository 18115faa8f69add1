//go:build unix

package supervisor_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"baton/demo/supervisor"
)

// waitTimeout limits every wait. It is generous because the machine may be busy.
const waitTimeout = time.Minute

// If BATON_TEST_CHILD is set, the test binary acts as a child process with that role.
func TestMain(m *testing.M) {
	if role := os.Getenv("BATON_TEST_CHILD"); role != "" {
		os.Exit(child(role))
	}
	os.Exit(m.Run())
}

func child(role string) int {
	term := make(chan os.Signal, 1)
	signal.Notify(term, syscall.SIGTERM)
	switch role {
	case "parent": // starts a child that only watches its pipe, then waits to be killed
		p, err := supervisor.New(supervisor.Config{
			Name: "grandchild",
			Path: os.Args[0],
			Env:  []string{"BATON_TEST_CHILD=watch"},
		})
		if err == nil {
			err = p.Start()
		}
		fmt.Println("grandchild", p.Status().PID, err)
	case "watch":
		gone, err := supervisor.WatchParent(0)
		if err != nil {
			fmt.Println(err)
			return 9
		}
		address := os.Getenv("TEST_OBSERVER")
		if address != "" {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				return 9
			}
			defer conn.Close()
		}
		<-gone
		return 7
	case "stubborn":
		signal.Ignore(syscall.SIGTERM)
		term = nil
	case "fail":
		fmt.Println("cannot go on")
		return 3
	case "panic":
		panic("cannot go on")
	case "chatty":
		for i := 0; ; i++ {
			fmt.Println(strings.Repeat("x", 99))
			os.Stderr.WriteString(".")
		}
	case "noisy":
		w := bufio.NewWriter(os.Stdout)
		for range 20000 {
			w.WriteString(strings.Repeat("x", 99) + "\n")
		}
		w.WriteString(strings.Repeat("y", 10000))
		w.Flush()
		return 0
	}
	ping := make(chan os.Signal, 1)
	signal.Notify(ping, syscall.SIGUSR1)
	go func() {
		<-ping
		fmt.Println("awake")
	}()
	fmt.Println("up", os.Getpid())
	<-term
	fmt.Println("bye")
	return 0
}

type recorder struct {
	mu     sync.Mutex
	states []supervisor.State
}

func (r *recorder) add(e supervisor.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.states = append(r.states, e.State)
}

func (r *recorder) all() []supervisor.State {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]supervisor.State(nil), r.states...)
}

func start(t *testing.T, role string, change func(*supervisor.Config)) (*supervisor.Process, *recorder) {
	t.Helper()
	r := &recorder{}
	cfg := supervisor.Config{
		Name:        role,
		Path:        os.Args[0],
		Env:         []string{"BATON_TEST_CHILD=" + role},
		LogDir:      t.TempDir(),
		OnEvent:     r.add,
		StopTimeout: waitTimeout,
	}
	if change != nil {
		change(&cfg)
	}
	p, err := supervisor.New(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	require.NoError(t, p.Start())
	return p, r
}

func text(p *supervisor.Process) string {
	var b strings.Builder
	lines, _ := p.Logs(0)
	for _, l := range lines {
		b.WriteString(l.Text + "\n")
	}
	return b.String()
}

func waitForOutput(t *testing.T, p *supervisor.Process, want string) {
	t.Helper()
	require.Eventually(t, func() bool {
		return strings.Contains(text(p), want)
	}, waitTimeout, 2*time.Millisecond, "log: %s", text(p))
}

// requireReaped fails if a process exists, even as a zombie.
func requireReaped(t *testing.T, pid int) {
	t.Helper()
	require.ErrorIs(t, syscall.Kill(pid, 0), syscall.ESRCH)
}

// waitForStop waits until the kernel reports that a child has stopped.
func waitForStop(t *testing.T, pid int) {
	t.Helper()
	require.Eventually(t, func() bool {
		var status unix.WaitStatus
		changed, _ := unix.Wait4(pid, &status, unix.WUNTRACED|unix.WNOHANG, nil)
		return changed == pid
	}, waitTimeout, time.Millisecond)
}

func TestProcessLifecycle(t *testing.T) {
	t.Run("process starts, stops and restarts", func(t *testing.T) {
		p, r := start(t, "polite", nil)
		waitForOutput(t, p, "up")
		p.MarkReady(p.Status().Generation)
		require.ErrorIs(t, p.Start(), supervisor.ErrRunning)
		require.NoError(t, p.Stop())
		s := p.Status()
		require.Equal(t, supervisor.StateExited, s.State)
		require.Equal(t, supervisor.Exit{Code: 0, At: s.Exit.At, Requested: true}, *s.Exit)
		require.Zero(t, s.PID)
		waitForOutput(t, p, "bye")
		require.ErrorIs(t, p.Stop(), supervisor.ErrNotRunning)
		require.NoError(t, p.Restart())
		require.Equal(t, 2, p.Status().Generation)
		require.Equal(t, []supervisor.State{"starting", "running", "exited", "starting"}, r.all())
	})
	t.Run("Kill terminates the process", func(t *testing.T) {
		p, _ := start(t, "polite", nil)
		pid := p.Status().PID
		require.NoError(t, p.Kill())
		requireReaped(t, pid)
		require.Equal(t, syscall.SIGKILL, p.Status().Exit.Signal)
		require.Equal(t, -1, p.Status().Exit.Code)
		require.Equal(t, "signal killed", p.Status().Exit.String())
	})
	t.Run("process is paused and resumed", func(t *testing.T) {
		p, r := start(t, "polite", nil)
		waitForOutput(t, p, "up")
		require.ErrorIs(t, p.Resume(), supervisor.ErrNotPaused)
		require.NoError(t, p.Pause())
		pid := p.Status().PID
		waitForStop(t, pid)
		require.NoError(t, syscall.Kill(pid, syscall.SIGUSR1))
		require.NoError(t, p.Resume())
		waitForOutput(t, p, "awake")
		require.Equal(t, []supervisor.State{"starting", "paused", "running"}, r.all())
		require.NoError(t, p.Pause())
		require.NoError(t, p.Stop(), "a paused process is continued to stop")
		require.Equal(t, 0, p.Status().Exit.Code)
	})
	t.Run("Stop kills a process that ignores SIGTERM", func(t *testing.T) {
		p, _ := start(t, "stubborn", func(c *supervisor.Config) { c.StopTimeout = 50 * time.Millisecond })
		waitForOutput(t, p, "up")
		require.NoError(t, p.Stop())
		require.Equal(t, syscall.SIGKILL, p.Status().Exit.Signal)
	})
	t.Run("unexpected exit is reported", func(t *testing.T) {
		p, r := start(t, "fail", nil)
		require.Eventually(t, func() bool {
			return p.Status().State == supervisor.StateExited
		}, waitTimeout, time.Millisecond)
		require.Equal(t, 3, p.Status().Exit.Code)
		require.False(t, p.Status().Exit.Requested)
		waitForOutput(t, p, "cannot go on")
		require.Equal(t, []supervisor.State{"starting", "exited"}, r.all())
		p.MarkReady(p.Status().Generation)
		require.Equal(t, supervisor.StateExited, p.Status().State)
	})
	t.Run("Start fails for a missing executable", func(t *testing.T) {
		p, err := supervisor.New(supervisor.Config{Name: "x", Path: "/nowhere/at/all"})
		require.NoError(t, err)
		require.ErrorContains(t, p.Start(), "start x: ")
		require.Contains(t, p.Status().Exit.Err, "no such file")
		require.NoError(t, p.Close())
		require.NoError(t, p.Close())
		require.ErrorIs(t, p.Start(), supervisor.ErrClosed)
	})
	t.Run("Close stops a paused process", func(t *testing.T) {
		p, _ := start(t, "stubborn", func(c *supervisor.Config) { c.StopTimeout = 20 * time.Millisecond })
		require.NoError(t, p.Pause())
		pid := p.Status().PID
		require.NoError(t, p.Close())
		requireReaped(t, pid)
	})
}

func TestLogsAreBounded(t *testing.T) {
	dir := t.TempDir()
	p, _ := start(t, "noisy", func(c *supervisor.Config) {
		c.LogDir = dir
		c.LogLines = 50
		c.LogRate = 10_000
		c.LogFileMax = 20_000
		c.LogLineMax = 200
	})
	require.Eventually(t, func() bool {
		return p.Status().State == supervisor.StateExited
	}, waitTimeout, time.Millisecond)
	lines, dropped := p.Logs(0)
	require.Len(t, lines, 50)
	require.Greater(t, dropped, uint64(10_000), "2 MB at once against a burst of 40 kB")
	for i := 1; i < len(lines); i++ {
		require.Equal(t, lines[i-1].Seq+1, lines[i].Seq)
	}
	newer, _ := p.Logs(lines[40].Seq)
	require.Len(t, newer, 9)
	for _, name := range []string{"/noisy.log", "/noisy.log.1"} {
		fi, err := os.Stat(dir + name)
		require.NoError(t, err)
		require.LessOrEqual(t, fi.Size(), int64(20_000))
	}
}

// A process blocks while its output is not read, and can still be killed.
func TestBlockOutputStallsProcess(t *testing.T) {
	p, _ := start(t, "chatty", func(c *supervisor.Config) { c.LogRate = 1 << 30 })
	written := func() uint64 {
		lines, _ := p.Logs(0)
		if len(lines) == 0 {
			return 0
		}
		return lines[len(lines)-1].Seq
	}
	var last uint64
	grows := func() bool {
		before := last
		last = written()
		return last > before
	}
	require.Eventually(t, grows, waitTimeout, time.Millisecond)
	require.NoError(t, p.BlockOutput())
	require.Eventually(t, func() bool { return !grows() }, waitTimeout, 50*time.Millisecond)
	p.UnblockOutput()
	require.Eventually(t, grows, waitTimeout, time.Millisecond)
	require.NoError(t, p.BlockOutput())
	require.NoError(t, p.Kill())
	require.Equal(t, supervisor.StateExited, p.Status().State)
	require.ErrorIs(t, p.BlockOutput(), supervisor.ErrNotRunning)
}

func TestLongLineIsTruncated(t *testing.T) {
	p, _ := start(t, "noisy", func(c *supervisor.Config) { c.LogRate, c.LogLineMax = 100<<20, 200 })
	waitForOutput(t, p, strings.Repeat("y", 200)+" [truncated]\n")
}

// The child holds a connection to the test, which ends when the child exits.
func TestChildDiesWithParent(t *testing.T) {
	observer, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer observer.Close()
	require.NoError(t, observer.SetDeadline(time.Now().Add(waitTimeout)))
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), "BATON_TEST_CHILD=parent", "TEST_OBSERVER="+observer.Addr().String())
	require.NoError(t, cmd.Start())
	conn, err := observer.Accept()
	require.NoError(t, err)
	defer conn.Close()

	require.NoError(t, cmd.Process.Kill())
	_ = cmd.Wait()
	require.NoError(t, conn.SetDeadline(time.Now().Add(waitTimeout)))
	_, err = conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}

func TestWatchParent(t *testing.T) {
	t.Run("closing the pipe signals the parent's exit", func(t *testing.T) {
		// Start the child without the supervisor, so that no parent-death signal is set.
		r, w, err := os.Pipe()
		require.NoError(t, err)
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), "BATON_TEST_CHILD=watch")
		cmd.ExtraFiles = []*os.File{r}
		require.NoError(t, cmd.Start())
		require.NoError(t, r.Close())
		require.NoError(t, w.Close())
		var ee *exec.ExitError
		require.ErrorAs(t, cmd.Wait(), &ee)
		require.Equal(t, 7, ee.ExitCode())
	})
	t.Run("invalid descriptor is rejected", func(t *testing.T) {
		_, err := supervisor.WatchParent(987)
		require.ErrorContains(t, err, "descriptor 987")
	})
}

func TestConfigValidation(t *testing.T) {
	for _, c := range []supervisor.Config{{}, {Name: "a/b", Path: "x"}} {
		_, err := supervisor.New(c)
		require.Error(t, err)
	}
}

func TestExitHasTheErrorOfTheProcess(t *testing.T) {
	for role, want := range map[string]string{"fail": "cannot go on", "panic": "panic: cannot go on"} {
		env := []string{"BATON_TEST_CHILD=" + role}
		p, err := supervisor.New(supervisor.Config{Name: role, Path: os.Args[0], Env: env})
		require.NoError(t, err)
		defer p.Close()
		require.NoError(t, p.Start())
		require.Eventually(t, func() bool { return p.Status().Exit != nil }, waitTimeout, time.Millisecond)
		require.Equal(t, want, p.Status().Exit.Message)
	}
}
