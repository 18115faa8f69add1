package status

import (
	"context"
	"sync"
	"time"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/internal/applier"
	"baton/node/internal/rates"
	"baton/node/internal/readiness"
	"baton/node/listener"
	"baton/node/protocol/connector"
	"baton/repl"
	"baton/repl/stall"
	"baton/store"
	"baton/zkclient"
	"baton/zkclient/group"
)

// Config configures a [Collector].
type Config struct {
	Node, Version string
	Started       time.Time
	Addresses     listener.Addresses // published addresses
	Sync          string             // sync mode
	ZKServers     []string
	ZKPath        string
	DataDir       string
	Heartbeat     time.Duration // time between two heartbeats of a leader
	ProbeLimit    time.Duration // see [readiness.PathTracker.Limit]
	HasAgeAlarm   bool          // a destination rule has an alarm for the age of messages

	Store     *store.Store
	Applier   *applier.Applier
	ZooKeeper ZooKeeper
	Snapshot  func() group.Snapshot
	Roles     Roles
	Parts     Parts
}

// ZooKeeper is the part of [zkclient.Client] that a [Collector] uses.
type ZooKeeper interface{ State() zkclient.State }

// Roles describes the node's role. No method waits for the role loop.
type Roles interface {
	Role() Role
	Leads() bool
	Follower() *repl.Follower // nil unless the node follows
	// Service returns the broker and the client server, or an error unless the node has opened them.
	Service() (*broker.Broker, *connector.Server, error)
}

// Role is a consistent copy of the node's role. The first fields have the meaning that they have in
// [adminapi.Status].
type Role struct {
	Role, State, Reason, Leader string
	Epoch                       uint64
	Eid                         string
	SizeMismatch                *adminapi.SizeMismatch
	Elections                   []adminapi.Election

	Totals     Totals
	Leadership *Leadership        // nil unless the node leads
	Follower   *repl.Follower     // nil unless the node follows
	LeaderAt   listener.Addresses // published addresses of the leader being followed
}

// Leadership holds the components of a leader. Broker and Clients are nil until it serves clients.
type Leadership struct {
	Replication      *repl.Leader
	Broker           *broker.Broker
	Clients          *connector.Server
	Report           stall.Report
	ShortDedupWindow *adminapi.ShortDedupWindow
}

// Totals sums the counters of brokers or leaderships.
type Totals struct{ Delivered, Consumed, Receipts, Commits uint64 }

// Plus returns the sum of t and other.
func (t Totals) Plus(other Totals) Totals {
	return Totals{
		Delivered: t.Delivered + other.Delivered,
		Consumed:  t.Consumed + other.Consumed,
		Receipts:  t.Receipts + other.Receipts,
		Commits:   t.Commits + other.Commits,
	}
}

// Parts returns the fields of the status that other components own. No function may wait for the disk.
type Parts struct {
	Security        func() adminapi.Security
	Users           func() *adminapi.Users      // nil without a users file
	Settings        func() string               // Status.Settings without the users
	StoreLimit      func() int64                // in bytes; 0 means no limit
	ConfigFile      func() *adminapi.ConfigFile // nil if the node reloads no configuration file
	ZKAuth          func() *adminapi.ZooKeeperAuth
	ZKEnsemble      func() []adminapi.ZooKeeperServer
	Faults          func() (crashes, linkBreaks []adminapi.Fault)
	Service         func() (newest adminapi.ServicePeriod, count int)
	Recoveries      func() []adminapi.ForcedRecovery
	SecondCluster   func() *adminapi.SecondCluster
	AbsentPeers     func(group.Snapshot) []adminapi.Peer
	Storage         func() adminapi.Storage
	Halt            func() *adminapi.Halt
	DiskProblem     func() (fault adminapi.DiskFault, reason string)
	ClosedPort      func() string
	Probes          func() map[string]readiness.Probes
	ClusterSize     func() int
	Stopping        func() bool
	LogLinesDropped func() uint64 // may be nil
}

// Collector implements admin.Reporter.
type Collector struct {
	cfg     Config
	sampler sampler
	ready   readinessMonitor
	history history
	rates   rates.Tracker
}

// New returns a Collector. Sampled values are zero until Run is called.
func New(cfg Config) *Collector {
	c := &Collector{cfg: cfg}
	c.sampler.cfg, c.ready.cfg = &c.cfg, &c.cfg
	c.ready.paths.Limit = cfg.ProbeLimit
	return c
}

// Run takes the periodic samples until ctx ends.
func (c *Collector) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { c.ready.run(ctx) })
	loops.Go(func() { c.sampler.run(ctx) })
	loops.Go(func() { c.sampleRates(ctx) })
	loops.Go(func() { c.sampleNode(ctx) })
	loops.Go(func() { c.sampleWorkload(ctx) })
	loops.Wait()
}

// SetMember records whether the node's znode is in the election group.
func (c *Collector) SetMember(isMember bool) { c.ready.isMember.Store(isMember) }
