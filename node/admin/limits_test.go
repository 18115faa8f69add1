package admin_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/admin"
	"baton/node/admin/events"
	"baton/node/adminapi"
)

// countingListener counts the open connections of a server.
type countingListener struct {
	net.Listener
	open atomic.Int64 // connections that the server has accepted and not closed
}

func (l *countingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.open.Add(1)
	return &countedConn{Conn: c, open: &l.open}, nil
}

type countedConn struct {
	net.Conn
	open *atomic.Int64
	once sync.Once
}

func (c *countedConn) Close() error {
	c.once.Do(func() { c.open.Add(-1) })
	return c.Conn.Close()
}

// send opens a connection, writes text and never reads.
func (l *countingListener) send(t *testing.T, text string) {
	c, err := memnet.Dial(t, l.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	go io.WriteString(c, text)
	synctest.Wait()
}

// get requests a path on a new connection. The token may be empty.
func (l *countingListener) get(t *testing.T, path, token string) (status int, body string) {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+l.Addr().String()+path, nil)
	require.NoError(t, err)
	r.Header.Set("Authorization", "Bearer "+token)
	transport := &http.Transport{DialContext: memnet.For(t).Dial, DisableKeepAlives: true, DisableCompression: true}
	resp, err := transport.RoundTrip(r)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(text)
}

// queueReporter is a node whose list of queues comes from a function.
type queueReporter struct {
	fakeNode
	queues func() []adminapi.Queue
}

func (r *queueReporter) Queues() []adminapi.Queue { return r.queues() }

const testToken = "s3cret"

func startUnbuffered(t *testing.T, queues func() []adminapi.Queue) *countingListener {
	memnet.NetworkOf(t).SetBufferSize(0)
	l := &countingListener{Listener: memnet.Listen(t)}
	s := admin.Start(admin.Config{
		Listener: l,
		Reporter: &queueReporter{queues: queues},
		Operator: &fakeOperator{},
		Events:   events.New("n1", 16, nil),
		Token:    testToken,
		Metrics:  http.NotFoundHandler(),
	})
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return l
}

const listQueues = "GET /v1/queues HTTP/1.1\r\nHost: localhost\r\n\r\n"

var unfinishedRequests = map[string]string{
	"no bytes":        "",
	"header":          "GET /healthz HTTP/1.1\r\n",
	"denied body":     "POST /v1/kill HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n",
	"chunked body":    "POST /v1/recovery/preview HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n",
	"unknown path":    "POST /x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n",
	"unread response": listQueues,
	"unread error":    "x\r\n\r\n",
	"unread events":   "GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n",
}

func noQueues() []adminapi.Queue { return nil }

func TestUnfinishedRequestsTimeOut(t *testing.T) {
	for name, text := range unfinishedRequests {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				l := startUnbuffered(t, noQueues)
				l.send(t, text)
				synctest.Sleep(70 * time.Second)
				require.Zero(t, l.open.Load())
			})
		})
	}
}

func TestUnfinishedRequestsLockOutNobody(t *testing.T) {
	for name, text := range unfinishedRequests {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				l := startUnbuffered(t, noQueues)
				began := time.Now()
				for range 600 {
					l.send(t, text)
				}
				for _, path := range []string{"/healthz", "/v1/queues", "/v1/clients"} {
					status, _ := l.get(t, path, "")
					require.Equal(t, http.StatusOK, status, path)
				}
				synctest.Wait()
				require.LessOrEqual(t, l.open.Load(), int64(512))
				require.Less(t, time.Since(began), time.Second)
			})
		})
	}
}

func TestStuckListDelaysOnlyTheSameListOfTheSameRank(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		l := startUnbuffered(t, func() []adminapi.Queue {
			if calls.Add(1) == 1 {
				<-t.Context().Done()
			}
			return nil
		})
		l.send(t, listQueues)
		status, _ := l.get(t, "/v1/clients", "")
		require.Equal(t, http.StatusOK, status)
		status, _ = l.get(t, "/v1/queues", testToken)
		require.Equal(t, http.StatusOK, status)
		status, body := l.get(t, "/v1/queues", "")
		require.Equal(t, http.StatusServiceUnavailable, status)
		require.Contains(t, body, "this limit is not configurable")
	})
}

// queuesOfSize returns a list of queues that has slightly more than the given size in JSON.
func queuesOfSize(mebibytes int) func() []adminapi.Queue {
	list := make([]adminapi.Queue, mebibytes)
	name := strings.Repeat("q", 1<<20)
	for i := range list {
		list[i].Name = name
	}
	return func() []adminapi.Queue { return list }
}

func TestUnreadResponsesShareABudget(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		l := startUnbuffered(t, queuesOfSize(50))
		for range 4 {
			l.send(t, listQueues)
			synctest.Sleep(time.Millisecond) // the oldest response is evicted
		}
		require.EqualValues(t, 2, l.open.Load(), "two responses fit")
	})
}

func TestOnlyAnOperatorGetsAResponseAboveTheBudget(t *testing.T) {
	batontest.Long(t, "encodes two responses of 129 MiB")
	memnet.Test(t, func(t *testing.T) {
		l := startUnbuffered(t, queuesOfSize(129))
		status, body := l.get(t, "/v1/queues", "")
		require.Equal(t, http.StatusServiceUnavailable, status)
		require.Contains(t, body, "128MiB")
		status, _ = l.get(t, "/v1/queues", testToken)
		require.Equal(t, http.StatusOK, status)
	})
}

func TestUnfinishedBodiesShareABudget(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const size = 1 << 20
		l := startUnbuffered(t, noQueues)
		header := fmt.Sprintf("POST /v1/recovery/preview HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", size)
		text := header + strings.Repeat(" ", size-1)
		for range 150 {
			l.send(t, text)
		}
		require.LessOrEqual(t, l.open.Load(), int64(128))
	})
}

func TestRecoveryPreviewRejectsTooManyValues(t *testing.T) {
	c, _ := start(t, &fakeNode{}, "")
	body := `{"nodes":[` + strings.Repeat("{},", 60_000) + "{}]}"
	resp, err := c.HTTP.Post("http://"+c.Address+"/v1/recovery/preview", "application/json", strings.NewReader(body))
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusRequestEntityTooLarge, resp.StatusCode)
}
