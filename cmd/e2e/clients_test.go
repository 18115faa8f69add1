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
	tlsDir   string // client certificates, if the cluster requires TLS
}

func examplePath(t *testing.T, name string) string {
	path, err := filepath.Abs(filepath.Join(docsDir, "examples", filepath.FromSlash(name)))
	require.NoError(t, err)
	return path
}

func pythonExample(t *testing.T) example {
	requireStompPy(t)
	dir := examplePath(t, "python")
	return example{command: func(role string) *exec.Cmd {
		return exec.Command(debianPython, "-B", filepath.Join(dir, role+"r.py"))
	}}
}

func pyPIExample(t *testing.T) example {
	e := pythonExample(t)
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

// awaitCount waits for n distinct bodies. The time limit applies to each further body, because the total
// time depends on the load of the machine.
func (o *exampleOutput) awaitCount(t *testing.T, what string, n int) {
	t.Helper()
	// The first body also waits for the start of the program. A JVM gets the same time as in activeMQ.
	require.Eventually(t, func() bool { return o.count() > 0 }, 3*patience, 10*time.Millisecond, "the program starts")
	for count := o.count(); count < n; count = o.count() {
		await(t, what, func() bool { return o.count() > count })
	}
}

// start starts cmd against c. wait returns when cmd has exited and its output is complete.
func (e example) start(t *testing.T, c *cluster.Cluster, cmd *exec.Cmd) (o *exampleOutput, wait func() error) {
	brokers := uri(c)
	if e.openWire {
		brokers = "tcp://" + strings.Join(c.OpenWireAddresses(), ",tcp://")
	}
	cmd.Env = append(append(os.Environ(), "BROKERS="+brokers), e.env...)
	if e.tlsDir != "" {
		cmd.Env = append(cmd.Env, "TLS_CA="+e.tlsDir+"/ca.crt", "TLS_CERT="+e.tlsDir+"/tls.crt", "TLS_KEY="+e.tlsDir+"/tls.key")
	}
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	log, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	require.NoError(t, err)
	defer log.Close()
	cmd.Stderr = log
	require.NoError(t, cmd.Start())

	o = &exampleOutput{bodies: map[string]int{}}
	lines := make(chan string)
	done := make(chan struct{})
	go eachLine(out, lines)
	go func() {
		defer close(done)
		for line := range lines {
			o.add(line)
		}
	}()
	wait = sync.OnceValue(func() error {
		defer time.AfterFunc(patience, func() { _ = cmd.Process.Kill() }).Stop()
		<-done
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

// produce kills the leader while the producer is sending. It checks that the producer confirms
// every line and that the queue holds no duplicate. It returns the confirmed bodies.
func (e example) produce(t *testing.T, c *cluster.Cluster) (bodies []string) {
	cmd := e.command("produce")
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	o, wait := e.start(t, c, cmd)

	// The input stays ahead of the producer, so that the kill interrupts a send.
	const ahead = 50
	stop := make(chan struct{})
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		defer stdin.Close()
		for {
			for len(bodies) < o.count()+ahead {
				bodies = append(bodies, fmt.Sprint("task ", len(bodies)))
				fmt.Fprintln(stdin, bodies[len(bodies)-1])
			}
			select {
			case <-stop:
				return
			case <-t.Context().Done():
				return
			case <-time.After(time.Millisecond):
			}
		}
	}()
	await(t, "the producer sends", func() bool { return o.count() > ahead })
	failOverInDoubt(t, c, o.count)
	before := o.count()
	await(t, "the producer sends to the new leader", func() bool { return o.count() > before+ahead })
	close(stop)
	<-stopped

	require.NoError(t, wait())
	require.Len(t, o.bodies, len(bodies), "confirmed messages")
	await(t, "the queue holds the confirmed messages", func() bool { return depthNow(c, "tasks") >= len(bodies) })
	require.Equal(t, len(bodies), depthOf(t, c, "tasks"), "a resent message was stored twice")
	return bodies
}

// consume adds a backlog to the bodies that the queue already holds, and kills leaders while the
// consumer receives them. It checks that the consumer receives and acknowledges every message.
func (e example) consume(t *testing.T, c *cluster.Cluster, bodies []string, kills int) *exampleOutput {
	target := []string{"--uri", uri(c)}
	if e.tlsDir != "" {
		target = []string{"--uri", "failover:(stomp+ssl://" + strings.Join(c.StompAddresses(), ",stomp+ssl://") + ")",
			"--ca", e.tlsDir + "/ca.crt", "--cert", e.tlsDir + "/tls.crt"}
	}
	send := func(n int) {
		first := len(bodies)
		for i := range n {
			bodies = append(bodies, fmt.Sprint("task ", first+i))
		}
		sent := baton(t, strings.Join(bodies[first:], "\n")+"\n", append([]string{"send", "tasks", "--window", "256"}, target...)...)
		require.Zero(t, sent.code, sent.stderr)
	}
	send(1000 * kills)
	cmd := e.command("consume")
	o, wait := e.start(t, c, cmd)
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

// TestClientExamples runs the producer and the consumer of each example through a leader kill.
func TestClientExamples(t *testing.T) {
	batontest.Long(t, "launches a cluster per example")
	t.Parallel()
	for name, prepare := range map[string]func(*testing.T) example{
		"Python from Debian": pythonExample,
		"Python from PyPI":   pyPIExample,
		"Node.js":            nodeExample,
		"Go":                 goExample,
		"JMS":                jmsExample,
		"Spring Boot":        springBootExample,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e, c := prepare(t), launch(t, nil)
			e.consume(t, c, e.produce(t, c), 1)
		})
	}
}

func TestPythonExampleWithMutualTLS(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	e := pythonExample(t)
	dir := initCluster(t, "127.0.0.1", "127.0.0.2", "127.0.0.3")
	e.tlsDir = filepath.Join(dir, "operator")
	c := launch(t, func(cfg *cluster.Config) {
		cfg.NodeArgs = []string{"--tls", filepath.Join(dir, "{node}"), "--plain", "admin"}
	})
	e.consume(t, c, e.produce(t, c), 1)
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
		require.Zero(t, e.consume(t, c, nil, 1).unflagged, "duplicates without JMSRedelivered")
		e.consume(t, c, nil, kills) // no confirmed message is lost in repeated failovers
	})
	// Each message has its own transaction, so a kill interrupts at most one commit.
	t.Run("transacted", func(t *testing.T) {
		e.env = mode("true")
		require.LessOrEqual(t, e.consume(t, c, nil, kills).repeated, kills)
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

// TestMinimalPythonSnippet runs the first code block of docs/examples/README.md after a failover.
func TestMinimalPythonSnippet(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	requireStompPy(t)
	c := launch(t, nil)
	failOver(t, c)
	snippet := pythonBlocks(t, "examples/README.md")[0]
	var ports []string
	for i, address := range c.StompAddresses() {
		ports = append(ports, fmt.Sprint(61613+10*i), address[strings.LastIndex(address, ":")+1:])
	}
	out, err := exec.CommandContext(within(t), debianPython, "-c", strings.NewReplacer(ports...).Replace(snippet)).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, map[string]int{"hello": 1}, drain(t, c, "tasks"))
}
