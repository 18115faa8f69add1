package e2e

import (
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/node/adminapi"
	"baton/node/auth/certs"
)

// exampleCredentials holds what baton cluster init creates for three local nodes.
type exampleCredentials struct {
	dir      string
	password string // of the user "app"
}

// newExampleCredentials runs baton cluster init. Unlike initCluster, it works in parallel tests.
func newExampleCredentials(t *testing.T) *exampleCredentials {
	dir := t.TempDir()
	cmd := command("cluster", "init", "prod", "--nodes", "n1=127.0.0.1,n2=127.0.0.2,n3=127.0.0.3", "--zk", "127.0.0.1")
	cmd.Dir = dir
	cmd.Env = append(cleanEnv(), "XDG_CONFIG_HOME="+filepath.Join(dir, "config"))
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	password := regexp.MustCompile(`only once:\s+(\S+)`).FindSubmatch(out)
	require.NotNil(t, password, "%s", out)
	return &exampleCredentials{dir: filepath.Join(dir, "prod"), password: string(password[1])}
}

func (k *exampleCredentials) path(name string) string {
	return filepath.Join(k.dir, filepath.FromSlash(name))
}

// passwordEnv returns the variables with which an example uses TLS and logs in with a password.
func (k *exampleCredentials) passwordEnv() []string {
	return []string{"TLS_CA=" + k.path("ca.crt"), "BROKER_USER=app", "BROKER_PASSWORD=" + k.password}
}

// certificateEnv is like passwordEnv for a client certificate.
func (k *exampleCredentials) certificateEnv() []string {
	return []string{"TLS_CA=" + k.path("ca.crt"), "TLS_CERT=" + k.path("operator/tls.crt"), "TLS_KEY=" + k.path("operator/tls.key")}
}

// recordingCluster copies each message of the examples to the queue "record". A test can therefore check what the
// broker has stored without relying on the output of an example.
type recordingCluster struct {
	*cluster.Cluster
	credentials *exampleCredentials // nil if the cluster needs neither TLS nor a login
}

const recordRoutes = `routes:
  - {from: /queue/tasks, to: [/queue/record]}
  - {from: /queue/browser.>, to: [/queue/record]}
`

func launchRecording(t *testing.T, k *exampleCredentials, edit func(*cluster.Config)) recordingCluster {
	return recordingCluster{credentials: k, Cluster: launch(t, func(cfg *cluster.Config) {
		cfg.Policies = recordRoutes
		if k != nil {
			operator, err := certs.Open(certs.FilesIn(k.path("operator")), "", nil)
			require.NoError(t, err)
			cfg.NodeArgs = []string{"--tls", k.path("{node}"), "--users", k.path("users.yaml")}
			cfg.Admin = adminapi.NewHTTPClient(adminapi.HTTPConfig{TLS: operator.NodeClientConfig("")})
		}
		if edit != nil {
			edit(cfg)
		}
	})}
}

// requireRecord checks that every message of a queue is acknowledged, and that the broker has stored exactly the
// given bodies, in that order.
func (c recordingCluster) requireRecord(t *testing.T, queue string, bodies []string) {
	t.Helper()
	depths := map[string]int{}
	await(t, "every message is stored and acknowledged", func() bool {
		queues, err := c.Queues(t.Context())
		for _, q := range queues {
			depths[q.Name] = int(q.Depth)
		}
		return err == nil && depths[queue] == 0 && depths["record"] >= len(bodies)
	})
	require.Equal(t, len(bodies), depths["record"], "a resent message was stored twice")
	require.Zero(t, depths["DLQ"], "dead letters")

	// The command gets only the leader's address, because it would wait for a frozen node.
	target := []string{"--uri", stompOf(t, c.Cluster, leaderOf(t, c.Cluster))}
	if k := c.credentials; k != nil {
		target = []string{"--uri", "stomp+ssl://" + target[1], "--ca", k.path("ca.crt"), "--cert", k.path("operator/tls.crt")}
	}
	record := baton(t, "", append([]string{"receive", "record", "--count", strconv.Itoa(len(bodies))}, target...)...)
	require.Zero(t, record.code, record.stderr)
	require.Equal(t, strings.Join(bodies, "\n")+"\n", record.stdout)
}

// freezeLeader stops the leader's process until the test ends.
func freezeLeader(t *testing.T, c *cluster.Cluster) {
	require.NoError(t, c.WaitHealthy(within(t)))
	require.NoError(t, c.Do(t.Context(), "pause", leaderOf(t, c)))
}

// taskBodies returns the message bodies with the numbers from first to end-1.
func taskBodies(first, end int) (bodies []string) {
	for i := first; i < end; i++ {
		bodies = append(bodies, fmt.Sprint("task ", i))
	}
	return bodies
}

