package e2e

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/demo/supervisor"
	"baton/node/adminapi"
	"baton/node/client"
	"baton/node/protocol/stomp"
	"baton/node/protocol/stompserver/stomptest"
)

// tally records the outcome of each send.
type tally struct {
	mu        sync.Mutex
	confirmed map[string]bool
	doubtful  map[string]bool
}

func (a *tally) receipts() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.confirmed)
}

// produce sends from n producers until stop is called. Unconfirmed messages are not resent.
func produce(t *testing.T, c *cluster.Cluster, queue string, n int) (a *tally, stop func()) {
	t.Helper()
	a = &tally{confirmed: map[string]bool{}, doubtful: map[string]bool{}}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for p := range n {
		cl, err := client.New(client.Config{Addresses: c.StompAddresses()})
		require.NoError(t, err)
		wg.Go(func() {
			defer cl.Close()
			for i := 0; ctx.Err() == nil; i++ {
				body := fmt.Sprintf("%d-%06d", p, i)
				_, err := cl.Send(ctx, "/queue/"+queue, "", []byte(body), nil)
				a.mu.Lock()
				if err == nil {
					a.confirmed[body] = true
				} else {
					a.doubtful[body] = true
				}
				a.mu.Unlock()
			}
		})
	}
	stop = sync.OnceFunc(func() {
		cancel()
		wg.Wait()
	})
	t.Cleanup(stop)
	return a, stop
}

// drain consumes a whole queue and returns the number of deliveries of each body. It detects the
// end with a marker message, because the reported depth can lag behind confirmed sends.
func drain(t *testing.T, c *cluster.Cluster, queue string) map[string]int {
	t.Helper()
	const last = "the last one"
	var mu sync.Mutex
	received := map[string]int{}
	cl, err := client.New(client.Config{Addresses: c.StompAddresses(), Resend: true})
	require.NoError(t, err)
	defer cl.Close()
	_, err = cl.Send(within(t), "/queue/"+queue, "", []byte(last), nil)
	require.NoError(t, err)
	_, err = cl.Subscribe(within(t), "/queue/"+queue, client.AckIndividual, 0, func(m *client.Message) {
		mu.Lock()
		received[string(m.Body)]++
		mu.Unlock()
		_ = m.AckAsync(func(error) {}) // the queue depth verifies the acknowledgement
	})
	require.NoError(t, err)
	await(t, "it is drained", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return received[last] > 0
	})
	await(t, "all acks are committed", func() bool { return depthNow(c, queue) == 0 })
	mu.Lock()
	defer mu.Unlock()
	delete(received, last)
	return received
}

// depthNow returns the depth of a queue in the leader's index, or -1 if no leader responds. The
// depth lags slightly behind confirmed sends and acknowledgements.
func depthNow(c *cluster.Cluster, queue string) int {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	leader, err := c.Leader(ctx)
	if err != nil {
		return -1
	}
	queues, err := (&adminapi.Client{Address: c.AdminAddresses()[leader]}).Queues(ctx)
	if err != nil {
		return -1
	}
	for _, q := range queues {
		if q.Name == queue {
			return int(q.Depth)
		}
	}
	return 0
}

// depthOf is like depthNow, but waits until a leader responds.
func depthOf(t *testing.T, c *cluster.Cluster, queue string) (depth int) {
	t.Helper()
	await(t, "the leader responds", func() bool {
		depth = depthNow(c, queue)
		return depth >= 0
	})
	return depth
}

// exactlyOnce compares the received messages with the recorded sends.
func (a *tally) exactlyOnce(t *testing.T, received map[string]int) {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	require.NotEmpty(t, a.confirmed)
	for body := range a.confirmed {
		require.Equal(t, 1, received[body], "%s was confirmed", body)
	}
	for body, n := range received {
		require.True(t, a.confirmed[body] || a.doubtful[body], "%s was never sent", body)
		require.Equal(t, 1, n, "%s", body)
	}
	t.Logf("%d confirmed, %d in doubt, %d received", len(a.confirmed), len(a.doubtful), len(received))
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	require.Eventually(t, condition, patience, 2*time.Millisecond, what)
}

func chainsEqual(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	require.NoError(t, c.WaitLogsEqual(within(t)))
}

func TestAllKilledAtOnceUnderLoad(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	c := launch(t, nil)
	for round := range 3 {
		queue := fmt.Sprintf("orders-%d", round)
		a, stop := produce(t, c, queue, 8)
		await(t, "receipts", func() bool { return a.receipts() > 300 })
		require.NoError(t, c.Do(t.Context(), "kill-all", ""))
		stop()
		require.NoError(t, c.StartAll())
		require.NoError(t, c.WaitHealthy(within(t)))
		a.exactlyOnce(t, drain(t, c, queue))
		chainsEqual(t, c)
	}
}

// raw is a STOMP connection to one node. Its methods fail the test after an error.
type raw struct{ *stomptest.Conn }

func dialRaw(t *testing.T, address string) *raw {
	t.Helper()
	conn, err := stomptest.Dial([]string{address})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	return &raw{conn}
}

func (r *raw) write(t *testing.T, frame string) {
	t.Helper()
	require.NoError(t, r.WriteRaw(frame))
}

func (r *raw) send(queue, body string) string {
	return fmt.Sprintf("SEND\ndestination:/queue/%s\nreceipt:%s\ncontent-length:%d\n\n%s\x00", queue, body, len(body), body)
}

