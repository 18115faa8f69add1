package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/queuetest"
)

const (
	blackBoxClient    = "testdata/blackbox/client.py"
	blackBoxZooKeeper = "10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181"
	blackBoxPhase     = 10 * time.Second // length of a fault, and of the rest before it
)

// TestBlackBox judges a broker only by what stomp.py observes under faults that the kernel injects.
// It must not use Baton's clients, checkers, fault injectors or admin API. See docs/original-store.md.
func TestBlackBox(t *testing.T) {
	setting := os.Getenv("BATON_BLACKBOX_SECONDS")
	if setting == "" {
		t.Skip("injects faults for several minutes: runs with BATON_BLACKBOX_SECONDS=300")
	}
	length, err := time.ParseDuration(setting + "s")
	require.NoError(t, err)
	out, err := exec.Command("unshare", "--net", "--mount", "true").CombinedOutput()
	require.NoError(t, err, "the test must be allowed to create namespaces: %s", out)

	t.Run("baton", func(t *testing.T) {
		require.Zero(t, runBlackBox(t, length, batonBroker(t)))
	})
	t.Run("control", func(t *testing.T) {
		violations := runBlackBox(t, length, batonBroker(t, "--sync", "local_disk"))
		require.Positive(t, violations.Lost, "the test must detect that local_disk loses confirmed messages")
	})
	for _, sync := range []string{"quorum_mem", "quorum_disk"} {
		t.Run("original_"+sync, func(t *testing.T) {
			require.Zero(t, runBlackBox(t, length, originalBroker(t, sync)))
		})
	}
}

// brokerCommand returns the command line of the broker with the given IP address and data directory.
type brokerCommand func(address, dir string) []string

func batonBroker(t *testing.T, flags ...string) brokerCommand {
	users := filepath.Join(t.TempDir(), "users.yaml")
	added := baton(t, "", "user", "add", "anonymous", "--anonymous", "--users", users, "--send", "/queue/>", "--receive", "/queue/>")
	require.Zero(t, added.code, added.stderr)
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("replication-token-of-the-black-box-test"), 0o600))
	return func(address, dir string) []string {
		return append([]string{
			os.Getenv(builtAs), "node", "run", "--id", filepath.Base(dir), "--data-dir", dir, "--zk", blackBoxZooKeeper,
			"--listen-stomp", address + ":61613", "--listen-repl", address + ":61619", "--listen-admin", address + ":61611",
			"--plain", "stomp,repl,admin", "--users", users, "--repl-token-file", token,
		}, flags...)
	}
}

// originalBroker returns the command of ActiveMQ 5.15 with the Replicated LevelDB Store. Its distribution lacks one of
// Guava's libraries. To install it:
//
//	export BATON_ORIGINAL=/tmp/apache-activemq-5.15.16 BATON_JAVA8=/tmp/jdk8/bin/java
//	micromamba create -y -p /tmp/jdk8 -c conda-forge openjdk=8
//	mvn dependency:copy -Dartifact=org.apache.activemq:apache-activemq:5.15.16:tar.gz:bin -DoutputDirectory=/tmp
//	tar -xzf "$BATON_ORIGINAL-bin.tar.gz" -C /tmp
//	mvn dependency:copy -Dartifact=com.google.guava:failureaccess:1.0.1 -DoutputDirectory="$BATON_ORIGINAL/lib"
func originalBroker(t *testing.T, sync string) brokerCommand {
	home := os.Getenv("BATON_ORIGINAL")
	if home == "" {
		t.Skip("needs the directory of ActiveMQ 5.15 in BATON_ORIGINAL, and the java command of Java 8 in BATON_JAVA8")
	}
	java := os.Getenv("BATON_JAVA8")
	require.FileExists(t, java, "set BATON_JAVA8 to the java command of Java 8")
	require.FileExists(t, home+"/lib/failureaccess-1.0.1.jar", "the distribution needs this part of Guava for a failover")
	return func(address, dir string) []string {
		return []string{
			java, "-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dactivemq.home=" + home, "-Dactivemq.data=" + dir,
			"-Dactivemq.classpath=" + home + "/conf", "-Daddress=" + address, "-Dzk=" + blackBoxZooKeeper, "-Dsync=" + sync,
			"-jar", home + "/bin/activemq.jar", "start", "xbean:file:testdata/blackbox/activemq.xml",
		}
	}
}

