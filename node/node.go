package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/admin"
	"baton/node/admin/audit"
	"baton/node/admin/events"
	"baton/node/admin/guard"
	"baton/node/admin/status"
	"baton/node/adminapi"
	"baton/node/auth/nodetls"
	"baton/node/auth/revoker"
	"baton/node/auth/zkpassword"
	"baton/node/internal/applier"
	"baton/node/internal/clientports"
	"baton/node/internal/faultlog"
	"baton/node/internal/fdlimit"
	"baton/node/internal/halt"
	"baton/node/internal/historylog"
	"baton/node/internal/host"
	"baton/node/internal/hostnames"
	"baton/node/internal/inspection"
	"baton/node/internal/prober"
	"baton/node/internal/progressrecord"
	"baton/node/internal/retention"
	"baton/node/internal/servicelog"
	"baton/node/internal/snapshots"
	"baton/node/internal/watchdog"
	"baton/node/internal/zkmonitor"
	"baton/node/listener"
	"baton/repl"
	"baton/repl/quorum"
	"baton/store"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/wal"
	"baton/zkclient"
	"baton/zkclient/group"
)

// Node is one broker node. Create it with [New], then call [Node.Open] and [Node.Run].
type Node struct {
	cfg     Config // the configuration at startup; config has the current store and queue limits
	config  *configReloader
	policy  quorum.Policy
	process string // random ID of this process, published in its member znode
	host    host.Identity
	started time.Time
	fdLimit fdlimit.Limit
	events  *events.Ring
	repeats events.RepeatFilter
	mail    *mailbox
	state   roleState

	// unauthenticatedRepeats is separate from repeats, so that unauthenticated peers cannot suppress events.
	unauthenticatedRepeats events.RepeatFilter

	certs       *nodetls.Certificates
	users       *userFile
	revocations *revoker.Revoker
	zkAuth      *zkpassword.Reloader

	disk      *vfs.Watch // observes every file operation of the store
	store     *store.Store
	applier   *applier.Applier
	snapshots *snapshots.Service
	trimmer   *retention.Trimmer
	halt      *halt.Tracker
	logs      *inspection.Inspector
	faults    *faultlog.Log
	service   *servicelog.Log
	history   *historylog.Log

	initialSize      int           // cluster size as far as it is known before Open
	rebuildPercent   atomic.Int32  // progress of the index rebuild in Open, or noRebuild
	storeInterrupted chan struct{} // see store.Config.Interrupt
	interruptStore   func()        // closes storeInterrupted; may be called repeatedly

	replListener net.Listener // bound by New; server owns it after Open

	server   *repl.Server
	admin    *admin.Server
	audit    *audit.Log
	zk       *zkclient.Client
	group    *group.Group
	progress *progressrecord.Record

	watchdog *watchdog.Watchdog
	// unwritable says why the node cannot create files in its data directory. It is nil if the node can.
	unwritable atomic.Pointer[string]
	prober     *prober.Prober
	ports      *clientports.Monitor
	status     *status.Collector
	guard      *guard.Guard

	zkServers *zkmonitor.Monitor

	recovery recoveryComponents

	bound     listener.Addresses // listen addresses, with the actual replication and admin ports
	published listener.Addresses // addresses at which others reach this node

	size       atomic.Int32 // cluster size as last seen by the role loop
	quorumLost atomic.Bool  // true from a logged quorum loss until the quorum is restored

	wg          sync.WaitGroup // background calls started by the role loop
	failed      chan error     // capacity 1; holds the first fatal error
	stop        *stopRequest
	reload      chan struct{} // capacity 1; wakes runReload
	replaced    chan struct{} // capacity 1; wakes runApplier after the log was replaced
	networkOnce sync.Once     // closes the listeners and the ZooKeeper session
}

// maxEvents is the number of events that a node keeps for consoles that connect later.
const maxEvents = 4096

