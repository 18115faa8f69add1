package e2e

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/node/client"
)

// Environment variables that locate the client libraries. ".ci/setup --env" prints the paths.
const (
	requireClients = "BATON_REQUIRE_CLIENTS" // 1 fails a test whose library is missing, instead of skipping it
	stompitAt      = "BATON_STOMPIT"         // node_modules directory that contains stompit
	stompPyAt      = "BATON_STOMP_PY"        // directory that contains the PyPI release of stomp.py
)

const debianPython = "/usr/bin/python3"

// missing skips or fails a test that lacks a client library.
func missing(t *testing.T, format string, args ...any) {
	t.Helper()
	if os.Getenv(requireClients) == "1" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}

func requireStompPy(t *testing.T) {
	if out, err := exec.Command(debianPython, "-c", "import stomp").CombinedOutput(); err != nil {
		missing(t, "%s has no module stomp (Debian: python3-stomp): %v %s", debianPython, err, out)
	}
}

func requireStompit(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		missing(t, "node is not installed: %v", err)
	}
	requireLibrary(t, stompitAt, "stompit")
}

// requireLibrary returns the directory that an environment variable names. It must contain library.
func requireLibrary(t *testing.T, variable, library string) string {
	dir := os.Getenv(variable)
	if _, err := os.Stat(filepath.Join(dir, library)); dir == "" || err != nil {
		missing(t, "%s=%q does not contain %s (see .ci/setup)", variable, dir, library)
	}
	return dir
}

func eachLine(r io.Reader, lines chan<- string) {
	defer close(lines)
	sc := bufio.NewScanner(r)
	sc.Buffer(make([]byte, 0, 4096), 1<<20)
	for sc.Scan() {
		lines <- sc.Text()
	}
}

// example is a client example from docs/examples, ready to run.
type example struct {
	command  func(role string) *exec.Cmd // role is "produce" or "consume"
	env      []string
	openWire bool
}

func examplePath(t *testing.T, name string) string {
	path, err := filepath.Abs(filepath.Join(docsDir, "examples", filepath.FromSlash(name)))
	require.NoError(t, err)
	return path
}

func pythonExampleWith(t *testing.T, python string) example {
	dir := examplePath(t, "python")
	return example{command: func(role string) *exec.Cmd {
		return exec.Command(python, "-B", filepath.Join(dir, role+"r.py"))
	}}
}

// pythonExample uses Debian's Python and Debian's stomp.py.
func pythonExample(t *testing.T) example {
	requireStompPy(t)
	return pythonExampleWith(t, debianPython)
}

// pyPIExample uses the Python of the PATH, for which .ci/setup installs the PyPI release of stomp.py.
func pyPIExample(t *testing.T) example {
	if _, err := exec.LookPath("python3"); err != nil {
		missing(t, "python3 is not installed: %v", err)
	}
	e := pythonExampleWith(t, "python3")
	e.env = []string{"PYTHONPATH=" + requireLibrary(t, stompPyAt, "stomp")}
	return e
}

func nodeExample(t *testing.T) example {
	requireStompit(t)
	return example{
		env: []string{"NODE_PATH=" + os.Getenv(stompitAt)},
		command: func(role string) *exec.Cmd {
			return exec.Command("node", examplePath(t, "nodejs/"+role+"r.js"))
		},
	}
}

func goExample(t *testing.T) example {
	bin := filepath.Join(t.TempDir(), "tasks")
	out, err := exec.Command("go", "build", "-buildvcs=false", "-o", bin, examplePath(t, "go")).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return example{command: func(role string) *exec.Cmd { return exec.Command(bin, role) }}
}

func jmsExample(t *testing.T) example {
	java := javac(t, examplePath(t, "jms/src/main/java"), "jms")
	return example{openWire: true, command: func(role string) *exec.Cmd { return java("Tasks", role) }}
}

