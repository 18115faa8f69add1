package e2e

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/node/adminapi"
	"baton/node/auth/certs"
)

const (
	relayUser     = "chat"
	relayPassword = "a long ${password}"
)

// TestSpringRelayExample runs the example with TLS, a login and the policy of the manual. The test has the
// role of the browsers.
func TestSpringRelayExample(t *testing.T) {
	batontest.Long(t, "launches a cluster and a JVM")
	t.Parallel()
	r := startSpringRelay(t)
	c := r.cluster
	browser := r.awaitSessions(t, "the start")

	// The system session tries the other nodes before it returns to the leader.
	r.disconnectSystemSession(t)
	browser.awaitClose(t)
	browser = r.awaitSessions(t, "a disconnect")

	require.NoError(t, c.WaitHealthy(within(t)))
	killed := leaderOf(t, c)
	require.NoError(t, c.Do(t.Context(), "kill", killed))
	browser.awaitClose(t)
	browser = r.awaitSessions(t, "a kill")
	require.NoError(t, c.Start(killed))

	require.NoError(t, c.WaitHealthy(within(t)))
	frozen := leaderOf(t, c)
	require.NoError(t, c.Do(t.Context(), "pause", frozen))
	browser.awaitClose(t)
	browser = r.awaitSessions(t, "a freeze")

	// The frozen node is now on the way back to the leader.
	r.disconnectSystemSession(t)
	browser.awaitClose(t)
	browser = r.awaitSessions(t, "a disconnect during the freeze")
	require.NoError(t, c.Resume(frozen))
	browser.close()

	r.checkQueueRemoval(t)
	require.Zero(t, r.impostor.completed.Load(), "the relay accepted a certificate for another host")
	require.Positive(t, r.impostor.failed.Load(), "the relay tries the server with the wrong host name")
}

// springRelay is the running example and its cluster.
type springRelay struct {
	cluster  *cluster.Cluster
	impostor *relayImpostor
	url      string // WebSocket endpoint
}

func startSpringRelay(t *testing.T) *springRelay {
	example := filepath.Join(docsDir, "examples", "spring-relay", "src", "main")
	java := javac(t, filepath.Join(example, "java", "example"), "spring-relay")
	dir := initRelayCluster(t)
	r := &springRelay{impostor: startRelayImpostor(t, filepath.Join(dir, "n1"))}
	operator, err := certs.Open(certs.FilesIn(filepath.Join(dir, "operator")), "", nil)
	require.NoError(t, err)
	r.cluster = launch(t, func(cfg *cluster.Config) {
		cfg.Admin = adminapi.NewHTTPClient(adminapi.HTTPConfig{TLS: operator.NodeClientConfig("")})
		cfg.DataDir = memoryDir(t)
		cfg.ElectionTimeout = 3 * time.Second // the election ends before the relay leaves a frozen leader
		cfg.Policies = relayPolicy(t)
		cfg.NodeArgs = []string{"--tls", filepath.Join(dir, "{node}"), "--users", filepath.Join(dir, "users.yaml")}
	})

	log, err := os.Create(filepath.Join(t.TempDir(), "output"))
	require.NoError(t, err)
	defer log.Close()
	output := func() []byte {
		text, _ := os.ReadFile(log.Name())
		return text
	}
	cmd := java("example.Application", "--spring.config.location="+filepath.Join(example, "resources", "application.properties"),
		"--server.port=0", "--server.tomcat.basedir="+t.TempDir(), "--logging.level.org.springframework.boot.tomcat=info")
	cmd.Env = append(os.Environ(), "BROKERS="+r.impostor.address+","+strings.Join(r.cluster.StompAddresses(), ","),
		"BROKER_USER="+relayUser, "BROKER_PASSWORD="+relayPassword, "TLS_CA="+filepath.Join(dir, "ca.crt"))
	cmd.Stdout = log
	cmd.Stderr = log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("output of the example:\n%s", output())
		}
	})
	started := regexp.MustCompile(`Tomcat started on port (\d+) `)
	require.Eventually(t, func() bool { return started.Match(output()) }, 3*patience, 100*time.Millisecond, "the example starts")
	r.url = fmt.Sprintf("ws://127.0.0.1:%s/stomp", started.FindSubmatch(output())[1])
	return r
}

// initRelayCluster returns a cluster directory with certificates and the relay's user. Unlike initCluster,
// it works in a parallel test.
func initRelayCluster(t *testing.T) string {
	dir := t.TempDir()
	run := func(input string, args ...string) {
		cmd := command(args...)
		cmd.Dir = dir
		cmd.Env = append(cleanEnv(), "XDG_CONFIG_HOME="+filepath.Join(dir, "config"))
		cmd.Stdin = strings.NewReader(input)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	const destinations = "/topic/chat,/queue/session.>"
	run("", "cluster", "init", "prod", "--nodes", "n1=127.0.0.1,n2=127.0.0.2,n3=127.0.0.3", "--san", "127.0.0.1", "--zk", "127.0.0.1")
	run(relayPassword+"\n", "user", "add", relayUser, "--users", "prod/users.yaml", "--own-passcode",
		"--send", destinations, "--receive", destinations)
	return filepath.Join(dir, "prod")
}

// relayPolicy returns the policy of the manual with shorter times.
func relayPolicy(t *testing.T) string {
	blocks := codeBlocks(manualSection(t, "examples/README.md", "Spring STOMP broker relay"))
	i := slices.IndexFunc(blocks, func(b codeBlock) bool { return b.language == "yaml" })
	require.NotEqual(t, -1, i, "the section has no policy")
	return strings.ReplaceAll(blocks[i].text, "10m", "2s") + "\n"
}

// relayImpostor is a TLS server with a certificate of the cluster that does not name its address.
type relayImpostor struct {
	address           string
	completed, failed atomic.Int32 // handshakes
}

func startRelayImpostor(t *testing.T, nodeDir string) *relayImpostor {
	cert, err := tls.LoadX509KeyPair(filepath.Join(nodeDir, "tls.crt"), filepath.Join(nodeDir, "tls.key"))
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.9:0")
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	s := &relayImpostor{address: ln.Addr().String()}
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			if tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{cert}}).HandshakeContext(t.Context()) == nil {
				s.completed.Add(1)
			} else {
				s.failed.Add(1)
			}
			conn.Close()
		}
	}()
	return s
}

