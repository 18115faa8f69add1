package differential

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/template"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"baton/cmd/batontest"
	"baton/demo/activemq"
	"baton/demo/cluster/clustertest"
	"baton/zkclient/zktest"
)

var (
	programs = flag.Int("programs", 0, "number of programs; 0 means 4 per family, or 8 with BATON_EXHAUSTIVE=1")
	first    = flag.Int("first", 0, "number of the first program")
	workers  = flag.Int("workers", 32, "number of programs that run concurrently in each setup")
)

const (
	// patience limits the wait for a response, and for a message that ActiveMQ has delivered.
	patience = 15 * time.Second
	// quiet is the time without a message after which a receive step ends.
	quiet = 150 * time.Millisecond
)

const (
	activeMQHome = "/usr/share/activemq"
	xstreamJar   = "/usr/share/java/xstream.jar" // ActiveMQ needs it for STOMP transformations
)

// A setup is a variant of testdata/activemq.xml. The template reads the exported fields.
type setup struct {
	name       string
	Logins     bool
	StoreLimit int // in bytes; 0 keeps the default
	nodeFlags  string
}

var (
	withoutLogins    = setup{name: "without logins"}
	withLogins       = setup{name: "with logins", Logins: true}
	withStoreLimit   = setup{name: "with a store limit", StoreLimit: 16 << 20}
	withLittleMemory = setup{
		name:      "with little memory",
		nodeFlags: fmt.Sprint("--memory 256MiB --max-transaction-size ", smallTransactionLimit),
	}
)

func TestRandomProgramsBehaveAsOnActiveMQ(t *testing.T) {
	batontest.Long(t, "starts ActiveMQ and a node")
	seed := batontest.Seed(t)
	profile := []string{"javax-5.14", "javax", "jakarta"}[seed%3]
	t.Log("JMS client:", profile)
	agent := startAgent(t, profile)
	binary := filepath.Join(t.TempDir(), "baton")
	runCommand(t, "go", "build", "-buildvcs=false", "-o", binary, "../../baton")

	count := cmp.Or(*programs, 8/batontest.ExhaustiveStride(2)*len(families))
	numbers := map[setup][]int{}
	for number := *first; number < *first+count; number++ {
		s := familyOf(number).setup
		numbers[s] = append(numbers[s], number)
	}
	// The programs mostly wait, so all setups run concurrently whatever -parallel says.
	var running sync.WaitGroup
	for s := range numbers {
		running.Go(func() {
			t.Run(s.name, func(t *testing.T) {
				activeMQ, baton := startBrokers(t, s, binary, agent)
				runPrograms(t, seed, numbers[s], activeMQ, baton)
			})
		})
	}
	running.Wait()
}

// runPrograms runs the programs with the given numbers on both brokers, and logs statistics.
func runPrograms(t *testing.T, seed uint64, numbers []int, activeMQ, baton broker) {
	var (
		mu      sync.Mutex
		counts  = map[string]int{}
		running errgroup.Group
	)
	running.SetLimit(*workers)
	for _, number := range numbers {
		running.Go(func() error {
			steps := generate(seed, number)
			c, err := runOnBoth(steps, activeMQ, baton)
			if err != nil {
				return fmt.Errorf("program %d: %w", number, err)
			}
			if len(c.unlisted) > 0 {
				t.Errorf("program %d (%s) with BATON_SEED=%d:\n%s", number, familyOf(number).name, seed, c.report(steps))
			}
			mu.Lock()
			defer mu.Unlock()
			for name := range c.listed {
				counts["programs with the difference "+name]++
			}
			counts["programs"]++
			counts["steps generated"] += len(steps)
			counts["steps compared"] += c.compared
			for _, r := range c.baton[:c.compared] {
				counts["messages compared"] += len(r.messages)
			}
			return nil
		})
	}
	require.NoError(t, running.Wait())
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%6d %s", counts[name], name)
	}
	require.Greater(t, counts["steps compared"], counts["steps generated"]/2, "listed differences end too many programs early")
}

