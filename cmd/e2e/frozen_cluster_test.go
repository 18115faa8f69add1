package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/protocol/stomp"
	"baton/node/protocol/stompserver/stomptest"
	"baton/zkclient/devserver"
)

// Values that TestFreeze stores in a set.
const (
	frozenPasscode = "only-for-tests" // password of the user ann
	frozenXID      = "7:67:62"
	frozenEpochs   = 2
)

var frozenNodes = []string{"n1", "n2", "n3"}

// frozenSelectors holds the selectors of the durable subscriptions by name. Double quotes mark a property name.
// The first set has that name without the parentheses, which a new subscription needs.
// The slow selector makes the broker store a message with a long note unfiltered.
var frozenSelectors = map[string]string{
	"literal": `region = 'eu'`,
	"quoted":  `region = ("eu")`,
	"slow":    `region = 'eu' OR REGEX('a{0,200}b', note)`,
}

// Offsets of a node's ports.
const (
	frozenAdminPort = iota
	frozenStompPort
	frozenOpenWirePort
	frozenReplPort
	frozenPorts
)

const (
	frozenPoll = 20 * time.Millisecond
	frozenEnd  = "end" // body of the message after the last one that a consumer expects
)

// frozenNewMessage lists the headers that differ between runs in a message that the test sends.
var frozenNewMessage = []string{"message-id", "timestamp", "baton-sent-dedup-id"}

// initCluster runs "baton cluster init" for the directory "frozen". Flags replace the addresses when a node starts.
func (s *frozenSet) initCluster(t *testing.T) {
	s.run(t, "", "cluster", "init", "frozen", "--nodes", "n1=127.0.0.1,n2=127.0.0.2,n3=127.0.0.3",
		"--zk", "127.0.0.1", "--san", "127.0.0.1")
}

// replaceCertificates gives the nodes and the context new certificates, because the stored ones expire.
func (s *frozenSet) replaceCertificates(t *testing.T) {
	fresh := &frozenSet{dir: t.TempDir()}
	fresh.initCluster(t)
	for _, dir := range []string{"frozen/n1", "frozen/n2", "frozen/n3", frozenContext} {
		for _, name := range []string{"ca.crt", "tls.crt", "tls.key"} {
			require.NoError(t, os.WriteFile(s.path(dir, name), readFrozen(t, fresh.path(dir, name)), 0o600))
		}
	}
}

// startZooKeeper serves the set's znodes until the test ends.
func (s *frozenSet) startZooKeeper(t *testing.T, address string) {
	server, err := devserver.Start(devserver.Config{Listen: address, DataDir: s.path("zookeeper")})
	require.NoError(t, err)
	t.Cleanup(func() { server.Close() })
}

// frozenCluster runs nodes with the configuration files of a set.
type frozenCluster struct {
	*frozenSet
	zk     string
	nodes  []string
	base   int         // first port
	exited chan string // receives the ID of each node that exits
	stops  []func()    // each stops one node, and waits for its exit
}

func (c *frozenCluster) address(node, port int) string {
	return batontest.Loopback(c.base + node*frozenPorts + port)
}

func (c *frozenCluster) addresses(port int) (all []string) {
	for i := range c.nodes {
		all = append(all, c.address(i, port))
	}
	return all
}

// startCluster runs nodes until the test ends, with data directories below dir.
func (s *frozenSet) startCluster(t *testing.T, zk, dir string, nodes ...string) *frozenCluster {
	c := &frozenCluster{
		frozenSet: s,
		zk:        zk,
		nodes:     nodes,
		base:      batontest.ReservePorts(t, len(nodes)*frozenPorts),
		exited:    make(chan string, len(nodes)),
	}
	for i, id := range c.nodes {
		cmd := command("node", "run", "--config", c.path("frozen", id, "baton.yaml"), "--data-dir", c.path(dir, id),
			"--zk", c.zk, "--replicas", fmt.Sprint(len(c.nodes)), "--election-timeout", silence.String(),
			"--listen-admin", c.address(i, frozenAdminPort), "--listen-stomp", c.address(i, frozenStompPort),
			"--listen-openwire", c.address(i, frozenOpenWirePort), "--listen-repl", c.address(i, frozenReplPort))
		var log bytes.Buffer
		cmd.Env = cleanEnv()
		cmd.Stderr = &log
		require.NoError(t, cmd.Start())
		var running sync.WaitGroup
		running.Go(func() {
			_ = cmd.Wait()
			c.exited <- id
		})
		c.stops = append(c.stops, func() {
			_ = cmd.Process.Signal(syscall.SIGTERM)
			running.Wait()
		})
		t.Cleanup(func() {
			c.stops[i]()
			if t.Failed() {
				t.Logf("log of %s:\n%s", id, &log)
			}
		})
	}
	return c
}

