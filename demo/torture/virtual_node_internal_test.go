package torture

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/listener"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

// virtualNode is a machine of a virtualCluster. Only the test's main goroutine uses its plain fields.
type virtualNode struct {
	name, ip string
	files    *vfstest.Mem // content of the disk
	copy     *vfstest.Mem // made by the fault copy-dir
	faults   nodeFaults

	process atomic.Pointer[virtualProcess] // nil while the node is down
	flushed atomic.Uint64                  // highest flush position that any of its processes has reported
}

// nodeFaults are the faults of a node that last until they are undone.
type nodeFaults struct {
	cutIn, cutOut bool // links from and to the other nodes are blocked
	cutZooKeeper  bool
	delay         time.Duration // latency of the links to and from the other nodes
	diskFull      bool
	paused        bool
}

// virtualProcess is one run of a node.
type virtualProcess struct {
	node   *node.Node
	host   *memnet.Host
	disk   *vfstest.Disk
	exited chan struct{}
	killed atomic.Bool // the output and the result of the process are ignored

	beforeWrite atomic.Pointer[func()] // runs before each call that changes the disk
}

// start starts a node unless it runs.
func (c *virtualCluster) start(n *virtualNode) {
	if n.process.Load() != nil {
		return
	}
	p := &virtualProcess{host: c.network.Host(n.ip), disk: vfstest.NewDisk(n.files, math.MaxInt64), exited: make(chan struct{})}
	dir := filepath.Join(c.dir, n.name)
	countFiles(p.disk, dir)
	p.disk.SetFree(c.freeBytes(n))

	cfg := c.config
	cfg.ID = n.name
	cfg.DataDir = dir
	cfg.Network = p.host
	cfg.FS = vfs.NewHook(p.disk, func(op vfs.Op) error {
		c.beforeDiskCall(p, op)
		return nil
	})
	cfg.Logger = c.newLogger(n.name, &p.killed)
	for i, id := range listener.All() {
		cfg.Listen[id] = fmt.Sprintf("%s:%d", n.ip, 7000+i)
	}
	cfg.Listen[listener.STOMP] = n.stompAddress()

	var err error
	p.node, err = node.Start(cfg)
	if err != nil {
		c.logf("%s cannot start: %v", n.name, err)
		if !n.faults.diskFull { // an earlier start may have used up the reserve
			c.t.Errorf("%s cannot start: %v", n.name, err)
		}
		p.host.Kill()
		n.files = n.files.Kill()
		return
	}
	n.process.Store(p)
	c.processes.Go(func() {
		defer close(p.exited)
		err := p.node.Run(context.Background())
		if err != nil && !p.killed.Load() {
			c.t.Errorf("%s exited: %v", n.name, err)
		}
	})
}

func (n *virtualNode) stompAddress() string { return n.ip + ":61613" }

// countFiles opens the existing files, so that the disk accounts for their space.
func countFiles(disk *vfstest.Disk, dir string) {
	entries, _ := disk.List(dir) // a new disk has no directory
	for _, e := range entries {
		path := filepath.Join(dir, e.Name)
		if e.Dir {
			countFiles(disk, path)
		} else if f, err := disk.Open(path); err == nil {
			f.Close()
		}
	}
}

func (c *virtualCluster) freeBytes(n *virtualNode) int64 {
	if n.faults.diskFull {
		return 0
	}
	return 1 << 40
}

// beforeDiskCall lets the other goroutines run before some syncs of the log, and then checks the commits.
// A sync cannot take virtual time, because the store holds mutexes during I/O, and a goroutine that waits
// for a mutex stops the virtual clock.
func (c *virtualCluster) beforeDiskCall(p *virtualProcess, op vfs.Op) {
	if f := p.beforeWrite.Load(); f != nil && op.Mutates() {
		(*f)()
	}
	syncsLog := op.Kind == vfs.OpSync && filepath.Base(filepath.Dir(op.Name)) == "log"
	isSlowMoment := time.Now().UnixNano()%17 == 0 // the same for all nodes, so that several syncs are delayed together
	if syncsLog && isSlowMoment && rand.IntN(3) > 0 {
		for range 100 {
			runtime.Gosched()
		}
		c.checkCommits()
	}
}

