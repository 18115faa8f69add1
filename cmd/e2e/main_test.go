package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	_ "baton/cmd/internal/rootcmd" // so that a change of the executable invalidates cached test results
	"baton/demo/cluster"
	"baton/demo/cluster/clustertest"
	"baton/store/sysdep"
	"baton/zkclient/zktest"
)

// patience limits every wait. It is long because the machine may be busy.
const patience = 90 * time.Second

// docsDir is the directory of the manual.
const docsDir = "../baton/docs"

// exitUsage is the documented exit code of a usage error.
const exitUsage = 64

// builtAs names the environment variable in which TestMain stores the path of the binary.
const builtAs = "BATON_BINARY_UNDER_TEST"

// childTest names the environment variable that is set if a test has started this process to run one of
// its subtests. The process uses the binary of its parent.
const childTest = "BATON_CHILD_TEST"

// TestMain builds the binary once for all tests.
func TestMain(m *testing.M) {
	if os.Getenv(childTest) != "" {
		os.Exit(m.Run())
	}
	if os.Getenv(builtAs) != "" {
		fmt.Fprintln(os.Stderr, "the tests were started in place of the command")
		os.Exit(1)
	}
	os.Exit(batontest.RunInTempHome(suite{m}))
}

// suite holds the tests of this package.
type suite struct{ m *testing.M }

// Run builds the binary, runs the tests, and returns their exit code.
func (s suite) Run() int {
	dir, err := os.MkdirTemp(os.Getenv("GOTMPDIR"), "baton-command-") // TMPDIR can be mounted with noexec
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	bin := filepath.Join(dir, "baton")
	out, err := exec.Command("go", "build", "-buildvcs=false", "-o", bin, "../baton").CombinedOutput()
	if err != nil {
		fmt.Fprintf(os.Stderr, "build the command: %v\n%s", err, out)
		return 1
	}
	if err := os.Setenv(builtAs, bin); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return s.m.Run()
}

// outcome holds the exit code and the output of a command.
type outcome struct {
	code           int
	stdout, stderr string
}

// baton runs the binary and waits for it to exit.
func baton(t *testing.T, in string, args ...string) outcome {
	t.Helper()
	return batonWith(t, nil, in, args...)
}

func batonWith(t *testing.T, env []string, in string, args ...string) outcome {
	t.Helper()
	return batonWithin(t, patience, env, in, args...)
}

// batonWithin is like baton with a custom time limit and environment.
func batonWithin(t *testing.T, limit time.Duration, env []string, in string, args ...string) outcome {
	t.Helper()
	return batonReading(t, limit, env, strings.NewReader(in), args...)
}

// batonOnTerminal is like baton, but standard input is a terminal on which the user has typed a line.
func batonOnTerminal(t *testing.T, line string, args ...string) outcome {
	t.Helper()
	keyboard, tty, err := pty.Open()
	require.NoError(t, err)
	defer keyboard.Close()
	defer tty.Close()
	_, err = keyboard.WriteString(line + "\n")
	require.NoError(t, err)
	return batonReading(t, patience, nil, tty, args...)
}