// surviveKillAndFreeze runs the producer and the consumer together. It kills one leader and freezes the next.
func (e example) surviveKillAndFreeze(t *testing.T, c recordingCluster) {
	brokers := e.brokers(c.Cluster, c.credentials != nil)
	produce, consume := e.command("produce"), e.command("consume")
	stdin, err := produce.StdinPipe()
	require.NoError(t, err)
	producer, waitProducer := e.start(t, brokers, produce)
	consumer, waitConsumer := e.start(t, brokers, consume)

	// feed keeps the input ahead of the producer, so that a fault interrupts a send.
	var bodies []string
	feed := func() (confirmed int) {
		confirmed = producer.count()
		for _, body := range taskBodies(len(bodies), confirmed+50) {
			bodies = append(bodies, body)
			_, _ = io.WriteString(stdin, body+"\n") // catchUp reports a producer that has exited
		}
		return confirmed
	}
	catchUp := func(when string) {
		feed()
		producer.awaitCount(t, "the producer sends "+when, len(bodies))
		consumer.awaitCount(t, "the consumer receives "+when, len(bodies))
	}
	catchUp("at the start")

	feed()
	failOverInDoubt(t, c.Cluster, feed)
	catchUp("after the kill")

	require.NoError(t, c.WaitHealthy(within(t)))
	producer.awaitCount(t, "the producer sends before the freeze", feed()+1)
	freezeLeader(t, c.Cluster)
	feed()
	producer.awaitCount(t, "the producer sends after the freeze", len(bodies))
	catchUp("after the freeze")

	require.NoError(t, stdin.Close())
	require.NoError(t, waitProducer(), "exit status of the producer")
	require.ElementsMatch(t, bodies, slices.Collect(maps.Keys(producer.bodies)), "confirmed messages")
	require.Zero(t, producer.repeated, "repeated confirmations")
	c.requireRecord(t, "tasks", bodies)
	require.NoError(t, consume.Process.Kill())
	_ = waitConsumer() // reports the signal
	require.ElementsMatch(t, bodies, slices.Collect(maps.Keys(consumer.bodies)), "received messages")
}

var clientExamples = map[string]func(*testing.T) example{
	"Python from Debian": pythonExample,
	"Python from PyPI":   pyPIExample,
	"Node.js":            nodeExample,
	"Go":                 goExample,
	"JMS":                jmsExample,
	"Spring Boot":        springBootExample,
}

// TestClientExamples runs each example with TLS and a login. One of them logs in with a client certificate.
func TestClientExamples(t *testing.T) {
	batontest.Long(t, "launches a cluster per example")
	t.Parallel()
	for name, prepare := range clientExamples {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e, credentials := prepare(t), newExampleCredentials(t)
			login := credentials.passwordEnv()
			if name == "Python from Debian" {
				login = credentials.certificateEnv()
			}
			e.env = append(e.env, login...)
			e.surviveKillAndFreeze(t, launchRecording(t, credentials, nil))
		})
	}
}

func TestClientExamplesWithoutTLS(t *testing.T) {
	batontest.Exhaustive(t, "repeats TestClientExamples with the settings of the demo")
	t.Parallel()
	for name, prepare := range clientExamples {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			prepare(t).surviveKillAndFreeze(t, launchRecording(t, nil, nil))
		})
	}
}

// TestExamplesExitAfterAPermanentError checks that the producers do not retry forever.
func TestExamplesExitAfterAPermanentError(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	credentials := newExampleCredentials(t)
	c := launchRecording(t, credentials, nil)
	for _, name := range []string{"Python from PyPI", "Node.js", "Go"} {
		t.Run(name, func(t *testing.T) {
			e := clientExamples[name](t)
			for setting, want := range map[string]string{
				"BROKER_PASSWORD=wrong": "authentication failed",
				"TLS_CA=absent.crt":     "absent.crt",
			} {
				e.requireFailure(t, "hello\n", want, append(credentials.passwordEnv(), setting, "BROKERS="+uri(c.Cluster))...)
			}
		})
	}
}

// requireFailure runs the producer with more environment variables. It must print want, and exit with status 1.
func (e example) requireFailure(t *testing.T, input, want string, env ...string) {
	t.Helper()
	producer := e.command("produce")
	cmd := exec.CommandContext(within(t), producer.Path, producer.Args[1:]...)
	cmd.Env = slices.Concat(os.Environ(), e.env, env)
	cmd.Stdin = strings.NewReader(input)
	out, _ := cmd.CombinedOutput()
	require.Equal(t, 1, cmd.ProcessState.ExitCode(), "%.2000s", out)
	require.Contains(t, string(out), want)
}
