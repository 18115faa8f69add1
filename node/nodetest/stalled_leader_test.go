package nodetest_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node"
	"baton/node/adminapi"
	"baton/node/client"
	"baton/node/health"
	"baton/node/nodetest"
	"baton/store/vfs"
)

// firstReceiptBlocker blocks the first goroutine of a cluster that logs a receipt. That goroutine
// completes the commits of all clients, and holds the lock of one session.
type firstReceiptBlocker struct {
	slog.Handler
	taken   *atomic.Bool
	release <-chan struct{}
}

func (h firstReceiptBlocker) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == "first send confirmed" && h.taken.CompareAndSwap(false, true) {
		<-h.release
	}
	return h.Handler.Handle(ctx, r)
}

func (h firstReceiptBlocker) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

// startWithStuckLeader starts a cluster whose leader gets stuck at its first receipt, until release is called.
// A quorumTimeout of 0 selects the default.
func startWithStuckLeader(t *testing.T, quorumTimeout time.Duration) (c *nodetest.Cluster, leader string, release func()) {
	gate := make(chan struct{})
	var taken atomic.Bool
	c = nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
		cfg.Logger = slog.New(firstReceiptBlocker{cfg.Logger.Handler(), &taken, gate})
		cfg.QuorumTimeout = quorumTimeout
	}})
	release = sync.OnceFunc(func() { close(gate) })
	t.Cleanup(release)
	return c, c.Healthy(), release
}

// awaitStallReport waits until a node has been stalled for the given time, and returns its status.
func awaitStallReport(t *testing.T, c *nodetest.Cluster, id string, atLeast time.Duration) adminapi.Status {
	var s adminapi.Status
	c.Until(id+" reports the stall", func() string {
		s = c.Status(id)
		if s.State != adminapi.StateStalled || s.Sends.StalledMS < atLeast.Milliseconds() {
			return s.Role + ", " + s.State
		}
		return ""
	})
	require.False(t, s.Ready)
	return s
}

func TestStuckLeaderIsReportedAndReplaced(t *testing.T) {
	// Real time: the stalled disk blocks the holder of a mutex, which stops a virtual clock.
	skipUnlessLong(t)
	t.Parallel()
	// The default quorum timeout equals the stall limit of this cluster, so the leader could report either one.
	c, old, release := startWithStuckLeader(t, nodetest.WaitTimeout)
	orders := c.Traffic("orders")
	stop := orders.Produce(2)
	awaitNewLeader(c, old)
	awaitStallReport(t, c, old, 0)
	orders.AwaitReceipts(50)
	release()
	c.AwaitEvent(old, adminapi.KindResigned, func(e nodetest.Event) bool {
		return contains(e.Text, "has made no progress")
	})
	stop()
	c.Converged()
	orders.ExactlyOnce()
}

func TestStuckLeaderStaysWithoutZooKeeper(t *testing.T) {
	// Real time: the stalled disk blocks the holder of a mutex, which stops a virtual clock.
	skipUnlessLong(t)
	t.Parallel()
	c, leader, release := startWithStuckLeader(t, 0)
	c.StopZooKeeper()
	orders := c.Traffic("orders")
	stop := orders.Produce(2)
	status := awaitStallReport(t, c, leader, 3*nodetest.ElectionTimeout)
	var kinds []health.Kind
	for _, p := range health.FindLocal(&status) {
		kinds = append(kinds, p.Kind)
	}
	require.Contains(t, kinds, health.SendsStalled)
	release()
	orders.AwaitReceipts(50)
	stop()
	require.Empty(t, c.Events(leader, adminapi.KindResigned, adminapi.KindSteppedDown))
	orders.ExactlyOnce()
}

// The allocation and the write of one large message each take longer than the election timeout and than the limit for a stall.
//
// The test is not parallel, because the copies of this message would cause timeouts in the clusters of other tests.
func TestLeaderStaysDuringASlowLargeWrite(t *testing.T) {
	// Real time: the slow disk blocks the holder of a mutex, which stops a virtual clock.
	skipUnlessLong(t)
	const electionTimeout = 2 * time.Second
	const size = 50e6
	var slowNode atomic.Pointer[string]
	c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
		id := cfg.ID
		cfg.ElectionTimeout = electionTimeout
		cfg.QuorumTimeout = nodetest.WaitTimeout
		cfg.Limits.Body = 64 << 20
		cfg.FS = vfs.NewHook(vfs.OS{}, func(op vfs.Op) error {
			slow := slowNode.Load()
			if slow != nil && *slow == id && op.Kind == vfs.OpWrite && op.Length > 1<<20 {
				<-time.After(time.Duration(float64(3*electionTimeout) * float64(op.Length) / size)) // real time: the slow disk is the fault
			}
			return nil
		})
	}})
	leader := c.Healthy()
	slowNode.Store(&leader)

	// The producer runs in this process, so it can exceed its default timeouts and miss heartbeats.
	producer := c.Client(func(cfg *client.Config) {
		cfg.HeartBeat = -1 // disabled
		cfg.Timeout = nodetest.WaitTimeout
		cfg.ReceiptTimeout = nodetest.WaitTimeout
	})
	defer producer.Close()
	_, err := producer.Send(t.Context(), "/queue/large", "text/plain", make([]byte, size), nil)
	require.NoError(t, err)
	require.Empty(t, c.Events(leader, adminapi.KindResigned, adminapi.KindSteppedDown))
}
