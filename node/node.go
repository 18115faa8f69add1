package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/admin"
	"baton/node/admin/adminapi"
	"baton/node/admin/audit"
	"baton/node/admin/events"
	"baton/node/admin/metrics"
	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/repl"
	"baton/repl/quorum"
	"baton/store"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/wal"
	"baton/zkclient"
	"baton/zkclient/group"
)

// Node is one running broker node. Start it, then Run it.
type Node struct {
	cfg      Config
	policy   quorum.Policy
	process  string // random, tells this process's member nodes from another's
	machine  string // as machineID has it
	host     string // as ownHost has it
	settings string // see there
	started  time.Time
	events   *events.Ring
	audit    *audit.Log
	mail     *mailbox

	disk    *vfs.Watch // all that the store does
	health  healthState
	store   *store.Store
	applier *applier
	server  *repl.Server
	admin   *admin.Server
	zk      *zkclient.Client
	group   *group.Group
	size    atomic.Int32 // of the cluster, as the role loop saw it last

	keys   *certs.Keys   // nil without TLS
	users  *auth.Gate    // nil: anybody may connect
	reload chan struct{} // capacity 1: wakes runReload

	adminAddr, replAddr string
	files               files

	trimNow     chan struct{} // capacity 1: wakes runTrim
	refusals    refusals
	held        heldSnapshots
	progress    progressRecord
	logs        logSurvey
	rates       rates
	clientRates rates

	wg     sync.WaitGroup // writes to ZooKeeper under way
	failed chan error     // capacity 1: the first error that ends the node
	stop   chan struct{}  // closed by Shutdown
	// The log was replaced, both of capacity 1: for kickOnWrites and runApplier.
	replaced chan struct{}
	once     sync.Once
	unplug   sync.Once // closes what others reach

	mu struct { // a leaf: nothing is called while it is held
		sync.Mutex
		role       roleStatus
		leadership *leadership
		follower   *repl.Follower
		leaderAt   adminapi.Addresses // of whom follower follows
		process    adminapi.Process   // by runFigures
		alarms     []string           // by runFigures as well
		totals     totals
		halt       *adminapi.Halt // nil while all can be applied
		keysError  string         // why the certificates that are there now are not in use
		usersError string         // why the file of users as it is now is not in use
	}
}

// eventsKept is how many events a node remembers for consoles that come late.
const eventsKept = 4096

// Start opens the store and the ports and begins to join the cluster. It fails
// with one clear sentence on what an operator can mend: bad options, a
// directory that is in use or corrupt, a taken port. A ZooKeeper that does not
// answer is waited for.
func Start(cfg Config) (*Node, error) {
	cfg = cfg.withDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	policy, err := quorum.Parse(cfg.Sync)
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, policy: policy, process: rand.Text(), started: time.Now(), mail: newMailbox(), trimNow: make(chan struct{}, 1),
		events: events.New(cfg.ID, eventsKept, cfg.Logger), failed: make(chan error, 1), stop: make(chan struct{}),
		replaced: make(chan struct{}, 1), reload: make(chan struct{}, 1)}
	n.machine, n.settings = machineID(), cfg.settings()
	n.refusals.n, n.held.n, n.logs.wake = n, n, make(chan struct{}, 1)
	n.files = files{filesLimit(), cfg.Logger}
	n.mu.role = roleStatus{role: adminapi.RoleStarting}
	if err := n.open(); err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