// WaitForNames blocks until the host names that [New] needs have resolved, and logs the names
// that it waits for. It returns an [ErrConfig] error instead of waiting with an invalid
// configuration, and the context's error if ctx ends.
//
// New needs the names in the listen addresses. It needs the name of one ZooKeeper server only if
// it derives an advertised address from the route to ZooKeeper. A running node waits for all other
// names. Its own advertised name, in particular, may exist only after the node has started.
func WaitForNames(ctx context.Context, cfg Config) error {
	if err := CheckConfig(cfg); err != nil {
		return err
	}
	cfg = cfg.withDefaults()
	listen := cfg.listenAddresses()
	return hostnames.Wait(ctx, listen[:], cfg.ZK, cfg.advertisesOutboundIP(), cfg.Logger)
}

// Start calls [New] and [Node.Open], for a caller that does not interrupt the start.
func Start(cfg Config) (*Node, error) {
	n, err := New(cfg)
	if err != nil {
		return nil, err
	}
	if err := n.Open(context.Background()); err != nil {
		return nil, err
	}
	return n, nil
}

// New opens the listeners, and begins to connect to ZooKeeper. The admin port reports that the node is starting. The
// caller must call [Node.Open] next, and may call only [Node.Reload] until it returns.
//
// New fails if the configuration is invalid, or a port is in use. An unreachable ZooKeeper is not an error; the node
// keeps retrying. If the configuration contains host names, call [WaitForNames] first.
func New(cfg Config) (*Node, error) {
	cfg = cfg.withDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	policy, err := quorum.Parse(cfg.Sync)
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg:      cfg,
		policy:   policy,
		process:  rand.Text(),
		started:  time.Now(),
		mail:     newMailbox(),
		fdLimit:  fdlimit.Current(),
		events:   events.New(cfg.ID, maxEvents, cfg.Logger),
		failed:   make(chan error, 1),
		stop:     &stopRequest{requested: make(chan struct{})},
		replaced: make(chan struct{}, 1),
		reload:   make(chan struct{}, 1),

		storeInterrupted: make(chan struct{}),
	}
	for _, warning := range cfg.Warnings() {
		cfg.Logger.Warn("suspicious configuration", "warning", warning)
	}
	n.events.Observer = cfg.OnEvent
	n.config = newConfigReloader(cfg, n.events)
	n.state.self = cfg.ID
	n.state.setStatus(roleStatus{role: adminapi.RoleStarting})
	n.rebuildPercent.Store(noRebuild)
	n.interruptStore = sync.OnceFunc(func() { close(n.storeInterrupted) })
	if err := n.listen(); err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

// listen creates the components that do not need the store, and starts the admin server. After an error, the caller
// must call close.
func (n *Node) listen() (err error) {
	cfg := &n.cfg
	n.certs, n.users, err = openCredentials(*cfg, n.events)
	if err != nil {
		return err
	}
	if err := n.fdLimit.Check(cfg.Limits.Server.MaxConnections, cfg.Logger); err != nil {
		return err
	}
	n.host = host.Detect(cfg.ZK)
	var adminLn net.Listener
	n.replListener, adminLn, err = n.openPorts()
	if err != nil {
		return err
	}
	n.reportStart()

	n.zk, err = cfg.connectZooKeeper()
	if err != nil {
		return errors.Join(err, adminLn.Close())
	}
	n.group = group.New(group.Config{Client: n.zk, Path: cfg.ZKPath, GroupID: cfg.Group, RefuseActiveMQ: true, Logger: cfg.Logger})
	n.zkAuth = n.newZKPassword()

	n.disk = vfs.NewWatch(n.fileSystem())
	loaded := make(chan struct{})
	defer close(loaded)
	go n.warnWhileDiskBlocks(loaded)
	// After a membership change, only the progress record shows the size of the cluster.
	n.initialSize = max(cfg.Replicas, len(n.progressFile().Read().Members))
	n.revocations = n.newRevoker()
	n.audit = audit.Open(cfg.DataDir, cfg.ID, cfg.Logger)
	n.admin = n.startAdmin(adminLn)
	return nil
}

