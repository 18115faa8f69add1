package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"

	"baton/demo/cluster"
	"baton/node/client"
	"baton/node/protocol/stomp"
)

const (
	customers        = 100 // values of the header "customer"
	messagesPerQueue = 20  // in the runs with many queues, which also have as many scheduled messages
	consoleOpenTime  = 5 * time.Second
	stepTimeMax      = 10 * patience
)

// BenchmarkCommands times the queue, schedule and topic commands and the console's queue screens on a cluster of one node.
// It needs -benchtime 1x. Select whole sizes, because most steps work on the result of the previous ones.
//
//	s             elapsed time; for the console, from its start until it shows the screen
//	leader-CPU-s  CPU time of the leader, until it is idle again
//	peak-MiB      peak resident memory of the command, sampled every 5 ms
func BenchmarkCommands(b *testing.B) {
	for _, n := range []int{200_000, 2_000_000} {
		b.Run(fmt.Sprintf("messages=%d", n), func(b *testing.B) {
			r := newCommandRun(b)
			r.timeMessages(n)
			r.timeDeadLetters(n)
			r.timeSchedules(n)
		})
	}
	for _, n := range []int{1000, 10_000} {
		b.Run(fmt.Sprintf("queues=%d", n), func(b *testing.B) { newCommandRun(b).timeQueues(n) })
	}
}

func (r *commandRun) timeMessages(n int) {
	orders := func(int) string { return "/queue/orders" }
	r.step("send", func(b *testing.B) { r.send(b, n, orders, nil) })
	r.step("consume", func(b *testing.B) { r.consume(b, n, "/queue/orders") })
	r.send(r.b, n, orders, nil)
	r.command("list", "queue list", 1, ` %d `, n)
	r.command("info", "queue info orders -o json", 1, `"depth": %d,`, n)
	r.command("pause", "queue pause orders", 1, " paused")
	r.command("resume", "queue resume orders", 1, " resumed")
	r.command("browse", "queue browse orders", 100, "ID:")
	r.command("browse-all", "queue browse orders --count 0 -o json", n, `"ref":`)
	r.command("browse-selector", "queue browse orders --count 0 --selector customer='7'", n/customers, "ID:")
	r.command("export", "queue export orders", n, `"body":`)
	r.console("console-messages", 0, ":orders\r", "ready +xxx")
	r.command("move", "queue move orders --to held --yes", 1, "%d moved", n)
	r.command("forward", fmt.Sprintf("queue forward held --to %s --count %d", uri(r.other), n), 1, "%d forwarded", n)
	r.command("migrate", "queue migrate held --idle 1s --from tcp://"+r.other.OpenWireAddresses()[0]+
		" --to tcp://"+r.c.OpenWireAddresses()[0], 2, " %d", n)
	r.command("purge-text", "queue purge held --text absent --yes", 1, "0 purged")
	r.command("purge-selector", "queue purge held --selector customer='7' --yes", 1, "%d purged", n/customers)
	r.command("purge", "queue purge held --yes", 1, "%d purged", n-n/customers)
}

func (r *commandRun) timeDeadLetters(n int) {
	r.send(r.b, n, func(int) string { return "/queue/late" }, func(int) (string, int64) { return "expires", time.Now().UnixMilli() + 1000 })
	require.Eventually(r.b, func() bool {
		queues, _ := r.c.Queues(r.b.Context())
		return len(queues) > 0 && queues[0].Name == "DLQ" && queues[0].Depth == uint64(n)
	}, stepTimeMax, 100*time.Millisecond, "the messages expire")
	group := strings.Fields(r.command("dead-letters", "queue dead-letters DLQ", 1, " %d  late", n))[0]
	count := strings.Join(strings.Split(strconv.Itoa(n), ""), `\D?`) // the console groups the digits
	r.console("console-groups", 0, ":DLQ\r", "late +expired", "o", " "+count+" +late")
	r.command("retry-group", "queue retry DLQ --yes --group "+group, 1, "%d moved", n)
	r.run(r.b, "queue move late --to DLQ --yes", 1, fmt.Sprintf("%d moved", n))
	r.command("retry", "queue retry DLQ --yes", 1, "%d moved", n)
	r.command("delete", "queue delete late --yes", 1, `%d purged, queue "late" deleted`, n)
}

// delayHeader schedules a message for the next day. The order of delivery differs from the order of sending.
func delayHeader(i int) (string, int64) {
	return "AMQ_SCHEDULED_DELAY", 86_400_000 + int64(i)*7919%3_600_000
}

