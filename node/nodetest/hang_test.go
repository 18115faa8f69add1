package nodetest_test

import (
	"context"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node"
	"baton/node/admin/adminapi"
	"baton/node/nodetest"
	"baton/store/vfs"
)

// disks lets a test stop the disk of any node.
type disks struct {
	mu   sync.Mutex
	hang map[string]hung // by node
}

// hung is a disk that keeps some calls until gate is closed.
type hung struct {
	keeps func(vfs.Op) bool
	gate  chan struct{}
}

func (d *disks) edit(cfg *node.Config) {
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

// stop keeps calls of a node to its disk until the function returned is called.
func (d *disks) stop(id string, keeps func(vfs.Op) bool) (release func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hang == nil {
		d.hang = map[string]hung{}
	}
	gate := make(chan struct{})
	d.hang[id] = hung{keeps, gate}
	return sync.OnceFunc(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.hang, id)
		close(gate)
	})
}

func syncs(op vfs.Op) bool   { return op.Kind == vfs.OpSync }
func changes(op vfs.Op) bool { return op.Mutates() } // as under fsfreeze
func anything(vfs.Op) bool   { return true }         // as a file server that is gone

// A leader whose disk stands still lets its clients go and another one serves,
// whatever goroutines the disk keeps. Its status answers meanwhile and says why.
// When the disk goes on, however much later, the node is a member as before.
func TestLeaderWhoseDiskStandsStillLetsGo(t *testing.T) {
	beyondShort(t)
	for name, keeps := range map[string]func(vfs.Op) bool{"syncs": syncs, "changes": changes, "anything": anything} {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // all wait for a timeout
			var d disks
			c := nodetest.Start(t, nodetest.Config{Edit: d.edit})
			old := c.Healthy()
			orders := c.Traffic("orders")
			stop := orders.Produce(2)
			orders.AwaitReceipts(20)
			release := d.stop(old, keeps)
			defer release()
			awaitLetGo(c, old)
			newLeader(c, old)
			orders.AwaitReceipts(50)
			release()
			stop()
			c.Converged()
			orders.ExactlyOnce()
		})
	}
}

// awaitLetGo waits until a node whose disk stands still has no port for clients,
// and says why.
func awaitLetGo(c *nodetest.Cluster, id string) {
	c.Until(id+" lets go", func() string {
		if nc, err := net.Dial("tcp", c.Stomp(id)); err == nil {
			nc.Close()
			return "it takes clients"
		}
		if s := c.Status(id); s.Role == adminapi.RoleLeader || !contains(s.Reason, "the disk of "+id+" stands still: a ") {
			return s.Role + ": " + s.Reason
		}
		return ""
	})
}

// Alone with one follower it goes on as well as it can: to resign would help
// nobody. Its status answers and says what is wrong.
func TestLeaderWhoseDiskStandsStillStaysIfNobodyElseCan(t *testing.T) {
	beyondShort(t)
	for name, keeps := range map[string]func(vfs.Op) bool{"syncs": syncs, "changes": changes, "anything": anything} {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // all wait for a timeout
			var d disks
			c := nodetest.Start(t, nodetest.Config{Edit: d.edit})
			leader := c.Healthy()
			orders := c.Traffic("orders")
			orders.Send(20)
			c.Stop(c.Followers(leader)[0])
			release := d.stop(leader, keeps)
			defer release()
			stop := orders.Produce(1)
			since := time.Now()
			c.Until("the disk has stood still for long", func() string {
				if s := c.Status(leader); !contains(s.Reason, "stands still") && s.State == adminapi.StateServing {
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

// A node can be told to stop while its disk keeps it: nobody reaches it any more,
// and it says why it did not close its store.
func TestStopWhileTheDiskStandsStill(t *testing.T) {
	beyondShort(t)
	var d disks
	c := nodetest.Start(t, nodetest.Config{Edit: d.edit})
	old := c.Healthy()
	orders := c.Traffic("orders")
	stop := orders.Produce(1)
	orders.AwaitReceipts(20)
	release := d.stop(old, anything)
	defer release()
	admin := c.Status(old).Addresses.Admin
	awaitLetGo(c, old)
	c.Shutdown(old)
	require.ErrorContains(t, c.Ended(old), old+" ends without closing its store")
	_, err := net.Dial("tcp", admin)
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

// A node that is started on such a disk says for what it waits.
func TestStartWhileTheDiskStandsStill(t *testing.T) {
	t.Parallel()
	var d disks
	c := nodetest.New(t, nodetest.Config{Nodes: 1, Edit: d.edit})
	release := d.stop("n1", anything)
	defer release()
	said := make(chan struct{}, 100)
	cfg := c.NodeConfig("n1")
	cfg.Logger = slog.New(waiting{cfg.Logger.Handler(), said})
	go func() {
		<-said
		release()
	}()
	c.StartAs("n1", cfg)
	c.Healthy()
}

// waiting is a log that tells when a node waits for its disk.
type waiting struct {
	slog.Handler
	said chan<- struct{}
}

func (w waiting) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == "waiting for the disk" {
		w.said <- struct{}{}
	}
	return w.Handler.Handle(ctx, r)
}