// batonReading is like batonWithin, but takes standard input from a reader.
func batonReading(t *testing.T, limit time.Duration, env []string, in io.Reader, args ...string) outcome {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Getenv(builtAs), args...)
	cmd.Env = append(cleanEnv(), env...)
	cmd.Stdin = in
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatalf("run baton %v: %v", args, err)
	}
	require.NoError(t, ctx.Err(), "baton %v timed out; stderr:\n%s", args, &stderr)
	return outcome{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

// cleanEnv returns the environment without BATON_ settings and without a locale, and disables recordings.
// The locale selects the symbols of the console, and bash prints a warning if it is not installed.
func cleanEnv() []string {
	out := []string{"BATON_RECORD=off"}
	for _, e := range os.Environ() {
		isLocale := strings.HasPrefix(e, "LANG=") || strings.HasPrefix(e, "LC_")
		if !isLocale && !strings.HasPrefix(e, "BATON_") {
			out = append(out, e)
		}
	}
	return out
}

// refused checks that a command failed with the given exit code and a one-line error.
func (o outcome) refused(t *testing.T, code int, says ...string) {
	t.Helper()
	require.Equal(t, code, o.code, "exit code; stderr: %s", o.stderr)
	require.Equal(t, 1, strings.Count(o.stderr, "\n"), "one sentence: %s", o.stderr)
	require.True(t, strings.HasPrefix(o.stderr, "baton: "), o.stderr)
	require.Empty(t, o.stdout)
	for _, s := range says {
		require.Contains(t, o.stderr, s)
	}
}

// silence is the election timeout for tests that do not test failure detection. It exceeds the
// stalls of a busy machine.
const silence = 5 * time.Second

// memoryDir is like t.TempDir, but uses a file system in memory if one has 2 GiB of free space. It is
// for tests that depend on the message rate or on the absence of elections. While other tests write
// to the disk, a sync can take longer than the default election timeout.
func memoryDir(t testing.TB) string {
	t.Helper()
	const shm = "/dev/shm"
	free, _, err := sysdep.DiskSpace(shm)
	if err != nil || free < 2<<30 {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(shm, "baton-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // the nodes of a killed demo may still be writing
	return dir
}

// launch starts a cluster of processes on unused ports.
func launch(t testing.TB, edit func(*cluster.Config)) *cluster.Cluster {
	t.Helper()
	cfg := cluster.Config{
		Binary:          os.Getenv(builtAs),
		BasePort:        clustertest.FreeBase(t),
		DataDir:         t.TempDir(),
		ElectionTimeout: silence,
		StartTimeout:    patience,
	}
	if edit != nil {
		edit(&cfg)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	c, err := cluster.Launch(ctx, cfg)
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			entries, _ := c.Events(0)
			for _, e := range entries {
				t.Logf("%s %s %s", e.At.Format("05.000"), e.Node, e.Text)
			}
		}
		require.NoError(t, c.Close())
	})
	return c
}

func within(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

func leaderOf(t testing.TB, c *cluster.Cluster) string {
	t.Helper()
	var leader string
	require.Eventually(t, func() bool {
		l, err := c.Leader(context.Background())
		leader = l
		return err == nil
	}, patience, 5*time.Millisecond, "no leader")
	return leader
}

func uri(c *cluster.Cluster) string { return strings.Join(c.StompAddresses(), ",") }

// stompOf returns the STOMP address of a node.
func stompOf(t *testing.T, c *cluster.Cluster, node string) string {
	t.Helper()
	for i, name := range c.NodeNames() {
		if name == node {
			return c.StompAddresses()[i]
		}
	}
	t.Fatalf("no node %s", node)
	return ""
}

// process is a command that runs until the test ends.
type process struct {
	cmd   *exec.Cmd
	lines chan string // lines of standard output
}

func start(t *testing.T, args ...string) *process {
	t.Helper()
	return startCommand(t, command(args...))
}

// command returns an unstarted command that runs the binary.
func command(args ...string) *exec.Cmd { return exec.Command(os.Getenv(builtAs), args...) }

// startCommand is like start for a prepared command.
func startCommand(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{cmd: cmd, lines: make(chan string, 1000)}
	p.cmd.Env = cleanEnv()
	out, err := p.cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, p.cmd.Start())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		eachLine(out, p.lines)
	}()
	t.Cleanup(func() {
		_ = p.cmd.Process.Signal(syscall.SIGTERM)
		kill := time.AfterFunc(patience, func() { _ = p.cmd.Process.Kill() })
		defer kill.Stop()
		<-ended
		_ = p.cmd.Wait()
	})
	return p
}

func (p *process) line(t *testing.T) string {
	t.Helper()
	select {
	case l, ok := <-p.lines:
		require.True(t, ok, "it ended")
		return l
	case <-time.After(patience):
		t.Fatal("it says nothing")
		return ""
	}
}

// takenPort returns an address that is already in use.
func takenPort(t *testing.T) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	return ln.Addr().String()
}

func zooKeeper(t *testing.T) string { return zktest.Dev(t) }

// singleNodeArgs returns the arguments and the addresses of a single-node cluster.
func singleNodeArgs(t *testing.T, zk string) (args []string, stomp, admin string) {
	base := clustertest.FreeBase(t)
	at := func(port int) string { return fmt.Sprintf("127.0.0.1:%d", base+port) }
	return []string{"node", "run", "--id", "n1", "--replicas", "1", "--data-dir", memoryDir(t), "--zk", zk,
		"--listen-stomp", at(3), "--listen-repl", at(9), "--listen-admin", at(1)}, at(3), at(1)
}