// A comparison holds the results of one program on both brokers.
type comparison struct {
	activeMQ, baton []result
	compared        int             // number of steps up to the first difference on which later steps depend
	listed          map[string]bool // names of the intended differences that occurred
	unlisted        []difference
}

// runOnBoth runs a program on ActiveMQ and then on Baton.
//
// Only a quiet period shows that ActiveMQ has no more messages, and a busy machine can delay a message for
// longer. After a difference, runOnBoth therefore repeats the run on ActiveMQ with longer periods. It repeats
// the run on Baton only if ActiveMQ's results have changed, so it does not hide a rare fault of Baton.
func runOnBoth(steps []step, activeMQ, baton broker) (c comparison, err error) {
	for _, factor := range []time.Duration{1, 4, 12} {
		reference, err := activeMQ.run(steps, nil, factor*quiet)
		if err != nil {
			return c, fmt.Errorf("ActiveMQ: %w", err)
		}
		if c.activeMQ != nil && len(compare(steps, c.activeMQ, reference)) == 0 {
			continue
		}
		c = comparison{activeMQ: reference, listed: map[string]bool{}}
		c.baton, err = baton.run(steps, reference, factor*quiet)
		if err != nil {
			return c, fmt.Errorf("Baton: %w", err)
		}
		c.compared = len(c.baton)
		for _, d := range compare(steps, c.activeMQ, c.baton) {
			if d.is("outcome", "messages") {
				c.compared = d.step + 1
			}
			if name := explain(d); name != "" {
				c.listed[name] = true
			} else {
				c.unlisted = append(c.unlisted, d)
			}
		}
		if violations := auditXA(steps, c.baton); len(violations) > 0 {
			c.unlisted = append(c.unlisted, violations...)
			slices.SortStableFunc(c.unlisted, func(a, b difference) int { return a.step - b.step })
			break
		}
		if len(c.unlisted) == 0 {
			break
		}
	}
	return c, nil
}

// explain returns the name of the intended difference that explains d, or "".
func explain(d difference) string {
	for _, name := range slices.Sorted(maps.Keys(intended)) {
		if intended[name](d) {
			return name
		}
	}
	return ""
}

// report returns the unlisted differences, and the program up to the last of them.
func (c comparison) report(steps []step) string {
	var b strings.Builder
	for _, d := range c.unlisted {
		fmt.Fprintln(&b, d)
	}
	for i, s := range steps[:c.unlisted[len(c.unlisted)-1].step+1] {
		fmt.Fprintf(&b, "%3d %s\n", i, s)
		if r := c.baton[i]; r.outcome != "ok" || len(r.messages) > 0 {
			fmt.Fprintf(&b, "      Baton: %s %s", r.outcome, r.detail)
			for _, m := range r.messages {
				fmt.Fprintf(&b, " %s", labelOf(m))
			}
			b.WriteString("\n")
		}
	}
	return b.String()
}

// startBrokers starts ActiveMQ, and a Baton node with the imported configuration.
func startBrokers(t *testing.T, s setup, binary, agent string) (activeMQ, baton broker) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()

	dir := t.TempDir()
	port := clustertest.FreeBase(t)
	activeMQ = broker{stomp: fmt.Sprint("127.0.0.1:", port), openwire: fmt.Sprint("127.0.0.1:", port+1), agent: agent}
	properties := fmt.Sprintf("openwire.address=%s\nstomp.address=%s\n", activeMQ.openwire, activeMQ.stomp)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "broker.properties"), []byte(properties), 0o600))
	source, err := template.ParseFiles(filepath.Join("testdata", "activemq.xml"))
	require.NoError(t, err)
	var expanded bytes.Buffer
	require.NoError(t, source.Execute(&expanded, s))
	xml := filepath.Join(dir, "activemq.xml")
	require.NoError(t, os.WriteFile(xml, expanded.Bytes(), 0o600))
	reference, err := activemq.Start(ctx, activemq.Config{
		Home:    activeMQHome,
		Dir:     dir,
		File:    xml,
		STOMP:   activeMQ.stomp,
		JVMArgs: append(slices.Clone(smallJVM), "-Xmx2g", "-Dactivemq.classpath="+xstreamJar),
	})
	require.NoError(t, err)
	t.Cleanup(reference.Close)

	baton = broker{
		stomp:    fmt.Sprint("127.0.0.1:", port+2),
		openwire: fmt.Sprint("127.0.0.1:", port+3),
		agent:    activeMQ.agent,
	}
	startNode(t, binary, xml, baton, strings.Fields(s.nodeFlags))
	if s.StoreLimit > 0 {
		// ActiveMQ has no time limit that a longer period could reach.
		activeMQ.store = startLimitedStore(t, activeMQ.stomp, s.StoreLimit, time.Second)
		hold := time.Second
		if batontest.ExhaustiveEnabled() {
			hold = beyondDefaultWait
		}
		baton.store = startLimitedStore(t, baton.stomp, s.StoreLimit, hold)
	}
	return activeMQ, baton
}

