package e2e

import (
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
)

// jmsAt names the environment variable for the jars of testdata/jms/pom.xml. The directory has a
// subdirectory for each Maven profile.
const jmsAt = "BATON_JMS"

// briefJVM halves the CPU time of a short-lived Java program.
const briefJVM = "-XX:TieredStopAtLevel=1"

// jmsPrograms lists the programs in testdata/jms. ActiveMQ fails the last one, because it corrupts
// four-byte characters in STOMP messages.
var jmsPrograms = []string{"text", "kinds", "compressed", "acknowledge", "redelivery", "browse", "poll", "xa",
	"durable", "reply", "refusals", "composite", "produce", "consume", "backlog", "stomp", "emoji"}

// jmsBulkPrograms lists the programs that send thousands of messages.
var jmsBulkPrograms = []string{"produce", "consume"}

// runJMS runs JMS programs, and calls lose in the middle of each to interrupt its broker.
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
		missing(t, "%s=%q does not contain the jars for %s (see .ci/setup)", jmsAt, os.Getenv(jmsAt), profile)
	}
	if _, err := exec.LookPath("javac"); err != nil {
		missing(t, "javac is not installed: %v", err)
	}
	sources, err := fs.Glob(os.DirFS(dir), "[^.]*.java")
	require.NoError(t, err)
	made := t.TempDir()
	classpath := filepath.Join(jars, "*")
	args := []string{"-J" + briefJVM, "-nowarn", "-parameters", "-d", made, "-cp", classpath}
	for _, source := range sources {
		text, err := os.ReadFile(filepath.Join(dir, source))
		require.NoError(t, err)
		if strings.HasPrefix(profile, "jakarta") { // ActiveMQ 6 uses the jakarta names for the same interfaces
			text = []byte(strings.ReplaceAll(string(text), "javax.jms", "jakarta.jms"))
		}
		source = filepath.Join(made, source)
		require.NoError(t, os.WriteFile(source, text, 0o600))
		args = append(args, source)
	}
	out, err := exec.Command("javac", args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return func(main string, args ...string) *exec.Cmd {
		return exec.Command("java", append([]string{
			briefJVM,
			"-XX:+UseSerialGC",
			"-Xmx512m",
			"-cp",
			made + string(filepath.ListSeparator) + classpath,
			main,
		}, args...)...)
	}
}

// TestJMSProgramsOnActiveMQ runs the JMS programs against ActiveMQ as the reference.
func TestJMSProgramsOnActiveMQ(t *testing.T) {
	batontest.Exhaustive(t, "starts ActiveMQ")
	t.Parallel()
	for _, client := range []string{"javax", "jakarta"} {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			stomp, openwire := activeMQ(t)
			runJMS(t, client, "tcp://"+openwire, stomp, func() {}, jmsPrograms[:len(jmsPrograms)-1]...)
		})
	}
}

// openWire returns the failover URI of a cluster for ActiveMQ's connection factory.
func openWire(c *cluster.Cluster) string {
	return "failover:(tcp://" + strings.Join(c.OpenWireAddresses(), ",tcp://") + ")"
}

// TestJMSProgramsSurviveFailover checks that the JMS programs get the same results from Baton when
// the leader is killed during each program.
func TestJMSProgramsSurviveFailover(t *testing.T) {
	batontest.Long(t, "kills a leader per program")
	t.Parallel()
	for _, client := range []string{"javax", "jakarta"} {
		t.Run(client, func(t *testing.T) {
			if client == "javax" {
				batontest.Exhaustive(t, "repeats the programs with the older client")
			}
			t.Parallel()
			c := launch(t, func(cfg *cluster.Config) { cfg.NodeArgs = []string{"--like", "activemq"} })
			programs := slices.Clone(jmsPrograms)
			if !batontest.ExhaustiveEnabled() {
				programs = slices.DeleteFunc(programs, func(p string) bool { return slices.Contains(jmsBulkPrograms, p) })
			}
			runJMS(t, client, openWire(c), uri(c), func() { failOver(t, c) }, programs...)
		})
	}
}

var jmsKills = flag.Int("jms-kills", 4, "number of leader kills in TestRandomJMSWorkload")

// TestRandomJMSWorkload kills leaders under competing consumers, batches, rollbacks and listeners
// that throw. testdata/jms/Workload.java checks for loss, reordering and repeated commits.
// BATON_SEED repeats the random choices of a run, and selects the client version.
func TestRandomJMSWorkload(t *testing.T) {
	batontest.Long(t, "kills leaders under a JMS workload")
	t.Parallel()
	seed := batontest.Seed(t)
	client := []string{"javax", "jakarta"}[seed&1]
	t.Logf("%s client, %d kills", client, *jmsKills)
	java := javac(t, filepath.Join("testdata", "jms"), client)
	c := launch(t, func(cfg *cluster.Config) { cfg.NodeArgs = []string{"--like", "activemq"} })
	cmd := java("Workload", openWire(c), uri(c), strconv.FormatInt(int64(seed), 10), strconv.Itoa(*jmsKills))
	t.Log("\n" + strings.Join(walk(t, cmd, func() { failOver(t, c) }), "\n"))
}
