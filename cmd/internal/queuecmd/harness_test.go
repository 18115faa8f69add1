package queuecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/singlenode"
	"baton/cmd/internal/cli"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/client"
)

// deadLetterQueue receives the messages that a client of a testNode rejects.
const deadLetterQueue = "ActiveMQ.DLQ"

// A testNode is a cluster of one node. The commands reach its admin API through a proxy.
type testNode struct {
	t               *testing.T
	admin           *adminapi.Client // bypasses the proxy
	proxy           string
	leader          http.Handler // forwards a request to the node
	stomp, openWire string
	producer        *client.Client
	overrides       atomic.Pointer[http.ServeMux] // the requests that the proxy answers itself
}

func startNode(t *testing.T) *testNode {
	return startNodeWith(t, node.Config{Like: "activemq"}) // a NACK dead-letters the message
}

func startNodeWith(t *testing.T, cfg node.Config) *testNode {
	cfg.Sync = "quorum_mem"
	running := singlenode.Start(t, cfg)
	n := &testNode{t: t, admin: running.Admin, stomp: running.STOMP, openWire: running.OpenWire}
	n.overrides.Store(http.NewServeMux())
	n.leader = httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.admin.Address})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler, pattern := n.overrides.Load().Handler(r)
		if pattern == "" {
			handler = n.leader
		}
		handler.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	n.proxy = proxy.Listener.Addr().String()
	n.producer = n.connect(client.Config{Name: "producer"})
	return n
}

func (n *testNode) await(what string, done func() bool) {
	n.t.Helper()
	require.Eventually(n.t, done, time.Minute, time.Millisecond, what)
}

// override makes the proxy answer the requests that match a pattern of [http.ServeMux]. It ends the previous override.
func (n *testNode) override(pattern string, handler http.HandlerFunc) {
	mux := http.NewServeMux()
	mux.Handle(pattern, handler)
	n.overrides.Store(mux)
}

// failWith returns a handler that responds with an error of the admin API.
func failWith(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(map[string]string{"code": code, "error": "injected", "message": "injected"})
	}
}

