package nodetest_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/nodetest"
	"baton/node/protocol/stompserver/stomptest"
	"baton/store/vfs"
)

// stallableDisks lets a test stall the disk of any node.
type stallableDisks struct {
	mu   sync.Mutex
	hang map[string]diskStall // by node
}

// diskStall blocks selected disk operations until gate is closed.
type diskStall struct {
	keeps func(vfs.Op) bool
	gate  chan struct{}
}

func (d *stallableDisks) edit(cfg *node.Config) {
	id := cfg.ID
	cfg.FS = vfs.NewHook(vfs.OS{}, func(op vfs.Op) error {
		d.mu.Lock()
		h, ok := d.hang[id]
		d.mu.Unlock()
		if ok && h.keeps(op) {
			<-h.gate
		}
		return nil
	})
}

// stall blocks the selected disk operations of a node until release is called.
func (d *stallableDisks) stall(id string, keeps func(vfs.Op) bool) (release func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hang == nil {
		d.hang = map[string]diskStall{}
	}
	gate := make(chan struct{})
	d.hang[id] = diskStall{keeps, gate}
	return sync.OnceFunc(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.hang, id)
		close(gate)
	})
}

func syncs(op vfs.Op) bool   { return op.Kind == vfs.OpSync }
func changes(op vfs.Op) bool { return op.Mutates() } // as under fsfreeze
func anything(vfs.Op) bool   { return true }         // like an unreachable file server

// A leader with a stalled disk disconnects its clients, whichever goroutines are blocked, and
// another node serves. Its status reports the stall. It rejoins when the disk recovers.
func TestLeaderWithStalledDiskResigns(t *testing.T) {
	// Real time: the stalled disk blocks the holder of a mutex, which stops a virtual clock.
	skipUnlessLong(t)
	t.Parallel()
	for name, keeps := range map[string]func(vfs.Op) bool{
		"fsync hangs":              syncs,
		"all writes hang":          changes,
		"all disk operations hang": anything,
	} {
		t.Run(name, func(t *testing.T) {
			if name == "all writes hang" {
				batontest.Exhaustive(t, "waits for the same timeouts as the other cases")
			}
			t.Parallel() // every step waits for a timeout
			var d stallableDisks
			c := nodetest.Start(t, nodetest.Config{Edit: d.edit})
			old := c.Healthy()
			orders := c.Traffic("orders")
			stop := orders.Produce(2)
			orders.AwaitReceipts(20)
			idle := dialLeader(t, c)
			release := d.stall(old, keeps)
			defer release()
			awaitClientPortClosed(t, c, old)
			requireDisconnected(t, idle)
			awaitNewLeader(c, old)
			orders.AwaitReceipts(50)
			release()
			stop()
			c.Converged()
			orders.ExactlyOnce()
		})
	}
}

// requireDisconnected waits until the node has closed an idle connection that has no heartbeats.
func requireDisconnected(t *testing.T, conn *stomptest.Conn) {
	t.Helper()
	_, err := conn.Read(nodetest.WaitTimeout)
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
}

// awaitClientPortClosed waits until a node with a stalled disk has closed its client port and
// reports the reason.
func awaitClientPortClosed(t *testing.T, c *nodetest.Cluster, id string) {
	c.Until(id+" lets go", func() string {
		if nc, err := memnet.Dial(t, c.Stomp(id)); err == nil {
			nc.Close()
			return "it takes clients"
		}
		if s := c.Status(id); s.Role == adminapi.RoleLeader || !contains(s.Reason, "the disk of "+id+" is unresponsive: a ") {
			return s.Role + ": " + s.Reason
		}
		return ""
	})
}

// With only one follower, the leader keeps leading, because no other quorum exists. Its status
// reports the stall.
func TestStalledLeaderDoesNotResignWithoutHealthyQuorum(t *testing.T) {
	// Real time: the stalled disk blocks the holder of a mutex, which stops a virtual clock.
	skipUnlessLong(t)
	t.Parallel()
	for name, keeps := range map[string]func(vfs.Op) bool{
		"fsync hangs":              syncs,
		"all writes hang":          changes,
		"all disk operations hang": anything,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var d stallableDisks
			c := nodetest.Start(t, nodetest.Config{Edit: d.edit})
			leader := c.Healthy()
			orders := c.Traffic("orders")
			orders.Send(20)
			c.Stop(c.Followers(leader)[0])
			release := d.stall(leader, keeps)
			defer release()
			stop := orders.Produce(1)
			since := time.Now()
			c.Until("the disk has stood still for long", func() string {
				if s := c.Status(leader); !contains(s.Reason, "is unresponsive") && s.State == adminapi.StateServing {
					return s.State + ": " + s.Reason
				}
				c.Queue(leader, "orders")
				if time.Since(since) < 2*nodetest.ElectionTimeout {
					return "not yet"
				}
				return ""
			})
			require.Empty(t, c.Events(leader, adminapi.KindResigned))
			release()
			orders.AwaitReceipts(5)
			stop()
			orders.ExactlyOnce()
		})
	}
}

// A node with a stalled disk can be stopped. It closes its ports and reports why it could not close
// its store.
func TestStopWithStalledDisk(t *testing.T) {
	// Real time: the stalled disk blocks the holder of a mutex, which stops a virtual clock.
	skipUnlessLong(t)
	t.Parallel()
	var d stallableDisks
	c := nodetest.Start(t, nodetest.Config{Edit: d.edit})
	old := c.Healthy()
	orders := c.Traffic("orders")
	stop := orders.Produce(1)
	orders.AwaitReceipts(20)
	release := d.stall(old, anything)
	defer release()
	admin := c.Status(old).Addresses[listener.Admin]
	awaitClientPortClosed(t, c, old)
	c.Shutdown(old)
	require.ErrorContains(t, c.Ended(old), old+" stopped without closing its store")
	_, err := memnet.Dial(t, admin)
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	orders.AwaitReceipts(20)

	release()
	c.Until("the disk has let go of all", func() string {
		lock, err := vfs.OS{}.Lock(filepath.Join(c.NodeConfig(old).DataDir, "lock"))
		if err != nil {
			return err.Error()
		}
		lock.Close()
		return ""
	})
	c.StartNodes(old)
	c.Healthy()
	stop()
	c.Converged()
	orders.ExactlyOnce()
}

// A node that starts on a stalled disk logs the operation that it waits for.
func TestStartWithStalledDisk(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		var d stallableDisks
		c := nodetest.New(t, nodetest.Config{Nodes: 1, Edit: d.edit})
		release := d.stall("n1", anything)
		defer release()
		said := make(chan struct{}, 100)
		cfg := c.NodeConfig("n1")
		cfg.Logger = slog.New(diskWaitHandler{cfg.Logger.Handler(), said})
		go func() {
			<-said
			release()
		}()
		c.StartAs("n1", cfg)
		c.Healthy()
	})
}

// diskWaitHandler is a log handler that signals when a node waits for its disk.
type diskWaitHandler struct {
	slog.Handler
	said chan<- struct{}
}

func (w diskWaitHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == "startup blocked by a slow disk operation" {
		w.said <- struct{}{}
	}
	return w.Handler.Handle(ctx, r)
}