func (r *commandRun) timeSchedules(n int) {
	r.step("send-scheduled", func(b *testing.B) { r.send(b, n, func(int) string { return "/queue/orders" }, delayHeader) })
	r.command("info-scheduled", "queue info orders -o json", 1, `"scheduled": %d,`, n)
	id := strings.Fields(r.command("schedule-list", "schedule list", 100, "ID:"))[0]
	r.command("schedule-list-all", "schedule list --count 0", n, "ID:")
	r.command("schedule-list-queue", "schedule list --count 0 --queue orders", n, "ID:")
	r.console("console-schedules", 0, "T", "/queue/orders +xxx")
	r.console("console-open", consoleOpenTime, ":orders\r", fmt.Sprintf("scheduled %d,", n))
	r.command("schedule-delete-one", "schedule delete --yes "+id, 1, "1 scheduled message deleted")
	r.command("schedule-delete", "schedule delete --queue orders --yes", 1, "%d scheduled messages deleted", n-1)
}

func (r *commandRun) timeQueues(n int) {
	messages := n * messagesPerQueue
	queue := func(i int) string { return fmt.Sprintf("/queue/tmp.%d", i%n) }
	r.step("send", func(b *testing.B) { r.send(b, messages, queue, nil) })
	r.step("consume", func(b *testing.B) { r.consume(b, messages, "/queue/tmp.>") })
	r.send(r.b, messages, queue, nil)
	r.command("migrate", "queue migrate tmp.> --idle 1s --from tcp://"+r.c.OpenWireAddresses()[0]+
		" --to tcp://"+r.other.OpenWireAddresses()[0], n, "tmp.")
	r.send(r.b, messages, queue, nil)
	r.send(r.b, messages, queue, delayHeader)
	r.command("list", "queue list", n, "tmp.")
	r.command("info", "queue info tmp.7 -o json", 1, `"scheduled": %d,`, messagesPerQueue)
	r.command("schedule-list-queue", "schedule list --queue tmp.7", messagesPerQueue, "ID:")
	r.console("console-open", consoleOpenTime, "6", `tmp\.\d+ +20 `)
	r.command("purge", "queue purge --pattern tmp.> --yes", n, ": %d purged", messagesPerQueue)
	r.send(r.b, messages, queue, nil)
	r.command("delete", "queue delete --pattern tmp.> --yes", n, "deleted with %d messages and %[1]d scheduled", messagesPerQueue)

	const perConnection = 1000 // the default of --max-subscriptions
	for first := 0; first < n; first += perConnection {
		conn := r.connect(r.b, func(*stomp.Frame) {})
		for i := first; i < first+perConnection; i++ {
			id := strconv.Itoa(i)
			require.NoError(r.b, conn.Request(r.b.Context(), frameOf(stomp.CmdSubscribe, nil, "id", id, "destination", "/topic/news."+id)))
		}
	}
	r.command("topic-list", "topic list", n, "news.")
}

// A commandRun holds the clusters for one size of BenchmarkCommands.
type commandRun struct {
	b      *testing.B
	c      *cluster.Cluster
	other  *cluster.Cluster // the second broker of forward and migrate
	leader procfs.Proc      // of c
	token  string           // path of the admin token
}

func newCommandRun(b *testing.B) *commandRun {
	r := &commandRun{b: b, token: filepath.Join(b.TempDir(), "token")}
	require.NoError(b, os.WriteFile(r.token, []byte("s3cret"), 0o600))
	oneNode := func(cfg *cluster.Config) {
		cfg.Nodes, cfg.Direct, cfg.FullSync, cfg.NodeArgs = 1, true, true, []string{"--admin-token-file", r.token}
	}
	r.c, r.other = launch(b, oneNode), launch(b, oneNode)
	var err error
	r.leader, err = procfs.NewProc(pidOf(b, r.c, leaderOf(b, r.c)))
	require.NoError(b, err)
	return r
}

// step runs f once as a sub-benchmark, and reports its elapsed time and the leader's CPU time.
func (r *commandRun) step(name string, f func(*testing.B)) {
	before := r.idleCPUTime(r.b)
	ok := r.b.Run(name, func(b *testing.B) {
		require.Equal(b, 1, b.N, "use -benchtime 1x")
		f(b)
		b.StopTimer()
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(b.Elapsed().Seconds(), "s")
		b.ReportMetric(r.idleCPUTime(b)-before, "leader-CPU-s")
	})
	if !ok {
		r.b.FailNow()
	}
}

// idleCPUTime waits until the leader uses less than a quarter of a core, and returns its CPU time in seconds.
func (r *commandRun) idleCPUTime(b *testing.B) (seconds float64) {
	const interval = 100 * time.Millisecond
	seconds = -1
	require.Eventually(b, func() bool {
		stat, err := r.leader.Stat()
		used := stat.CPUTime() - seconds
		seconds = stat.CPUTime()
		return err == nil && used < interval.Seconds()/4
	}, patience, interval, "the leader becomes idle")
	return seconds
}

// command is a step that calls run with a formatted text, and returns its result.
func (r *commandRun) command(name, line string, count int, format string, args ...any) (first string) {
	r.step(name, func(b *testing.B) { first = r.run(b, line, count, fmt.Sprintf(format, args...)) })
	return first
}

