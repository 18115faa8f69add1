package main_test

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/longtest"
	"baton/demo/cluster"
)

// jmsAt names the directory that holds the jars of testdata/jms/pom.xml, those
// of each profile in a directory of that name.
const jmsAt = "BATON_JMS"

// briefJVM saves half of the processor time of a program that runs for seconds.
const briefJVM = "-XX:TieredStopAtLevel=1"

// jmsPrograms are what testdata/jms can do. The last is more than ActiveMQ can:
// it spoils characters of four bytes on their way from STOMP.
var jmsPrograms = []string{"text", "kinds", "compressed", "acknowledge", "redelivery", "browse", "poll", "xa",
	"durable", "reply", "refusals", "composite", "produce", "consume", "backlog", "stomp", "emoji"}

// runJMS lets programs do their work, and loses their broker in the midst of each.
func runJMS(t *testing.T, client, uri, stomp string, lose func(), programs ...string) {
	t.Helper()
	var want []string
	for _, p := range programs {
		want = append(want, "ok "+p)
	}
	java := javac(t, filepath.Join("testdata", "jms"), client)
	require.Equal(t, want, walk(t, java("Programs", append([]string{uri, stomp}, programs...)...), lose))
}

// javac compiles the Java files in dir with the jars of a Maven profile or of an example.
// The returned function prepares a command that runs one of the classes.
func javac(t *testing.T, dir, profile string) func(main string, args ...string) *exec.Cmd {
	t.Helper()
	jars := filepath.Join(os.Getenv(jmsAt), profile)
	if _, err := os.Stat(jars); os.Getenv(jmsAt) == "" || err != nil {
		missing(t, "%s=%q is no directory with jars for %s (see .ci/setup)", jmsAt, os.Getenv(jmsAt), profile)
	}
	if _, err := exec.LookPath("javac"); err != nil {
		missing(t, "javac is not installed: %v", err)
	}
	sources, err := filepath.Glob(filepath.Join(dir, "*.java"))
	require.NoError(t, err)
	made := t.TempDir()
	classpath := filepath.Join(jars, "*")
	args := []string{"-J" + briefJVM, "-nowarn", "-parameters", "-d", made, "-cp", classpath}
	for _, source := range sources {
		text, err := os.ReadFile(source)
		require.NoError(t, err)
		if profile == "jakarta" { // the same interfaces have this name since ActiveMQ 6
			text = []byte(strings.ReplaceAll(string(text), "javax.jms", "jakarta.jms"))
		}
		source = filepath.Join(made, filepath.Base(source))
		require.NoError(t, os.WriteFile(source, text, 0o600))
		args = append(args, source)
	}
	out, err := exec.Command("javac", args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return func(main string, args ...string) *exec.Cmd {
		return exec.Command("java", append([]string{briefJVM, "-XX:+UseSerialGC", "-Xmx512m", "-cp", made + string(filepath.ListSeparator) + classpath, main}, args...)...)
	}
}

// TestJMSProgramsOnActiveMQ shows what programs with JMS see from the broker that
// they are made for.
func TestJMSProgramsOnActiveMQ(t *testing.T) {
	longtest.Skip(t, "starts ActiveMQ")
	for _, client := range []string{"javax", "jakarta"} {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			stomp, openwire := activeMQ(t)
			runJMS(t, client, "tcp://"+openwire, stomp, func() {}, jmsPrograms[:len(jmsPrograms)-1]...)
		})
	}
}

// openWire is what a connection factory of ActiveMQ takes to find whoever leads.
func openWire(c *cluster.Cluster) string {
	return "failover:(tcp://" + strings.Join(c.OpenWireAddresses(), ",tcp://") + ")"
}

// TestJMSProgramsSurviveFailover shows that they see the same from a cluster, whose leader
// dies in the midst of each.
func TestJMSProgramsSurviveFailover(t *testing.T) {
	longtest.Skip(t, "kills a leader per program")
	for _, client := range []string{"javax", "jakarta"} {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			c := launch(t, func(cfg *cluster.Config) { cfg.NodeArgs = []string{"--like", "activemq"} })
			runJMS(t, client, openWire(c), uri(c), func() { failOver(t, c) }, jmsPrograms...)
		})
	}
}

var jmsKills = flag.Int("jms-kills", 4, "number of leader kills in TestRandomJMSWorkload")

// TestRandomJMSWorkload kills leaders under competing consumers, batches, rollbacks and listeners
// that throw. testdata/jms/Workload.java checks for loss, reordering and repeated commits.
// BATON_SEED repeats the random choices of a run, and selects the client version.
func TestRandomJMSWorkload(t *testing.T) {
	longtest.Skip(t, "kills leaders under a JMS workload")
	t.Parallel()
	seed := time.Now().UnixNano()
	if s := os.Getenv("BATON_SEED"); s != "" {
		var err error
		seed, err = strconv.ParseInt(s, 10, 64)
		require.NoError(t, err, "BATON_SEED")
	}
	client := []string{"javax", "jakarta"}[seed&1]
	t.Logf("BATON_SEED=%d (%s client), %d kills", seed, client, *jmsKills)
	java := javac(t, filepath.Join("testdata", "jms"), client)
	c := launch(t, func(cfg *cluster.Config) { cfg.NodeArgs = []string{"--like", "activemq"} })
	cmd := java("Workload", openWire(c), uri(c), strconv.FormatInt(seed, 10), strconv.Itoa(*jmsKills))
	t.Log("\n" + strings.Join(walk(t, cmd, func() { failOver(t, c) }), "\n"))
}
