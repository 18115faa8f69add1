package operation

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/singlenode"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/client"
)

// deadLetterQueue receives the messages that a client of a testLeader rejects.
const deadLetterQueue = "ActiveMQ.DLQ"

// A testLeader is a cluster of one node.
type testLeader struct {
	t        *testing.T
	admin    *adminapi.Client
	stomp    string
	producer *client.Client
}

func startLeader(t *testing.T) *testLeader {
	running := singlenode.Start(t, node.Config{Sync: "quorum_mem", Like: "activemq"}) // a NACK dead-letters the message
	l := &testLeader{t: t, admin: running.Admin, stomp: running.STOMP}
	l.producer = l.connect("")
	return l
}

func (l *testLeader) connect(clientID string) *client.Client {
	c, err := client.Dial(l.t.Context(), client.Config{Addresses: []string{l.stomp}, ClientID: clientID, HeartBeat: -1})
	require.NoError(l.t, err)
	l.t.Cleanup(func() { c.Close() })
	return c
}

func (l *testLeader) send(to string, bodies ...string) {
	for _, body := range bodies {
		_, err := l.producer.Send(l.t.Context(), to, "text/plain", []byte(body), map[string]string{"persistent": "true"})
		require.NoError(l.t, err)
	}
}

// schedule sends a message that is due in an hour.
func (l *testLeader) schedule(to string) {
	_, err := l.producer.Send(l.t.Context(), to, "", nil, map[string]string{"AMQ_SCHEDULED_DELAY": "3600000", "persistent": "true"})
	require.NoError(l.t, err)
}

// subscribe starts a consumer with a prefetch of 1. The result ends it, and returns when the broker has removed it.
func (l *testLeader) subscribe(c *client.Client, from string, handle func(*client.Message), opts ...client.Option) (leave func()) {
	sub, err := c.Subscribe(l.t.Context(), from, client.AckIndividual, 1, handle, opts...)
	require.NoError(l.t, err)
	return func() {
		require.NoError(l.t, sub.Close()) // awaits no receipt, so a request on the same connection must follow
		_, err := c.Send(l.t.Context(), "/topic/barrier", "", nil, nil)
		require.NoError(l.t, err)
	}
}

// hold starts a consumer, and returns its first message.
func (l *testLeader) hold(queue string) (leave func(), first *client.Message) {
	received := make(chan *client.Message, 2)
	leave = l.subscribe(l.producer, queue, func(m *client.Message) { received <- m })
	return leave, <-received
}

// deadLetter sends a message to an empty queue, and rejects it.
func (l *testLeader) deadLetter(queue, body string) {
	l.send(queue, body)
	leave, m := l.hold(queue)
	require.NoError(l.t, m.Nack(l.t.Context()))
	leave()
	require.Eventually(l.t, func() bool { return strings.Contains(l.queues()[deadLetterQueue], body) }, time.Minute, time.Millisecond)
}

// subscribeDurably starts the consumer of a new durable subscription to /topic/news.
func (l *testLeader) subscribeDurably(clientID, name string) (leave func()) {
	option := client.WithHeader("activemq.subscriptionName", name)
	c := l.connect(clientID)
	unsubscribe := l.subscribe(c, "/topic/news", func(*client.Message) {}, option)
	return func() {
		unsubscribe()
		c.Close() // releases the client ID
	}
}

func (l *testLeader) messages(queue string) []adminapi.Message {
	page, err := l.admin.Browse(l.t.Context(), queue, adminapi.Browse{Limit: adminapi.BrowseLimitMax, Body: 100})
	require.NoError(l.t, err)
	return page.Messages
}

// contents maps the name of each queue to its bodies, which spaces separate.
type contents = map[string]string

func (l *testLeader) queues() contents {
	queues, err := l.admin.CurrentQueues(l.t.Context())
	require.NoError(l.t, err)
	all := contents{}
	for _, q := range queues {
		page, err := l.admin.Browse(l.t.Context(), q.Name, adminapi.Browse{Limit: adminapi.BrowseLimitMax, Body: 100})
		if adminapi.CodeOf(err) == adminapi.CodeNoQueue { // the list can still have a deleted queue
			continue
		}
		require.NoError(l.t, err)
		bodies := mapped(page.Messages, func(m adminapi.Message) string { return m.Text })
		all[destination.DisplayQueue(q.Name)] = strings.Join(bodies, " ")
	}
	return all
}

func ignoreProgress(string) {}

// ask returns the plan of a preview, and checks that the preview has changed no queue.
func (l *testLeader) ask(preview Preview) *Plan {
	l.t.Helper()
	before := l.queues()
	plan, err := preview(l.t.Context(), l.admin, ignoreProgress)
	require.NoError(l.t, err)
	require.Equal(l.t, before, l.queues())
	return plan
}

// refusal returns the error of a preview.
func (l *testLeader) refusal(preview Preview) error {
	_, err := preview(l.t.Context(), l.admin, ignoreProgress)
	return err
}

func (l *testLeader) run(plan *Plan) Result { return plan.Run(l.t.Context(), l.admin, ignoreProgress) }

// question returns everything that the dialog of a plan shows.
func question(p *Plan) string {
	return p.Title + "\n" + strings.Join(p.Text, "\n") + "\n" + p.Command.Line("") + "\nconfirm: " + p.Subject
}

type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// through returns a client that passes its requests to send.
func (l *testLeader) through(send transport) *adminapi.Client {
	return &adminapi.Client{Address: l.admin.Address, HTTP: &http.Client{Transport: send}}
}

// losing returns a client that loses the responses to the requests whose path has the given suffix. The leader performs them.
func (l *testLeader) losing(suffix string) *adminapi.Client {
	return l.through(func(r *http.Request) (*http.Response, error) {
		response, err := http.DefaultTransport.RoundTrip(r)
		if err != nil || !strings.HasSuffix(r.URL.Path, suffix) {
			return response, err
		}
		_, err = io.Copy(io.Discard, response.Body)
		return nil, errors.Join(errors.New("connection lost"), err, response.Body.Close())
	})
}