// run runs a command, checks that count lines of its output contain a text, and returns the first of them.
func (r *commandRun) run(b *testing.B, line string, count int, text string) (first string) {
	cmd := r.prepare(b, line)
	output, err := cmd.StdoutPipe()
	require.NoError(b, err)
	cmd.Stderr = cmd.Stdout
	require.NoError(b, cmd.Start())
	defer reportPeakMemory(b, cmd.Process.Pid)()
	found, last, lines := 0, "", bufio.NewScanner(output)
	for lines.Scan() {
		last = lines.Text()
		if strings.Contains(last, text) {
			found, first = found+1, cmp.Or(first, last)
		}
	}
	require.NoError(b, lines.Err())
	require.NoError(b, cmd.Wait(), "baton %s: %s", line, last)
	require.Equal(b, count, found, "lines with %q in the output of baton %s, which ends with %q", text, line, last)
	return first
}

// prepare returns an unstarted command that addresses the cluster, and ends with the benchmark.
func (r *commandRun) prepare(b *testing.B, line string) *exec.Cmd {
	cmd := exec.CommandContext(b.Context(), os.Getenv(builtAs), strings.Fields(line)...)
	cmd.Env = append(cleanEnv(), "BATON_ZK="+r.c.ZooKeeper()[0], "BATON_ZK_PATH="+r.c.ZKPath(), "BATON_TOKEN_FILE="+r.token)
	return cmd
}

// console is a step that opens the console. script alternates between keys and the pattern of the screen that they
// lead to. The console then stays open for a time, which counts only for the CPU time and the memory.
func (r *commandRun) console(name string, open time.Duration, script ...string) {
	r.step(name, func(b *testing.B) {
		cmd := r.prepare(b, "attach")
		cmd.Env = append(cmd.Env, "TERM=tmux-256color", "XDG_STATE_HOME="+b.TempDir())
		tty, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: terminalRows, Cols: terminalColumns})
		require.NoError(b, err)
		defer tty.Close()
		defer reportPeakMemory(b, cmd.Process.Pid)()
		term, screen := newTerminal(tty, tty), `attached(?s:.*)LEADER`
		for ; len(script) > 0; screen, script = script[1], script[2:] {
			require.NoError(b, term.respond(screen, script[0]))
		}
		_, err = term.find(screen)
		require.NoError(b, err)
		b.StopTimer()
		require.Never(b, func() bool { return !strings.Contains(term.screen(), "attached") }, open, time.Second, "the console stays open")
		_, err = io.WriteString(tty, "\x03")
		require.NoError(b, err)
		_ = cmd.Wait() // ctrl+c has its own exit code
	})
}

// reportPeakMemory samples the peak memory of a process until the caller calls report. The resource usage of a child is
// no alternative, because it includes the peak of its parent.
func reportPeakMemory(b *testing.B, pid int) (report func()) {
	var peak uint64
	stop := make(chan struct{})
	go func() {
		for tick := time.Tick(5 * time.Millisecond); ; {
			if p, err := procfs.NewProc(pid); err == nil {
				status, _ := p.NewStatus() // zero after the exit
				peak = max(peak, status.VmHWM)
			}
			select {
			case <-tick:
			case stop <- struct{}{}:
				return
			}
		}
	}()
	return func() {
		<-stop
		b.ReportMetric(float64(peak>>20), "peak-MiB")
	}
}

func (r *commandRun) connect(b *testing.B, deliver func(*stomp.Frame)) *client.Conn {
	conn, err := client.Connect(within(b), client.Config{Addresses: r.c.StompAddresses(), HeartBeat: -1, ReceiptTimeout: patience})
	require.NoError(b, err)
	b.Cleanup(conn.Close)
	conn.Start(deliver)
	return conn
}

// send stores n persistent messages of 200 bytes, and requests one receipt at the end. header may be nil.
func (r *commandRun) send(b *testing.B, n int, destination func(i int) string, header func(i int) (string, int64)) {
	conn, body := r.connect(b, func(*stomp.Frame) {}), bytes.Repeat([]byte("x"), 200)
	for i := range n {
		f := frameOf(stomp.CmdSend, body, "destination", destination(i), "persistent", "true", "customer", strconv.Itoa(i%customers))
		if header != nil {
			name, value := header(i)
			f.Set(name, strconv.FormatInt(value, 10))
		}
		require.NoError(b, conn.SendAsync(b.Context(), f))
	}
	require.NoError(b, conn.Request(b.Context(), frameOf(stomp.CmdDisconnect, nil)))
}

// consume receives n messages with automatic acknowledgement.
func (r *commandRun) consume(b *testing.B, n int, destination string) {
	var received atomic.Int64
	conn := r.connect(b, func(*stomp.Frame) { received.Add(1) })
	require.NoError(b, conn.Request(b.Context(), frameOf(stomp.CmdSubscribe, nil, "id", "1", "destination", destination, "ack", "auto")))
	require.Eventually(b, func() bool { return received.Load() == int64(n) }, stepTimeMax, 5*time.Millisecond, "all messages arrive")
	require.NoError(b, conn.Request(b.Context(), frameOf(stomp.CmdDisconnect, nil)))
}