// blackBoxFaults lists the faults. The hosts f1 and f2 are the followers, in random order.
var blackBoxFaults = []struct {
	name   string
	inject func(b *blackBox, leader, f1, f2 int)
}{
	{"isolate the leader", func(b *blackBox, leader, f1, f2 int) { b.partition(leader, f1, f2) }},
	{"isolate a follower", func(b *blackBox, leader, f1, f2 int) { b.partition(f1, leader, f2) }},
	{"separate the leader from one follower", func(b *blackBox, leader, f1, _ int) { b.partition(leader, f1) }},
	{"drop the leader's packets to the followers", func(b *blackBox, leader, f1, f2 int) { b.drop(leader, f1, f2) }},
	{"kill the leader", func(b *blackBox, leader, _, _ int) { b.signal(syscall.SIGKILL, leader) }},
	{"pause the leader", func(b *blackBox, leader, _, _ int) { b.signal(syscall.SIGSTOP, leader) }},
}

// blackBox is one run. Hosts 1 to 3 each have a broker and a ZooKeeper server. The clients reach all of them at all times.
type blackBox struct {
	*hosts
	command brokerCommand
	brokers map[int]*os.Process
	history *os.File
	faults  int
	crashes atomic.Int32 // exits of a broker with an error
}

// runBlackBox injects faults under load for the given time, and drains the queues. It fails the test if the
// run is inconclusive, or if the brokers crashed or needed a restart.
func runBlackBox(t *testing.T, length time.Duration, command brokerCommand) queuetest.Violations {
	b := &blackBox{hosts: newHosts(t), command: command, brokers: map[int]*os.Process{}}
	b.history = b.openArtifact("history.jsonl")
	b.startZooKeepers()
	b.zooKeeperLeader()
	t.Cleanup(b.stopBrokers)
	require.NotZero(t, b.awaitService(), "the brokers do not start")

	load := b.recordingCommand(python, blackBoxClient, "load")
	input, err := load.StdinPipe()
	require.NoError(t, err)
	defer input.Close()
	require.NoError(t, load.Start())
	b.injectFaults(length)
	require.NoError(t, input.Close())
	require.NoError(t, load.Wait())

	drainLimit := patience + length
	result, err := b.drainAndCheck(drainLimit)
	assert.NoError(t, err)
	if result.Lost+result.Undrained > 0 { // a message is not lost if a restart recovers it
		first := result
		b.stopBrokers()
		result, err = b.drainAndCheck(drainLimit)
		assert.NoError(t, err)
		assert.GreaterOrEqual(t, result.Lost+result.Undrained, first.Lost, "some messages were delivered only after a restart")
	}
	assert.Zero(t, b.crashes.Load(), "brokers exited with an error")
	return result.Violations
}

// injectFaults repeats the faults in a random order. Service must return after each one.
func (b *blackBox) injectFaults(length time.Duration) {
	random := rand.New(rand.NewPCG(batontest.Seed(b.t), 0))
	order := random.Perm(len(blackBoxFaults))
	deadline := time.Now().Add(length)
	for {
		time.Sleep(blackBoxPhase) // real time: the brokers recover under load
		if time.Now().After(deadline) {
			return
		}
		leader := b.awaitService()
		if leader == 0 {
			b.t.Errorf("no broker has confirmed a send for %v: restarting all brokers", patience)
			b.stopBrokers()
			continue
		}
		followers := []int{leader%3 + 1, (leader+1)%3 + 1}
		first := random.IntN(2)
		fault := blackBoxFaults[order[b.faults%len(order)]]
		b.t.Logf("%s host %d is the leader: %s", time.Now().Format(time.TimeOnly), leader, fault.name)
		fault.inject(b, leader, followers[first], followers[1-first])
		b.faults++
		time.Sleep(blackBoxPhase) // real time: the length of the fault
		b.heal()
		b.signal(syscall.SIGCONT, leader)
		b.startBrokers()
	}
}