func runCommand(t *testing.T, name string, args ...string) {
	out, err := exec.Command(name, args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// startNode imports an activemq.xml, and runs a cluster of one node with the result until the test ends.
func startNode(t *testing.T, binary, xml string, b broker, flags []string) {
	dir := t.TempDir()
	imported := filepath.Join(dir, "imported")
	runCommand(t, binary, "config", "import", xml, "--out", imported)
	node := exec.CommandContext(t.Context(), binary, "node", "run", "--config", filepath.Join(imported, "baton.yaml"),
		"--id", "n1", "--replicas", "1", "--data-dir", filepath.Join(dir, "data"), "--zk", zktest.Dev(t), "--zk-session-timeout", "30s",
		"--listen-stomp", b.stomp, "--listen-openwire", b.openwire, "--listen-repl", "127.0.0.1:0", "--listen-admin", "127.0.0.1:0")
	node.Args = append(node.Args, flags...)
	var log strings.Builder
	node.Stderr = &log
	require.NoError(t, node.Start())
	t.Cleanup(func() {
		node.Wait()
		if t.Failed() {
			t.Logf("end of the node's log:\n%s", log.String()[max(0, log.Len()-4000):])
		}
	})
	require.Eventually(t, func() bool {
		c, err := net.Dial("tcp", b.openwire)
		return err == nil && c.Close() == nil
	}, 8*patience, 50*time.Millisecond, "the node does not accept clients")
}

// smallJVM reduces the CPU time that a JVM needs to start.
var smallJVM = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"}

// startAgent runs Agent.java with the jars of a Maven profile until the test ends, and returns its address.
// It skips the test if the jars or ActiveMQ are not installed.
func startAgent(t *testing.T, profile string) string {
	jars := filepath.Join(os.Getenv("BATON_JMS"), profile)
	_, jarsErr := os.Stat(jars)
	_, xstreamErr := os.Stat(xstreamJar)
	err := errors.Join(jarsErr, xstreamErr, activemq.CheckInstallation(activeMQHome))
	if err != nil && os.Getenv("BATON_REQUIRE_CLIENTS") != "1" {
		t.Skipf("see .ci/setup: %v", err)
	}
	require.NoError(t, err)

	text, err := os.ReadFile(filepath.Join("testdata", "Agent.java"))
	require.NoError(t, err)
	if profile == "jakarta" { // ActiveMQ 6 uses the jakarta names for the same interfaces
		text = bytes.ReplaceAll(text, []byte("javax.jms"), []byte("jakarta.jms"))
	}
	source := filepath.Join(t.TempDir(), "Agent.java")
	require.NoError(t, os.WriteFile(source, text, 0o600))
	cmd := exec.Command("java", append(slices.Clone(smallJVM), "-Xmx512m", "-cp", filepath.Join(jars, "*"), source)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		stdin.Close()
		require.NoError(t, cmd.Wait(), "%s", &stderr)
	})
	port, err := bufio.NewReader(stdout).ReadString('\n')
	require.NoError(t, err, "the agent did not start")
	return "127.0.0.1:" + strings.TrimSpace(port)
}