// fileSystem returns the file system of the data directory. Unlike n.disk, it does not observe the calls.
func (n *Node) fileSystem() vfs.FS {
	if n.cfg.FS == nil {
		return vfs.OS{}
	}
	return n.cfg.FS
}

func (n *Node) progressFile() progressrecord.File {
	return progressrecord.File{FS: n.disk, Dir: n.cfg.DataDir}
}

// createComponents creates the remaining components in dependency order, after the store is open. After an error, the
// caller must call close.
func (n *Node) createComponents() (err error) {
	n.service = n.newServiceLog(n.fileSystem())
	n.history = n.newHistoryLog(n.fileSystem())
	n.createMonitors()
	n.server, err = n.newReplServer(n.replListener)
	if err != nil {
		return err
	}
	n.admin = n.completeAdmin() // last, because its handlers use all other components
	return nil
}

// newReplServer returns the server that accepts replication connections on ln.
func (n *Node) newReplServer(ln net.Listener) (*repl.Server, error) {
	return repl.NewServer(repl.ServerConfig{
		Listener:   n.certs.WrapListener(listener.Repl, ln, n.revocations),
		VerifyPeer: nodetls.VerifyPeer,
		Identity:   n.replIdentity,
		Sealed:     n.sealedEpoch,
		DeadAfter:  n.cfg.ElectionTimeout,
		Refused:    n.reportRefusedPeer,
		Probed:     n.prober.Heard,
		Logger:     n.cfg.Logger,
	})
}

// createMonitors creates the components that observe the node and the cluster. They need the store and
// the election group.
func (n *Node) createMonitors() {
	n.recovery = n.newRecoveryComponents()
	n.watchdog = n.newWatchdog()
	n.prober = n.newProber()
	n.ports = n.newPortMonitor()
	n.zkServers = n.newZKMonitor()
	n.status = n.newStatusCollector()
	n.guard = guard.New(n.status.Status, n.group.Snapshot)
}

// openPorts checks the client ports, binds the replication and admin ports, and determines the
// published addresses.
func (n *Node) openPorts() (replLn, adminLn net.Listener, err error) {
	if err = n.cfg.checkClientPorts(); err != nil {
		return nil, nil, err
	}
	replLn, err = n.cfg.listenOn(listener.Repl)
	if err != nil {
		return nil, nil, err
	}
	adminLn, err = n.cfg.listenOn(listener.Admin)
	if err != nil {
		replLn.Close()
		return nil, nil, err
	}
	n.bound = n.cfg.Listen
	n.bound[listener.Repl] = replLn.Addr().String()
	n.bound[listener.Admin] = adminLn.Addr().String()
	var reachable listener.Addresses
	for id, address := range n.bound {
		reachable[id] = n.host.Advertise(address)
	}
	n.published = listener.Publish(reachable, n.cfg.Advertise)
	return replLn, adminLn, nil
}

// openStore recovers the store and creates the components that work on it. If the node has peers,
// a corrupt log is quarantined, because a leader can replace it.
func (n *Node) openStore() (err error) {
	cfg := &n.cfg
	hasPeers := n.initialSize > 1
	n.store, err = store.Open(store.Config{
		Dir:               cfg.DataDir,
		FS:                n.disk,
		SegmentSize:       cfg.SegmentSize,
		FlushInterval:     n.flushInterval(),
		Quarantine:        hasPeers,
		DurableCommits:    n.durableCommits(hasPeers),
		OnIndexCorruption: n.handleIndexCorruption,
		OnReplay:          n.recordRebuild,
		Interrupt:         n.storeInterrupted,
		Logger:            cfg.Logger,
	})
	if err != nil {
		return err
	}
	n.snapshots = snapshots.New(n.store)
	if err := n.store.SetIdentity("", cfg.ID); err != nil { // keeps the cluster ID
		return err
	}
	n.reportRecovery()
	n.faults = faultlog.Open(n.disk, cfg.DataDir, cfg.Logger)
	n.halt = n.newHaltTracker()
	n.applier = applier.New(n.store, n.halt.Update)
	n.applier.Commit(n.store.Recovered().Log.Commit) // the log may hold committed batches that recovery could not apply
	n.trimmer = n.newTrimmer()
	n.logs = inspection.New(n.store, store.Config{Dir: cfg.DataDir, FS: cfg.FS})
	n.state.setInitialEpoch(uint64(n.sealedEpoch()))
	n.progress = progressrecord.Load(progressrecord.Config{
		File:      n.progressFile(),
		Group:     n.group,
		Timeout:   cfg.SessionTimeout,
		ClusterID: n.clusterID,
		Logger:    cfg.Logger,
	})
	return nil
}