// disconnectSystemSession makes the leader close the only connection that uses heartbeats.
func (r *springRelay) disconnectSystemSession(t *testing.T) {
	t.Helper()
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		api, err := r.cluster.LeaderAPI()
		require.NoError(collect, err)
		connections, err := api.Connections(t.Context(), "")
		require.NoError(collect, err)
		i := slices.IndexFunc(connections, func(c adminapi.Connection) bool { return c.Activity.BrokerHeartbeatMS > 0 })
		require.NotEqual(collect, -1, i)
		require.NoError(collect, api.Disconnect(t.Context(), connections[i].ID, 0))
	}, patience, 200*time.Millisecond, "the leader disconnects the system session")
}

// awaitSessions waits until several new browser sessions in a row can chat, and returns the last one.
// A relay that uses the addresses in turn never reaches that number.
func (r *springRelay) awaitSessions(t *testing.T, after string) (last *relaySession) {
	t.Helper()
	const inARow = 5
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		for i := range inARow {
			s, err := r.openSession(t.Context(), "/topic/chat", "/user/queue/session.reply")
			require.NoError(collect, err, "session %d", i)
			text := rand.Text()
			err = s.chat(t.Context(), text, text, "sent "+text)
			if err != nil || i < inARow-1 {
				s.close()
			}
			require.NoError(collect, err, "session %d", i)
			last = s
		}
	}, patience, 200*time.Millisecond, "browser sessions work after %s", after)
	t.Cleanup(last.close)
	return last
}

// checkQueueRemoval leaves a reply unread, and waits until the policy has removed the queues of all sessions.
func (r *springRelay) checkQueueRemoval(t *testing.T) {
	queues := func(collect *assert.CollectT) []adminapi.Queue {
		list, err := r.cluster.Queues(t.Context())
		require.NoError(collect, err)
		return list
	}
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		s, err := r.openSession(t.Context(), "/topic/chat")
		require.NoError(collect, err)
		defer s.close()
		require.NoError(collect, s.chat(t.Context(), "unread", "unread"))
		require.True(collect, slices.ContainsFunc(queues(collect), func(q adminapi.Queue) bool {
			return strings.HasPrefix(q.Name, "session.reply-user") && q.Depth > 0 && q.Consumers == 0
		}))
	}, patience, 200*time.Millisecond, "the queue of a session holds an unread reply")
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		require.Empty(collect, queues(collect))
	}, patience, 200*time.Millisecond, "no queue of a session and no dead-letter queue remains")
}

// relaySession is the STOMP session of a browser. It uses no heartbeats.
type relaySession struct{ conn *websocket.Conn }

// relayAttempt limits the wait for a frame that may be lost or may have expired. The caller then tries a new session.
const relayAttempt = patience / 4

func (r *springRelay) openSession(ctx context.Context, subscriptions ...string) (*relaySession, error) {
	ctx, cancel := context.WithTimeout(ctx, relayAttempt)
	defer cancel()
	conn, _, err := websocket.Dial(ctx, r.url, nil)
	if err != nil {
		return nil, err
	}
	s := &relaySession{conn}
	err = s.exchange(ctx, "CONNECT\naccept-version:1.2\n\n", "CONNECTED\n")
	for i := 0; err == nil && i < len(subscriptions); i++ {
		err = s.exchange(ctx, fmt.Sprintf("SUBSCRIBE\nid:%d\nreceipt:%[1]d\ndestination:%s\n\n", i, subscriptions[i]), "RECEIPT\n")
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// chat sends text to the application, and waits for messages with the given bodies.
func (s *relaySession) chat(ctx context.Context, text string, bodies ...string) error {
	var want []string
	for _, body := range bodies {
		want = append(want, "\n\n"+body+"\x00")
	}
	return s.exchange(ctx, "SEND\ndestination:/app/chat\n\n"+text, want...)
}

// exchange sends a frame, and reads until each wanted text has occurred in a frame.
func (s *relaySession) exchange(ctx context.Context, frame string, want ...string) error {
	ctx, cancel := context.WithTimeout(ctx, relayAttempt)
	defer cancel()
	if err := s.conn.Write(ctx, websocket.MessageText, []byte(frame+"\x00")); err != nil {
		return err
	}
	for len(want) > 0 {
		_, reply, err := s.conn.Read(ctx)
		if err != nil {
			return fmt.Errorf("wait for %q: %w", want, err)
		}
		if strings.HasPrefix(string(reply), "ERROR\n") {
			return fmt.Errorf("wait for %q: received %q", want, reply)
		}
		want = slices.DeleteFunc(want, func(text string) bool { return strings.Contains(string(reply), text) })
	}
	return nil
}

// awaitClose waits until the relay closes the session, although the browser sends nothing.
func (s *relaySession) awaitClose(t *testing.T) {
	t.Helper()
	ctx := within(t)
	for {
		if _, _, err := s.conn.Read(ctx); err != nil {
			require.NoError(t, ctx.Err(), "the relay keeps a browser session of the previous node")
			return
		}
	}
}

func (s *relaySession) close() { _ = s.conn.CloseNow() }