// open starts the parts in their order. What it opened is closed by close.
func (n *Node) open() error {
	cfg := n.cfg
	if err := errors.Join(n.openKeys(), n.openUsers()); err != nil {
		return err
	}
	dialZK, err := certs.DialZooKeeper(cfg.ZKTLS, cfg.ZK)
	if err != nil {
		return configError{fmt.Errorf("--zk-tls: %w", err)}
	}
	if err := n.files.check(cfg.Limits.Server.MaxConnections); err != nil {
		return err
	}
	if err := resolveZooKeeper(cfg); err != nil {
		return err
	}
	n.host = ownHost(cfg.ZK)
	if err := cfg.clientPortsFree(); err != nil {
		return err
	}
	replLn, err := listen("--listen-repl", cfg.ListenRepl)
	if err != nil {
		return err
	}
	n.replAddr = replLn.Addr().String()
	adminLn, err := listen("--listen-admin", cfg.ListenAdmin)
	if err != nil {
		replLn.Close()
		return err
	}
	n.adminAddr = adminLn.Addr().String()
	n.events.Add(adminapi.KindStarted, 0, "started", "version", cfg.Version)

	if cfg.FS == nil {
		cfg.FS = vfs.OS{}
	}
	n.disk = vfs.NewWatch(cfg.FS)
	opened := make(chan struct{})
	defer close(opened)
	go n.runPatience(opened)
	n.store, err = store.Open(store.Config{Dir: cfg.DataDir, FS: n.disk, SegmentSize: cfg.SegmentSize, FlushInterval: n.flushInterval(),
		Quarantine: n.hasPeers(), DurableCommits: n.durableCommits(), Logger: cfg.Logger})
	if err != nil {
		return errors.Join(err, replLn.Close(), adminLn.Close())
	}
	if err := n.store.SetIdentity("", cfg.ID); err != nil {
		return errors.Join(err, replLn.Close(), adminLn.Close())
	}
	n.noteRecovery()
	n.loadProgress()
	n.applier = newApplier(n.store)
	n.applier.halted = n.halted
	n.applier.commit(n.store.Recovered().Log.Commit) // more than was applied if that halted
	n.server, err = repl.NewServer(repl.ServerConfig{Listener: n.secured(portRepl, replLn), Vouch: n.vouch, Identity: n.identity,
		Sealed: n.sealed, DeadAfter: cfg.ElectionTimeout, Refused: n.refusals.add, Logger: cfg.Logger})
	if err != nil {
		return errors.Join(err, replLn.Close(), adminLn.Close())
	}
	n.audit = audit.Open(filepath.Join(cfg.DataDir, "audit.jsonl"), cfg.ID, cfg.Logger)
	n.admin = admin.Start(admin.Config{Listener: n.secured(portAdmin, guarded{adminLn, n.files}), Node: n, Operator: operator{n}, Events: n.events,
		Log: cfg.Log, Metrics: metrics.Handler(n), Token: cfg.AdminToken, Process: n.process, Users: n.users, Audit: n.audit, Claimed: n.claimedBy, Logger: cfg.Logger})
	n.zk, err = zkclient.Connect(zkclient.Config{Servers: cfg.ZK, First: beside(cfg.ZK), SessionTimeout: cfg.SessionTimeout, Password: cfg.ZKPassword, Dial: dialZK, Logger: cfg.Logger})
	if err != nil {
		return err
	}
	n.group = group.New(group.Config{Client: n.zk, Path: cfg.ZKPath, GroupID: cfg.Group, Logger: cfg.Logger})
	return nil
}

// Run takes part in the cluster until ctx ends, Shutdown is called or the
// store fails, then stops everything. The error says why it failed; nil means
// that it was asked to stop.
func (n *Node) Run(ctx context.Context) error {
	defer context.AfterFunc(ctx, n.Shutdown)()
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // the loops are needed for the hand-over
	defer cancel()
	var loops sync.WaitGroup
	loops.Go(func() { n.runApplier(ctx) })
	loops.Go(func() { n.runTrim(ctx) })
	loops.Go(func() { n.runScrub(ctx) })
	loops.Go(func() { n.runSurvey(ctx) })
	loops.Go(func() { n.runProgressCopy(ctx) })
	loops.Go(func() { n.runRole(ctx) })
	loops.Go(func() { n.runWatch(ctx) })
	loops.Go(func() { n.runFigures(ctx) })
	loops.Go(func() { n.runReload(ctx) })
	var err error
	select {
	case <-n.stop:
	case err = <-n.failed:
		n.events.Add(adminapi.KindFailed, 0, err.Error())
	}
	if err == nil {
		n.events.Add(adminapi.KindStopping, 0, "stopping")
		n.handOver()
	}
	cancel()
	return errors.Join(err, n.finish(func() {
		loops.Wait()
		n.wg.Wait()
		last, cancel := context.WithTimeout(context.Background(), progressInterval)
		defer cancel()
		n.copyProgress(last)
		n.close()
	}))
}