// Run takes part in the cluster until ctx ends, [Node.Shutdown] is called or a fatal error occurs.
// It then stops all components. It returns nil after a requested, clean stop, and [ErrRestart] if
// the request was a restart.
func (n *Node) Run(ctx context.Context) error {
	unregister := context.AfterFunc(ctx, n.Shutdown)
	defer unregister()
	// The background loops must outlive the caller's context, because they carry out the leadership
	// transfer at shutdown.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stopFiles := n.startDiagnosticFiles()
	defer stopFiles()
	loops := n.startLoops(ctx)

	var err error
	select {
	case <-n.stop.requested:
	case err = <-n.failed:
		n.events.Add(adminapi.KindFailed, events.NoEpoch, err.Error()).Error("node failed", "error", err)
	}
	requested := err == nil
	if requested {
		n.events.Add(adminapi.KindStopping, events.NoEpoch, "node stopping", "reason", n.stop.cause()).Info("node stopping")
		n.announceExit(adminapi.EndCause(n.stop.cause()))
		n.transferBeforeStop()
	}

	cancel()
	n.interruptStore() // the applier may be rebuilding the index
	closeErr := n.closeWithDiskTimeout(func() { n.finishStop(loops, requested) })
	err = errors.Join(err, closeErr)
	if err == nil && n.stop.cause() == adminapi.CauseRestart {
		return ErrRestart
	}
	return err
}

// finishStop waits for the cancelled loops and other goroutines, saves the progress record and closes the
// components. It closes the crash history only after a requested stop.
func (n *Node) finishStop(loops *sync.WaitGroup, requested bool) {
	if requested {
		n.logCloseError("crash history", n.faults.Close())
	}
	loops.Wait()
	n.wg.Wait()
	saveCtx, cancel := context.WithTimeout(context.Background(), progressInterval)
	defer cancel()
	n.progress.Save(saveCtx)
	n.close()
}

// startLoops starts the node's background loops, which run until ctx ends. It returns their wait group.
func (n *Node) startLoops(ctx context.Context) *sync.WaitGroup {
	scrub := scrubber{
		Store:        n.store,
		Rate:         n.cfg.ScrubRate,
		Interval:     n.cfg.ScrubInterval,
		Logger:       n.cfg.Logger,
		OnCorruption: n.handleScrubError,
	}
	var loops sync.WaitGroup
	loops.Go(func() { n.runApplier(ctx) })
	loops.Go(func() { n.trimmer.Run(ctx) })
	loops.Go(func() { scrub.Run(ctx) })
	loops.Go(func() { n.runPresenceCheck(ctx) })
	loops.Go(func() { n.logs.Run(ctx, n.recovery.log.RecoveryAfter) })
	loops.Go(func() { n.recovery.log.Run(ctx) })
	loops.Go(func() { n.recovery.secondCluster.Run(ctx) })
	loops.Go(func() { n.progress.Run(ctx) })
	loops.Go(func() { n.runRole(ctx) })
	loops.Go(func() { n.watchdog.Run(ctx) })
	loops.Go(func() { n.prober.Run(ctx) })
	loops.Go(func() { n.ports.Run(ctx) })
	loops.Go(func() { n.zkServers.Run(ctx) })
	loops.Go(func() { n.status.Run(ctx) })
	loops.Go(func() { n.history.RunSamples(ctx) })
	loops.Go(func() { n.runReload(ctx) })
	loops.Go(func() { n.revocations.Run(ctx) })
	loops.Go(func() { hostnames.Run(ctx, n.hostNamesConfig()) })
	loops.Go(func() { n.zkAuth.Run(ctx) })
	return &loops
}