// await waits until each node answers a GET request with the status 200.
func (c *frozenCluster) await(t *testing.T, path string) {
	t.Helper()
	ctx := within(t)
	for i := 0; i < len(c.nodes); {
		select {
		case id := <-c.exited:
			t.Fatalf("%s has exited", id)
		case <-ctx.Done():
			t.Fatalf("%s does not pass %s", c.nodes[i], path)
		case <-time.After(frozenPoll):
		}
		status, _ := c.request(t, i, path)
		if status == http.StatusOK {
			i++
		}
	}
}

// request sends a GET request to a node's admin API. The status is 0 if the node does not respond.
func (c *frozenCluster) request(t *testing.T, node int, path string) (status int, body json.RawMessage) {
	request, err := http.NewRequestWithContext(within(t), http.MethodGet, "http://"+c.address(node, frozenAdminPort)+path, nil)
	require.NoError(t, err)
	request.SetBasicAuth("ann", frozenPasscode)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, nil
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, body
}

// get is like request, but requires success, and returns the decoded JSON.
func (c *frozenCluster) get(t *testing.T, node int, path string) any {
	t.Helper()
	status, body := c.request(t, node, path)
	require.Equal(t, http.StatusOK, status, "%s: %s", path, body)
	return plainJSON(t, body)
}

// findLeader returns the index of the leader.
func (c *frozenCluster) findLeader(t *testing.T) int {
	t.Helper()
	for i := range c.nodes {
		status, _ := c.request(t, i, "/leaderz")
		if status == http.StatusOK {
			return i
		}
	}
	t.Fatal("no node is the leader")
	return 0
}

// command runs a command with the set's context, and returns its output.
func (c *frozenCluster) command(t *testing.T, args ...string) string {
	t.Helper()
	return c.run(t, "", append(args, "--cluster", "frozen", "--endpoints", strings.Join(c.addresses(frozenAdminPort), ","))...)
}

// ask is like command, but returns the decoded JSON output.
func (c *frozenCluster) ask(t *testing.T, args ...string) any {
	t.Helper()
	return plainJSON(t, json.RawMessage(c.command(t, append(args, "-o", "json")...)))
}

// connect returns a STOMP connection of the user ann, which lasts until the test ends.
func (c *frozenCluster) connect(t *testing.T, headers ...string) *stomptest.Conn {
	t.Helper()
	var conn *stomptest.Conn
	require.EventuallyWithT(t, func(t *assert.CollectT) { // a new leader may not have opened its port yet
		var err error
		conn, err = stomptest.Dial(c.addresses(frozenStompPort), append(headers, "login:ann", "passcode:"+frozenPasscode)...)
		require.NoError(t, err)
	}, patience, frozenPoll)
	t.Cleanup(conn.Close)
	return conn
}

// send sends a message with STOMP. The headers have the form "name:value".
func (c *frozenCluster) send(t *testing.T, destination, body string, headers ...string) {
	t.Helper()
	require.NoError(t, c.connect(t).Request(stomp.CmdSend, body, append(headers, "destination:"+destination)...))
}

// consume returns all messages of a queue in the order of their delivery.
func (c *frozenCluster) consume(t *testing.T, queue string) []map[string]any {
	t.Helper()
	c.send(t, queue, frozenEnd, "priority:0")
	return receiveUntilEnd(t, c.connect(t), queue)
}

// receiveUntilEnd subscribes, and returns the result of readUntilEnd.
func receiveUntilEnd(t *testing.T, conn *stomptest.Conn, destination string, headers ...string) []map[string]any {
	t.Helper()
	require.NoError(t, conn.Request(stomp.CmdSubscribe, "", append(headers, "id:1", "destination:"+destination)...))
	return readUntilEnd(t, conn)
}

// readUntilEnd returns the bodies and headers of the messages before [frozenEnd].
func readUntilEnd(t *testing.T, conn *stomptest.Conn) []map[string]any {
	t.Helper()
	messages := []map[string]any{}
	for {
		frame, err := conn.Next()
		require.NoError(t, err)
		require.Equal(t, stomp.CmdMessage, frame.Command, frame.Get("message"))
		if string(frame.Body) == frozenEnd {
			return messages
		}
		message := map[string]any{"body": fmt.Sprintf("%q", frame.Body)}
		for _, h := range frame.Headers {
			message[h.Name] = frame.Get(h.Name)
		}
		delete(message, "ack") // these headers describe the delivery
		delete(message, "redelivered")
		messages = append(messages, message)
	}
}