func (b *blackBox) drainAndCheck(limit time.Duration) (queuetest.Result, error) {
	b.awaitService()
	drain := b.recordingCommand("timeout", fmt.Sprint(limit.Seconds()), python, blackBoxClient, "drain")
	drainErr := drain.Run()
	history := queuetest.History{Faults: b.faults, Drained: drainErr == nil}
	text, err := os.ReadFile(b.history.Name())
	require.NoError(b.t, err)
	for line := range bytes.Lines(text) {
		var op queuetest.Operation
		require.NoError(b.t, json.Unmarshal(line, &op))
		history.Operations = append(history.Operations, op)
	}
	result, err := queuetest.Check(history)
	b.t.Logf("result: Faults:%d Drained:%t %+v", history.Faults, history.Drained, result)
	return result, err
}

// awaitService returns the host of a broker that confirms a send, or 0 if none does so in time.
func (b *blackBox) awaitService() int {
	deadline := time.Now().Add(patience)
	for time.Now().Before(deadline) {
		b.startBrokers()
		out := b.run(b.in(0, python, blackBoxClient, "leader"))
		if host, err := strconv.Atoi(out); err == nil {
			return host
		}
	}
	return 0
}

// drop discards the packets from one host to the others.
func (b *blackBox) drop(host int, others ...int) {
	for _, other := range others {
		b.run(b.in(switchHost, "nft", fmt.Sprintf("add rule bridge f cut iifname p%d oifname p%d drop", host, other)))
	}
}

// partition is like drop, in both directions.
func (b *blackBox) partition(host int, others ...int) {
	for _, other := range others {
		b.drop(host, other)
		b.drop(other, host)
	}
}

// signal sends a signal to a host's broker, and reports whether the broker was running.
func (b *blackBox) signal(signal syscall.Signal, host int) bool {
	return b.brokers[host] != nil && b.brokers[host].Signal(signal) == nil
}

// startBrokers starts each broker that was killed or has exited, as a service manager would.
func (b *blackBox) startBrokers() {
	for host := 1; host <= 3; host++ {
		if b.signal(0, host) {
			continue
		}
		name := fmt.Sprint("n", host)
		b.t.Log("start", name)
		cmd := b.in(host, b.command(b.address(host), filepath.Join(b.dir, name))...)
		cmd.Env = cleanEnv()
		cmd.Stdout = b.openArtifact(name + ".log")
		cmd.Stderr = cmd.Stdout
		require.NoError(b.t, cmd.Start())
		b.brokers[host] = cmd.Process
		go func() {
			_ = cmd.Wait()
			const terminatedJVM = 128 + int(syscall.SIGTERM)
			if code := cmd.ProcessState.ExitCode(); code > 0 && code != terminatedJVM {
				b.crashes.Add(1)
			}
		}()
	}
}

// stopBrokers terminates all brokers, and kills those that do not exit in time.
func (b *blackBox) stopBrokers() {
	for host, broker := range b.brokers {
		b.signal(syscall.SIGTERM, host)
		time.AfterFunc(blackBoxPhase, func() { _ = broker.Kill() })
	}
	for host := range b.brokers {
		require.Eventually(b.t, func() bool { return !b.signal(0, host) }, patience, 50*time.Millisecond)
	}
}

// recordingCommand returns a command on the clients' host that appends its output to the history.
func (b *blackBox) recordingCommand(args ...string) *exec.Cmd {
	cmd := b.in(0, args...)
	cmd.Stdout = b.history
	cmd.Stderr = os.Stderr
	return cmd
}

// openArtifact opens a file for appending. The flag -artifacts of go test keeps the file.
func (b *blackBox) openArtifact(name string) *os.File {
	file, err := os.OpenFile(filepath.Join(b.t.ArtifactDir(), name), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(b.t, err)
	b.t.Cleanup(func() { _ = file.Close() })
	return file
}
