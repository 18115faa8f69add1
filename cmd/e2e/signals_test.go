//go:build unix

package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"baton/cmd/batontest"
	"baton/demo/cluster/clustertest"
	"baton/zkclient"
	"baton/zkclient/devserver"
)

// A process that nohup starts with SIGHUP ignored survives the loss of its terminal.
func TestIgnoredSIGHUPStaysIgnored(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	nohup := func(args ...string) *process {
		return startCommand(t, exec.Command("/bin/sh",
			append([]string{"-c", `trap "" HUP; exec "$0" "$@"`, os.Getenv(builtAs)}, args...)...))
	}
	zk := nohup("dev", "zookeeper", "--listen", "127.0.0.1:0")
	args, stomp, _ := singleNodeArgs(t, strings.TrimPrefix(zk.line(t), "listening on "))
	node := nohup(args...)
	require.Zero(t, baton(t, "", "send", "q", "--uri", stomp, "--body", "before").code)

	for _, p := range []*process{zk, node} {
		require.NoError(t, p.cmd.Process.Signal(syscall.SIGHUP))
	}
	require.Zero(t, baton(t, "", "send", "q", "--uri", stomp, "--body", "after").code)
	require.Equal(t, "before\nafter\n", baton(t, "", "receive", "q", "--uri", stomp, "--count", "2").stdout)
	for _, p := range []*process{zk, node} {
		require.NoError(t, p.cmd.Process.Signal(syscall.Signal(0)), "the process is still running")
	}
}

// A node keeps running after the reader of its log exits.
func TestNodeSurvivesClosedLogPipe(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	args, stomp, admin := singleNodeArgs(t, zooKeeper(t))
	log, end, err := os.Pipe()
	require.NoError(t, err)
	cmd := command(args...)
	cmd.Stderr = end
	startCommand(t, cmd)
	end.Close()
	require.Zero(t, baton(t, "", "send", "q", "--uri", stomp, "--body", "before").code)
	log.Close()
	for range 3 { // each request writes a log line
		answer, err := http.Post("http://"+admin+"/v1/transfer", "", nil)
		require.NoError(t, err)
		text, err := io.ReadAll(answer.Body)
		require.NoError(t, err)
		require.NoError(t, answer.Body.Close())
		require.Contains(t, string(text), "no voting follower is connected")
	}
	require.Equal(t, "before\n", baton(t, "", "receive", "q", "--uri", stomp, "--count", "1").stdout)
}

// A command exits without an error message when the reader of its output exits.
func TestCommandExitsQuietlyOnClosedPipe(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	out, end, err := os.Pipe()
	require.NoError(t, err)
	out.Close()
	defer end.Close()
	var said strings.Builder
	cmd := command("node", "run", "--help")
	cmd.Stdout, cmd.Stderr = end, &said
	require.Error(t, cmd.Run())
	require.Equal(t, syscall.SIGPIPE, cmd.ProcessState.Sys().(syscall.WaitStatus).Signal())
	require.Empty(t, said.String())
}

// The console can be suspended and resumed repeatedly under a shell.
func TestConsoleResumesAfterStopSignal(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	zk, err := devserver.Start(devserver.Config{Listen: "127.0.0.1:0"})
	require.NoError(t, err)
	defer zk.Close()
	client, err := zkclient.Connect(zkclient.Config{Servers: []string{zk.Addr()}})
	require.NoError(t, err)
	defer client.Close()
	s, err := client.Session(within(t))
	require.NoError(t, err)
	_, err = s.Create(within(t), "/old", nil, 0)
	require.NoError(t, err)
	record := `{"id":"default","container":null,"address":"tcp://10.0.0.2:61619","position":-1,"weight":1,"elected":"0000000000"}`
	_, err = s.Create(within(t), "/old/0", []byte(record), zkclient.Ephemeral|zkclient.Sequential)
	require.NoError(t, err)

	const shell = `set -m
"$0" attach --zk "$1" --zk-path /old
for i in 1 2 3; do
  stty -a | grep -q -- -icanon || echo "back in the shell $i"
  read line
  fg
done
echo "the shell again"
read line
fg
echo "left with $?"`
	c := onTerminal(t, t.TempDir(), exec.Command("/bin/sh", "-c", shell, os.Getenv(builtAs), zk.Addr()))
	c.until("ActiveMQ cluster, read-only")
	stop := func(signal syscall.Signal) {
		group, err := unix.IoctlGetInt(int(c.tty.Fd()), unix.TIOCGPGRP)
		require.NoError(t, err)
		require.NotEqual(t, c.cmd.Process.Pid, group, "the console is in front")
		require.NoError(t, unix.Kill(group, signal))
	}
	for i, suspend := range []func(){
		func() { stop(unix.SIGTSTP) },
		func() { c.typed("\x1a") }, // ctrl+z
		func() { stop(unix.SIGTSTP) },
	} {
		c.awaitModes(true)
		suspend()
		c.until(fmt.Sprintf("back in the shell %d", i+1))
		c.awaitModes(false)
		c.typed("\n")
	}
	c.awaitModes(true)
	stop(unix.SIGSTOP) // SIGSTOP cannot be caught
	// SIGSTOP can interrupt a synchronized update. The screen then does not change until the console resumes.
	await(t, "the shell has the terminal", func() bool { return strings.Contains(c.output(), "the shell again") })
	c.typed("\n")
	c.typed("q") // a single key is enough
	require.Zero(t, c.waitExit())
	require.Contains(t, c.output(), "left with 0")
	require.NotContains(t, c.output(), "serves no clients", "an attached console has no links")
}

// The links of a demo run in the console's process, so they stop with the console.
func TestSuspendedDemoPrintsANotice(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	const shell = `set -m
"$0" demo --base-port "$1" --record off
echo "back in the shell"
read line
fg`
	base := fmt.Sprint(clustertest.FreeBase(t))
	c := onTerminal(t, t.TempDir(), exec.Command("/bin/sh", "-c", shell, os.Getenv(builtAs), base))
	c.until("HEALTHY")
	c.typed("\x1a") // ctrl+z
	c.until("back in the shell")
	suspended := c.output()

	c.typed("\n")
	c.awaitModes(true)
	c.typed("qy")
	require.Zero(t, c.waitExit())
	require.Contains(t, suspended, "The cluster serves no clients")
}

// awaitModes waits until the alternate screen and mouse reporting are both on or both off.
func (c *console) awaitModes(on bool) {
	c.t.Helper()
	await(c.t, fmt.Sprintf("the console has the terminal: %v", on), func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.isModeSet("1049") == on && c.isModeSet("1002") == on
	})
}

// Messages that are still queued when the benchmark is interrupted are not lost.
func TestInterruptedBenchCatchUpReportsNoLoss(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	cmd := command("bench", "catchup", "--bytes", "16MiB", "--for", "1s",
		"--data-dir", memoryDir(t), "--base-port", fmt.Sprint(clustertest.FreeBase(t)))
	stderr, err := cmd.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())

	var output strings.Builder
	lines := bufio.NewScanner(io.TeeReader(stderr, &output))
	for lines.Scan() {
		if strings.HasPrefix(lines.Text(), "consuming all messages") {
			require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
		}
	}
	require.Error(t, cmd.Wait())
	require.Contains(t, output.String(), "consuming all messages")
	require.NotContains(t, output.String(), "were lost")
}