func springBootExample(t *testing.T) example {
	java := javac(t, examplePath(t, "spring-boot/src/main/java/example"), "spring-boot")
	properties := examplePath(t, "spring-boot/src/main/resources/application.properties")
	return example{
		openWire: true,
		command: func(role string) *exec.Cmd {
			return java("example.Application", "--spring.config.location="+properties, "--spring.profiles.active="+role)
		},
	}
}

// exampleOutput collects the output of an example.
type exampleOutput struct {
	mu        sync.Mutex
	bodies    map[string]int // number of "confirmed BODY" or "received BODY" lines, by body
	repeated  int            // lines that repeat a body
	unflagged int            // repeated lines without "(redelivered)"
	other     []string
	ended     chan struct{} // closed at the end of the output
}

var exampleLine = regexp.MustCompile(`^(?:confirmed|received) (.*?)( \(redelivered\))?$`)

func (o *exampleOutput) add(line string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	m := exampleLine.FindStringSubmatch(line)
	if m == nil {
		o.other = append(o.other, line)
		return
	}
	o.bodies[m[1]]++
	if o.bodies[m[1]] > 1 {
		o.repeated++
		if m[2] == "" {
			o.unflagged++
		}
	}
}

// count returns the number of distinct bodies.
func (o *exampleOutput) count() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.bodies)
}

// awaitCount waits for n distinct bodies, and fails at once if the program exits without them. The time limit applies
// to each further body, because the total time depends on the load of the machine.
func (o *exampleOutput) awaitCount(t *testing.T, what string, n int) {
	t.Helper()
	for count := o.count(); count < n; count = o.count() {
		limit := patience
		if count == 0 {
			limit *= 3 // the program must start; a JVM gets the same time as in activeMQ
		}
		require.Eventually(t, func() bool { return o.hasEnded() || o.count() > count }, limit, 2*time.Millisecond, what)
		require.Greater(t, o.count(), count, "%s: the program has exited", what)
	}
}

func (o *exampleOutput) hasEnded() bool {
	select {
	case <-o.ended:
		return true
	default:
		return false
	}
}

// brokers returns the value of BROKERS for c.
func (e example) brokers(c *cluster.Cluster, useTLS bool) string {
	if !e.openWire {
		return uri(c)
	}
	failover := client.JMSURI(c.OpenWireAddresses(), useTLS)
	return failover[strings.Index(failover, "(")+1 : strings.Index(failover, ")")]
}

// start starts cmd. wait returns when cmd has exited and its output is complete.
func (e example) start(t *testing.T, brokers string, cmd *exec.Cmd) (o *exampleOutput, wait func() error) {
	cmd.Env = append(append(os.Environ(), "BROKERS="+brokers), e.env...)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	log, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	require.NoError(t, err)
	defer log.Close()
	cmd.Stderr = log
	require.NoError(t, cmd.Start())

	o = &exampleOutput{bodies: map[string]int{}, ended: make(chan struct{})}
	lines := make(chan string)
	go eachLine(out, lines)
	go func() {
		defer close(o.ended)
		for line := range lines {
			o.add(line)
		}
	}()
	wait = sync.OnceValue(func() error {
		defer time.AfterFunc(patience, func() { _ = cmd.Process.Kill() }).Stop()
		<-o.ended
		return cmd.Wait()
	})
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = wait()
		if t.Failed() {
			stderr, _ := os.ReadFile(log.Name())
			t.Logf("output of %s:\n%s\n%s", cmd, strings.Join(o.other, "\n"), stderr)
		}
	})
	return o, wait
}

// failOverInDoubt kills the leader after it has sent a message to the followers, but before it can
// confirm the message. confirmed returns the producer's number of confirmations.
func failOverInDoubt(t *testing.T, c *cluster.Cluster, confirmed func() int) {
	require.NoError(t, c.WaitHealthy(within(t)))
	leader := leaderOf(t, c)
	eachFollower := func(action string) {
		for _, node := range c.NodeNames() {
			if node != leader {
				require.NoError(t, c.Do(t.Context(), action, node))
			}
		}
	}
	eachFollower("pause")
	last := -1
	require.Eventually(t, func() bool {
		previous := last
		last = confirmed()
		return last == previous
	}, patience, 100*time.Millisecond, "the producer waits for a confirmation")
	require.NoError(t, c.Do(t.Context(), "kill", leader))
	eachFollower("resume")
	require.NoError(t, c.Start(leader))
}