// connect returns a connected client that never reconnects.
func (n *testNode) connect(cfg client.Config) *client.Client {
	var dialed atomic.Bool
	cfg.Addresses = []string{n.stomp}
	cfg.ConnectTimeout, cfg.HeartBeat = time.Minute, -1
	cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if dialed.Swap(true) {
			return nil, net.ErrClosed
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	c, err := client.Dial(n.t.Context(), cfg)
	require.NoError(n.t, err)
	n.t.Cleanup(func() { c.Close() })
	return c
}

// send sends one message for each body. Its header kind repeats the body.
func (n *testNode) send(to string, bodies ...string) {
	n.t.Helper()
	for _, body := range bodies {
		_, err := n.producer.Send(n.t.Context(), to, "text/plain", []byte(body), map[string]string{"kind": body, "persistent": "true"})
		require.NoError(n.t, err)
	}
}

// schedule sends a message that is due in an hour.
func (n *testNode) schedule(to, body string) {
	headers := map[string]string{"AMQ_SCHEDULED_DELAY": "3600000", "persistent": "true"}
	_, err := n.producer.Send(n.t.Context(), to, "text/plain", []byte(body), headers)
	require.NoError(n.t, err)
}

// subscribe starts a consumer with a prefetch of 1. The result ends it, and returns when the broker has removed it.
func (n *testNode) subscribe(c *client.Client, from string, handle func(*client.Message), opts ...client.Option) (leave func()) {
	sub, err := c.Subscribe(n.t.Context(), from, client.AckIndividual, 1, handle, opts...)
	require.NoError(n.t, err)
	return func() {
		require.NoError(n.t, sub.Close()) // awaits no receipt, so a request on the same connection must follow
		_, err := c.Send(n.t.Context(), "/topic/barrier", "", nil, nil)
		require.NoError(n.t, err)
	}
}

// hold starts a consumer, and returns its first message.
func (n *testNode) hold(queue string) (leave func(), first *client.Message) {
	received := make(chan *client.Message, 2)
	leave = n.subscribe(n.producer, queue, func(m *client.Message) { received <- m })
	return leave, <-received
}

// deadLetter sends a message to an empty queue, and rejects it.
func (n *testNode) deadLetter(queue, body string) {
	n.send(queue, body)
	leave, m := n.hold(queue)
	require.NoError(n.t, m.Nack(n.t.Context()))
	leave()
	n.await("the message is a dead letter", func() bool { return strings.Contains(n.queues()[deadLetterQueue], body) })
}

// subscribeDurably creates a durable subscription to /topic/news that has no consumer.
func (n *testNode) subscribeDurably(clientID, name string) {
	option := client.WithHeader("activemq.subscriptionName", name)
	c := n.connect(client.Config{ClientID: clientID})
	defer c.Close() // releases the client ID
	leave := n.subscribe(c, "/topic/news", func(*client.Message) {}, option)
	leave()
}

// contents maps the name of each queue to its bodies, which spaces separate.
type contents = map[string]string

func (n *testNode) queues() contents {
	queues, err := n.admin.CurrentQueues(n.t.Context())
	require.NoError(n.t, err)
	all := contents{}
	for _, q := range queues {
		page, err := n.admin.Browse(n.t.Context(), q.Name, adminapi.Browse{Limit: adminapi.BrowseLimitMax, Body: 100})
		if adminapi.CodeOf(err) == adminapi.CodeNoQueue { // the list can still have a deleted queue
			continue
		}
		require.NoError(n.t, err)
		all[destination.DisplayQueue(q.Name)] = joinFields(page.Messages, func(m adminapi.Message) string { return m.Text })
	}
	return all
}

func (n *testNode) schedules() []adminapi.Schedule {
	page, err := n.admin.Schedules(n.t.Context(), adminapi.ListSchedules{Limit: adminapi.BrowseLimitMax, Body: 100})
	require.NoError(n.t, err)
	return page.Schedules
}

func (n *testNode) scheduledBodies() string {
	return joinFields(n.schedules(), func(s adminapi.Schedule) string { return s.Text })
}

// clients returns the names of the connected clients.
func (n *testNode) clients() string {
	list, err := n.admin.Connections(n.t.Context(), "")
	require.NoError(n.t, err)
	list = slices.DeleteFunc(list, func(c adminapi.Connection) bool { return c.DisplayName() == "" }) // omits those of the commands
	slices.SortFunc(list, func(a, b adminapi.Connection) int { return cmp.Compare(a.ID, b.ID) })
	return joinFields(list, adminapi.Connection.DisplayName)
}

func joinFields[T any](list []T, field func(T) string) string {
	var fields []string
	for _, item := range list {
		fields = append(fields, field(item))
	}
	return strings.Join(fields, " ")
}

// execute runs a command line against the node, and returns its exit code. It prints the error to stderr.
func (n *testNode) execute(line string, stdin io.Reader, stdout, stderr io.Writer) int {
	root := &cobra.Command{SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(SendCommand(), ReceiveCommand())
	for name, commands := range map[string][]*cobra.Command{
		"queue": QueueCommands(), "schedule": ScheduleCommands(), "subscription": SubscriptionCommands(),
		"client": ClientCommands(), "transaction": TransactionCommands(),
	} {
		group := &cobra.Command{Use: name}
		group.AddCommand(commands...)
		root.AddCommand(group)
	}
	args := strings.Fields(line)
	cmd, _, err := root.Find(args)
	require.NoError(n.t, err)
	switch {
	case cmd.Flag("uri") != nil:
		args = append(args, "--uri", n.stomp)
	case cmd.Flag("endpoints") != nil:
		args = append(args, "--endpoints", n.proxy)
	}
	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	if err := root.ExecuteContext(n.t.Context()); err != nil {
		fmt.Fprintln(stderr, err)
		return cli.ExitCodeOf(n.t.Context(), err, cli.ExitFailure)
	}
	return cli.ExitOK
}

// A transcript collects the output of a command, and calls onPrompt when the command asks its question.
type transcript struct {
	mu       sync.Mutex
	text     strings.Builder
	onPrompt func()
}

func (w *transcript) Write(p []byte) (int, error) {
	if strings.HasSuffix(string(p), "[y/N] ") {
		w.onPrompt()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(p)
}

func (w *transcript) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.String()
}

// run runs a command line without a terminal. It checks the exit code, and that the output has all texts. It returns the output.
func (n *testNode) run(line string, code int, texts ...string) string {
	n.t.Helper()
	return n.runWith(strings.NewReader(""), &transcript{}, line, code, texts...)
}

func (n *testNode) runWith(stdin io.Reader, out *transcript, line string, code int, texts ...string) string {
	n.t.Helper()
	require.Equal(n.t, code, n.execute(line, stdin, out, out), "%s: %s", line, out)
	for _, text := range texts {
		require.Contains(n.t, out.String(), text, line)
	}
	return out.String()
}

// answer is like run on a terminal. It calls change, which may be nil, while the prompt is open, and then types the reply.
func (n *testNode) answer(reply string, change func(), line string, code int, texts ...string) string {
	n.t.Helper()
	keyboard, tty, err := pty.Open()
	require.NoError(n.t, err)
	defer keyboard.Close()
	defer tty.Close()
	out := &transcript{onPrompt: func() {
		if change != nil {
			change()
		}
		fmt.Fprintln(keyboard, reply)
	}}
	return n.runWith(tty, out, line, code, texts...)
}