// Status returns the response of GET /v1/status.
func (n *Node) Status() adminapi.Status { return n.status.Status() }

// ServicePeriods returns the response of GET /v1/service-periods.
func (n *Node) ServicePeriods() []adminapi.ServicePeriod { return n.service.Periods() }

// Queues returns the response of GET /v1/queues.
func (n *Node) Queues() []adminapi.Queue { return n.status.Queues() }

// Shutdown asks the node to stop. It does not wait.
func (n *Node) Shutdown() {
	n.stop.exiting.Store(true)
	n.stop.begin()
}

// fail stops the node with an error. [Node.Run] returns the first such error.
func (n *Node) fail(err error) {
	select {
	case n.failed <- err:
	default:
	}
}

// durableCommits reports whether the sync mode guarantees that a committed batch survives a power
// failure and the election that follows.
func (n *Node) durableCommits(hasPeers bool) bool {
	quorumDisk := n.policy&quorum.QuorumDisk != 0
	localDisk := n.policy&quorum.LocalDisk != 0
	return quorumDisk || (localDisk && !hasPeers)
}

// flushInterval returns how long a log flush may be delayed. It is zero if the sync mode requires
// a flush before each commit.
func (n *Node) flushInterval() time.Duration {
	if n.policy&(quorum.LocalDisk|quorum.RemoteDisk|quorum.QuorumDisk) != 0 {
		return 0
	}
	return 50 * time.Millisecond
}

func (n *Node) replIdentity() repl.Identity {
	m := n.store.Meta()
	return repl.Identity{ClusterID: m.ClusterID, Node: n.cfg.ID, Incarnation: m.Incarnation, Token: []byte(n.cfg.Token)}
}

// clusterID returns the ID of this node's cluster, or "" before it has joined one.
func (n *Node) clusterID() string { return n.store.Meta().ClusterID }

// sealedEpoch returns the highest epoch that this node has sealed on disk.
func (n *Node) sealedEpoch() record.Epoch { return n.store.Meta().Sealed }

// knownCommit returns the position up to which the local log is known to be committed.
func (n *Node) knownCommit() record.Position {
	return min(n.applier.Committed(), n.store.Log().Positions().Append)
}

// replLog wraps the log for replication. The wrapper truncates the log through the applier, so that
// the index never refers to truncated records. It also reports a follower's appends to the applier.
func (n *Node) replLog() repl.Log { return appliedLog{n.store.Log(), n.applier} }

type appliedLog struct {
	*wal.Log
	applier *applier.Applier
}

// AppendRaw appends the batches that a follower has received, and reports their work to the applier.
func (l appliedLog) AppendRaw(batches []byte) (record.Position, error) {
	end, err := l.Log.AppendRaw(batches)
	if err == nil {
		l.applier.Received(end, record.WorkOf(batches))
	}
	return end, err
}

func (l appliedLog) TruncateTo(to record.Position) error {
	return l.applier.Truncate(to)
}

// runApplier runs the applier until ctx ends. After repairable corruption, it waits for the log to
// be replaced and then continues. Other errors stop the node.
func (n *Node) runApplier(ctx context.Context) {
	for {
		err := n.applier.Run(ctx)
		if err == nil || errors.Is(err, store.ErrInterrupted) {
			return
		}
		switch {
		case errors.Is(err, store.ErrAbandoned): // the log is already being replaced
		case n.isRepairable(err):
			n.mail.post(func(r *role) { r.handleCorruption(err) })
		default:
			n.fail(fmt.Errorf("cannot apply the log to the index: %w", err))
			return
		}
		select {
		case <-n.replaced:
			n.applier.Wake()
		case <-ctx.Done():
			return
		}
	}
}