// consume sends a backlog, and kills leaders while the consumer receives it.
// It checks that the consumer receives and acknowledges every message.
func (e example) consume(t *testing.T, c *cluster.Cluster, kills int) *exampleOutput {
	var bodies []string
	send := func(n int) {
		first := len(bodies)
		for i := range n {
			bodies = append(bodies, fmt.Sprint("task ", first+i))
		}
		sent := baton(t, strings.Join(bodies[first:], "\n")+"\n", "send", "tasks", "--window", "256", "--uri", uri(c))
		require.Zero(t, sent.code, sent.stderr)
	}
	send(1000 * kills)
	cmd := e.command("consume")
	o, wait := e.start(t, e.brokers(c, false), cmd)
	for i := range kills {
		killAfter := (3*i + 1) * len(bodies) / (3 * kills)
		o.awaitCount(t, "the consumer receives", killAfter+1)
		failOver(t, c)
	}
	send(1) // only a consumer that has reconnected can receive this message
	o.awaitCount(t, "the consumer receives every message", len(bodies))
	await(t, "the consumer acknowledges every message", func() bool { return depthNow(c, "tasks") == 0 })
	require.NoError(t, cmd.Process.Kill())
	_ = wait()
	for _, body := range bodies {
		require.NotZero(t, o.bodies[body], "%q was confirmed but not received", body)
	}
	return o
}

// TestSpringBoot runs the Spring Boot consumer through three leader kills, in the two listener
// modes that the example does not use.
func TestSpringBoot(t *testing.T) {
	batontest.Exhaustive(t, "kills leaders of an application")
	t.Parallel()
	const kills = 3
	e := springBootExample(t)
	// The checks count failovers, so a stalled disk must not cause a further one.
	c := launch(t, func(cfg *cluster.Config) { cfg.DataDir = memoryDir(t) })
	mode := func(transacted string) []string {
		return []string{"SPRING_JMS_LISTENER_SESSION_ACKNOWLEDGEMODE=auto", "SPRING_JMS_LISTENER_SESSION_TRANSACTED=" + transacted}
	}
	// JMSRedelivered is certain only for one failover. After a second one, a message that the client
	// received under an alias can arrive again under its original ID.
	t.Run("auto", func(t *testing.T) {
		e.env = mode("false")
		require.Zero(t, e.consume(t, c, 1).unflagged, "duplicates without JMSRedelivered")
		e.consume(t, c, kills) // no confirmed message is lost in repeated failovers
	})
	// Each message has its own transaction, so a kill interrupts at most one commit.
	t.Run("transacted", func(t *testing.T) {
		e.env = mode("true")
		require.LessOrEqual(t, e.consume(t, c, kills).repeated, kills)
	})
}

// pythonBlocks returns the Python code blocks of a page of the manual, without list indentation.
func pythonBlocks(t *testing.T, page string) (blocks []string) {
	text, err := os.ReadFile(filepath.Join(docsDir, filepath.FromSlash(page)))
	require.NoError(t, err)
	for _, m := range regexp.MustCompile("(?s)( *)```python(\n.*?)```").FindAllStringSubmatch(string(text), -1) {
		blocks = append(blocks, strings.ReplaceAll(m[2], "\n"+m[1], "\n")[1:])
	}
	return blocks
}

func TestClientGuideQuotesThePythonExample(t *testing.T) {
	for _, name := range []string{"connection.py", "producer.py"} {
		source, err := os.ReadFile(examplePath(t, "python/"+name))
		require.NoError(t, err)
		require.Contains(t, pythonBlocks(t, "clients.md"), string(source), "copy %s into docs/clients.md", name)
	}
}