// Shutdown begins to stop the node and returns at once.
func (n *Node) Shutdown() { n.once.Do(func() { close(n.stop) }) }

// fail ends the node with its first error.
func (n *Node) fail(err error) {
	select {
	case n.failed <- err:
	default:
	}
}

func (n *Node) noteRecovery() {
	rec := n.store.Recovered()
	p := n.store.Log().Positions()
	text := fmt.Sprintf("recovered a log of %d bytes in %s", p.Append-p.Start, rec.Took.Round(time.Millisecond))
	if rec.Log.TornBytes > 0 {
		text += fmt.Sprintf(", cut a torn tail of %d bytes", rec.Log.TornBytes)
	}
	if rec.Log.TornCopy != "" {
		text += " (saved in " + rec.Log.TornCopy + ")"
	}
	if rec.MetaLost != "" {
		n.events.Add(adminapi.KindDamaged, 0, "META is unusable, joining as a new disk with the existing log: "+rec.MetaLost)
	}
	if rec.Quarantined != "" {
		n.events.Add(adminapi.KindDamaged, 0, "corrupt log quarantined, waiting for a leader to repair it: "+rec.Quarantined)
	}
	if rec.LogLost {
		text += "; its log was gone, so it begins as a new disk"
	}
	if rec.IndexRebuilt != "" {
		text += "; the index was rebuilt: " + rec.IndexRebuilt
	}
	n.events.Add(adminapi.KindRecovered, uint64(p.Epoch), text, "append", fmt.Sprint(p.Append))
}

// durableCommits reports whether the sync policy puts every committed batch on
// stable storage that the next election takes into account.
func (n *Node) durableCommits() bool {
	return n.policy&quorum.QuorumDisk != 0 || n.policy&quorum.LocalDisk != 0 && !n.hasPeers()
}

// flushInterval lets the log flush lazily when no policy waits for a disk.
func (n *Node) flushInterval() time.Duration {
	if n.policy&(quorum.LocalDisk|quorum.RemoteDisk|quorum.QuorumDisk) != 0 {
		return 0
	}
	return 50 * time.Millisecond
}

func (n *Node) identity() repl.Identity {
	m := n.store.Meta()
	return repl.Identity{ClusterID: m.ClusterID, Node: n.cfg.ID, Incarnation: m.Incarnation, Token: []byte(n.cfg.Token)}
}

// sealed is the highest epoch sealed on disk.
func (n *Node) sealed() record.Epoch { return n.store.Meta().Sealed }

// knownCommit is how much of the own log is known to be committed.
func (n *Node) knownCommit() record.Position {
	return min(n.applier.position(), n.store.Log().Positions().Append)
}

// replLog is the log as replication may use it: a truncation goes through the
// applier, which keeps the index from pointing above the cut.
func (n *Node) replLog() repl.Log { return truncatingLog{n.store.Log(), n.applier} }

type truncatingLog struct {
	*wal.Log
	applier *applier
}

func (l truncatingLog) TruncateTo(to record.Position) error {
	return l.applier.truncate(to)
}

func (n *Node) setLeadership(l *leadership) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if l == nil && n.mu.leadership != nil {
		n.mu.totals.add(n.mu.leadership)
	}
	n.mu.leadership = l
}

// leading returns the leadership of this node, nil if it has none, and who leads as
// far as it knows.
func (n *Node) leading() (l *leadership, leader string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.leadership, n.mu.role.leader
}

// notLeader is ErrNotLeader for people.
func (n *Node) notLeader(leader string) error {
	if leader != "" && leader != n.cfg.ID {
		return fmt.Errorf("%w: %s does; ask it", ErrNotLeader, leader)
	}
	return ErrNotLeader
}

func (n *Node) setFollower(f *repl.Follower, leader adminapi.Addresses) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.follower, n.mu.leaderAt = f, leader
}

func listen(flag, addr string) (net.Listener, error) {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("cannot listen on %s (%s): %w; choose another address or stop what uses it", addr, flag, err)
	}
	return ln, nil
}

// portFree finds out at start, not at the first failover, that a port that
// is opened only while leading is taken.
func portFree(flag, addr string) error {
	ln, err := listen(flag, addr)
	if err != nil {
		return err
	}
	return ln.Close()
}