// crash ends a node without warning, if possible in the middle of its disk writes. endHost takes away the
// network, and endDisk returns what remains on the disk. Goroutines cannot be killed, so the node then shuts
// down without any effect.
func (c *virtualCluster) crash(n *virtualNode, endHost func(*memnet.Host), endDisk func(*vfstest.Mem) *vfstest.Mem) {
	p := n.process.Load()
	if p == nil {
		n.files = endDisk(n.files)
		return
	}
	remains := make(chan *vfstest.Mem, 1)
	files := n.files
	die := sync.OnceFunc(func() {
		p.killed.Store(true)
		endHost(p.host)
		remains <- endDisk(files)
	})
	var writes atomic.Int32
	writes.Store(c.rng.Int32N(6))
	p.beforeWrite.Store(new(func() {
		if writes.Add(-1) < 0 {
			die()
		}
	}))
	timer := time.AfterFunc(time.Duration(c.rng.IntN(50))*time.Millisecond, die)
	defer timer.Stop()
	n.files = <-remains
	n.readFlushed()
	n.process.Store(nil)
	n.faults.paused = false
	p.node.Shutdown()
}

func (c *virtualCluster) kill(n *virtualNode) { c.crash(n, (*memnet.Host).Kill, (*vfstest.Mem).Kill) }

// powerOff loses the unsynced data of a node. Sometimes it keeps random sectors. The node cannot
// distinguish the result from corruption, so it counts against the fault budget like a wiped disk.
func (c *virtualCluster) powerOff(n *virtualNode) {
	endDisk := (*vfstest.Mem).Drop
	seed := c.rng.Uint64()
	if seed%3 == 0 && c.budget.check("wipe", n.name) == nil {
		c.logf("%s keeps random unsynced sectors", n.name)
		c.budget.record("wipe", n.name, nil)
		endDisk = func(m *vfstest.Mem) *vfstest.Mem { return m.Crash(seed) }
	}
	c.crash(n, (*memnet.Host).PowerOff, endDisk)
}

// stop shuts a node down, and kills it if that takes too long.
func (c *virtualCluster) stop(n *virtualNode) {
	p := n.process.Load()
	if p == nil {
		return
	}
	p.node.Shutdown()
	select {
	case <-p.exited:
	case <-time.After(faultTimeout):
	}
	c.kill(n)
}

// readFlushed updates and returns n.flushed.
func (n *virtualNode) readFlushed() uint64 {
	var current uint64
	if p := n.process.Load(); p != nil {
		current = p.node.Status().Positions.Flush
	}
	for {
		highest := n.flushed.Load()
		if current <= highest || n.flushed.CompareAndSwap(highest, current) {
			return max(current, highest)
		}
	}
}

// newLogger returns a logger that adds its lines to the cluster's log until muted is true.
func (c *virtualCluster) newLogger(name string, muted *atomic.Bool) *slog.Logger {
	dropTime := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	w := writerFunc(func(line []byte) {
		if !muted.Load() {
			c.log.add(name + " " + string(line))
		}
	})
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{ReplaceAttr: dropTime}))
}

type writerFunc func([]byte)

func (f writerFunc) Write(p []byte) (int, error) {
	f(p)
	return len(p), nil
}

// timedLog collects lines with their virtual times. It is safe for concurrent use.
type timedLog struct {
	began time.Time
	mu    sync.Mutex
	text  strings.Builder
}

func (l *timedLog) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(&l.text, "%8.3fs %s\n", time.Since(l.began).Seconds(), strings.TrimSpace(line))
}

func (l *timedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
