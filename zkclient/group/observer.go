package group

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"

	"baton/zkclient"
)

// Config locates a group in ZooKeeper.
type Config struct {
	// Client is the ZooKeeper client. The caller owns and closes it.
	Client *zkclient.Client
	// Path is the group's znode, such as "/baton/default". A joining member creates it and its
	// parents. An observer waits for it.
	Path string
	// GroupID is the cluster name. Members with another name are listed separately in a Snapshot.
	// An empty GroupID accepts all members.
	GroupID string
	// RefuseActiveMQ protects a cluster of ActiveMQ. While its brokers are members, the snapshot is empty
	// and not connected, and its error wraps [ErrActiveMQ]. This applies until the process has joined,
	// and only to a path without a cluster znode.
	// A Group with a password also reports that error instead of creating its path below ActiveMQ's path.
	RefuseActiveMQ bool
	// Logger receives log messages. The default discards them.
	Logger *slog.Logger
}

func (c Config) withDefaults() Config {
	c.Path = "/" + strings.Trim(c.Path, "/")
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// childPath returns the full path of a znode in the group.
func (c Config) childPath(name string) string {
	return strings.TrimSuffix(c.Path, "/") + "/" + name
}

// Validate returns an error if the client or the path is missing.
func (c Config) Validate() error {
	if c.Client == nil {
		return errors.New("a ZooKeeper client is required")
	}
	if strings.Trim(c.Path, "/") == "" {
		return errors.New("a ZooKeeper path is required")
	}
	return nil
}

// Observer maintains a view of a group without joining it.
type Observer struct {
	cfg         Config
	log         *slog.Logger
	ctx         context.Context // canceled by Close
	cancel      context.CancelFunc
	wg          sync.WaitGroup
	updates     chan Snapshot
	selfChanged chan struct{} // signals that this process's member znode changed; capacity 1
	changed     func()        // called after each published snapshot; must not block

	mu struct {
		sync.Mutex
		snap    Snapshot
		self    string // election ID of this process's member znode
		keepErr error  // error that prevents the keeper from maintaining the member znode
		link    link

		wasMember bool // this process has had a member znode
	}
}

// Observe starts an observer. It panics if cfg is invalid. The caller must close the observer
// before it closes the client.
func Observe(cfg Config) *Observer {
	o := newObserver(cfg, func() {})
	o.wg.Go(o.runObserve)
	return o
}

// newObserver returns an observer that is not running yet. It panics if cfg is invalid. changed is called
// after each update of the view and must not block.
func newObserver(cfg Config, changed func()) *Observer {
	if err := cfg.Validate(); err != nil {
		panic(err)
	}
	cfg = cfg.withDefaults()
	o := &Observer{
		cfg:         cfg,
		log:         cfg.Logger,
		changed:     changed,
		updates:     make(chan Snapshot, 1),
		selfChanged: make(chan struct{}, 1),
	}
	o.ctx, o.cancel = context.WithCancel(context.Background())
	o.mu.snap = Snapshot{ClusterVersion: noZnodeVersion}
	return o
}

// Close stops the observer and waits for its goroutines. It does not close the Updates channel.
func (o *Observer) Close() error {
	o.cancel()
	o.wg.Wait()
	return nil
}

// Updates returns a channel that receives a snapshot after each change of the tree or the
// connection. The channel holds only the latest snapshot and supports one reader.
func (o *Observer) Updates() <-chan Snapshot { return o.updates }

// Snapshot returns the latest view of the group.
func (o *Observer) Snapshot() Snapshot {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.mu.snap.clone()
}

// runObserve tracks the tree across successive connections. It reads the whole tree on each
// connection, so a lost watch cannot leave the view stale.
func (o *Observer) runObserve() {
	reads := uint64(0) // number of full reads of the tree, which identifies the connection
	for {
		s, err := o.cfg.Client.Session(o.ctx)
		if err != nil { // the group or its client was closed
			o.markDisconnected()
			return
		}
		reads++
		newTracker(o, s, reads).run()
		o.markDisconnected()
	}
}

// link identifies the connection on which a view was read.
type link struct {
	reads    uint64
	session  *zkclient.Session
	detached <-chan struct{} // closed when the connection is lost
}

// markDisconnected marks the view as stale.
func (o *Observer) markDisconnected() {
	s := o.Snapshot()
	s.Connected = false
	s.Err = o.cfg.Client.State().Err
	o.publishSnapshot(s)
}

// publishSnapshot makes s the latest snapshot if it differs from the previous one. Only the
// runObserve goroutine may call it.
// It first fills in Self, and gives a connected view without an error the keeper's error. The snapshot
// replaces an unread one in the Updates channel.
func (o *Observer) publishSnapshot(s Snapshot) {
	o.mu.Lock()
	s.Self = ""
	if _, ok := s.Member(o.mu.self); ok {
		s.Self = o.mu.self
	}
	if s.Connected && s.Err == nil {
		s.Err = o.mu.keepErr
	}
	differs := !s.equal(o.mu.snap)
	if differs {
		o.mu.snap = s
		select {
		case <-o.updates:
		default:
		}
		o.updates <- s.clone() // the send cannot block, because the channel was drained and o.mu excludes other senders
	}
	o.mu.Unlock()
	o.changed() // runs even for an unchanged snapshot, because a znode may have been created and deleted again
}

// setSelf records the election ID of this process's member znode, or the error that prevents its
// creation.
func (o *Observer) setSelf(eid string, err error) {
	o.mu.Lock()
	same := o.mu.self == eid && o.mu.keepErr == err
	o.mu.self = eid
	o.mu.wasMember = o.mu.wasMember || eid != ""
	o.mu.keepErr = err
	o.mu.Unlock()
	if !same {
		wake(o.selfChanged)
	}
}

// wake signals the goroutine that waits on c, and never blocks. The channel must have capacity 1.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