func (r *raw) frame(t *testing.T) string {
	t.Helper()
	f, err := r.Next()
	require.NoError(t, err)
	return string(stomp.AppendFrame(nil, stomp.V12, f))
}

// rest returns the frames that arrive before the connection ends.
func (r *raw) rest(t *testing.T) string {
	t.Helper()
	var all []byte
	for {
		f, err := r.Read(patience)
		if err != nil {
			require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the connection is still open after %q", all)
			return string(all)
		}
		all = stomp.AppendFrame(all, stomp.V12, f)
	}
}

// shortElectionTimeout shortens the election timeout for tests that detect an unresponsive node.
// It keeps the data in memory, so that a slow sync does not exceed the timeout.
func shortElectionTimeout(t *testing.T) func(*cluster.Config) {
	return func(cfg *cluster.Config) { cfg.ElectionTimeout, cfg.DataDir = 2*time.Second, memoryDir(t) }
}

// A leader that was paused for longer than the election timeout must not confirm a send after the
// failover.
func TestPausedLeaderConfirmsNothingAfterFailover(t *testing.T) {
	batontest.Long(t, "freezes a leader for seconds")
	t.Parallel()
	c := launch(t, shortElectionTimeout(t))
	old := leaderOf(t, c)
	stomp := map[string]string{}
	for i, name := range c.NodeNames() {
		stomp[name] = c.StompAddresses()[i]
	}
	held := dialRaw(t, stomp[old])
	held.write(t, held.send("held", "before"))
	require.Contains(t, held.frame(t), "receipt-id:before")

	a, stop := produce(t, c, "orders", 4)
	await(t, "receipts", func() bool { return a.receipts() > 100 })
	require.NoError(t, c.Do(t.Context(), "pause", old))
	var next string
	await(t, "a new leader is ready", func() bool {
		l, err := c.Leader(context.Background())
		next = l
		return err == nil && l != old
	})
	held.write(t, held.send("held", "after")) // the old leader reads this frame when it resumes
	before := a.receipts()
	await(t, "receipts from the next leader", func() bool { return a.receipts() > before+100 })
	frozen := processOf(c, old)
	await(t, "it is frozen for long", func() bool { return time.Since(frozen.Since) > 5*time.Second })
	require.NoError(t, c.Resume(old))

	said := held.rest(t)
	require.NotContains(t, said, "RECEIPT", "the old leader acknowledges what it cannot have stored")
	require.NotContains(t, said, "ERROR", "the connection must close so that the client fails over")
	require.NoError(t, c.WaitHealthy(within(t)))
	stop()

	require.Equal(t, next, leaderOf(t, c))
	require.Equal(t, frozen.PID, processOf(c, old).PID, "it was not restarted for that")
	await(t, "the old leader reports that it stepped down", func() bool {
		entries, _ := c.Events(0)
		for _, e := range entries {
			if e.Node == old && e.Kind == adminapi.KindSteppedDown {
				return true
			}
		}
		return false
	})
	s, err := (&adminapi.Client{Address: c.AdminAddresses()[old]}).Status(within(t))
	require.NoError(t, err)
	require.Equal(t, []string{adminapi.RoleFollower, next}, []string{s.Role, s.Leader})
	require.Zero(t, s.Clients.Connections)

	a.exactlyOnce(t, drain(t, c, "orders"))
	require.Equal(t, map[string]int{"before": 1}, drain(t, c, "held"))
	chainsEqual(t, c)
}

// An isolated leader appends records that are never replicated. When it rejoins, that log tail is
// quarantined.
func TestDivergentLogTailIsQuarantined(t *testing.T) {
	batontest.Long(t, "waits for elections")
	t.Parallel()
	c := launch(t, shortElectionTimeout(t))
	old := leaderOf(t, c)
	var address string
	for i, name := range c.NodeNames() {
		if name == old {
			address = c.StompAddresses()[i]
		}
	}
	held := dialRaw(t, address)
	held.write(t, held.send("orders", "shared"))
	require.Contains(t, held.frame(t), "receipt-id:shared")

	require.NoError(t, c.Do(t.Context(), "cut", old))
	held.write(t, held.send("orders", "lonely")) // only the old leader stores this message
	await(t, "a new leader is ready", func() bool {
		l, err := c.Leader(context.Background())
		return err == nil && l != old
	})
	a, stop := produce(t, c, "others", 2)
	await(t, "receipts", func() bool { return a.receipts() > 50 })
	stop()
	require.NoError(t, c.Heal(old))
	require.NotContains(t, held.rest(t), "RECEIPT")
	require.NoError(t, c.WaitHealthy(within(t)))
	await(t, "the divergent tail was quarantined", func() bool {
		entries, _ := c.Events(0)
		for _, e := range entries {
			if e.Node == old && e.Kind == adminapi.KindTruncated {
				return true
			}
		}
		return false
	})
	require.Equal(t, map[string]int{"shared": 1}, drain(t, c, "orders"))
	a.exactlyOnce(t, drain(t, c, "others"))
	chainsEqual(t, c)
}

func processOf(c *cluster.Cluster, name string) supervisor.Status {
	for _, p := range c.Processes() {
		if p.Name == name {
			return p.Status
		}
	}
	return supervisor.Status{}
}
