package data

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"baton/demo/load"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/adminapi/history"
	"baton/node/pkg/sleep"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
)

// Errors returned by a Source.
var (
	ErrConfig      = errors.New("invalid console configuration")
	ErrUnsupported = errors.New("unsupported action")
)

// Action names that the console handles specially. Package fault defines the full list.
const (
	ActionStart        = "start"
	ActionResume       = "resume"
	ActionTransfer     = "transfer"
	ActionKill         = "kill"
	ActionPause        = "pause"
	ActionCut          = "cut"
	ActionCutZooKeeper = "cut-zookeeper"
	ActionHeal         = "heal"
	ActionRestart      = "restart"
	ActionWipe         = "wipe"
)

// TreeReader reads the cluster's ZooKeeper tree. It must return when ctx is done. It sets Tree.Relayed even
// after an error.
type TreeReader func(ctx context.Context) (Tree, error)

// Local is a cluster that this program launched. Do and Status may block until their context is
// done. The other methods are called several times per second and must not block.
type Local interface {
	Processes() []Process
	Do(ctx context.Context, action, node string) error
	Supports(action string) (ok bool, why string)
	Ledger() Ledger
	Failovers() []failover.Run
	Links() []Link   // network links into which faults can be injected
	Faults() []Fault // injected faults that are still in effect, oldest first
	Watcher
}

// Watcher provides the node statuses, events and logs of a demo cluster.
type Watcher interface {
	// Status returns the current or very recent status of the node at an admin address.
	Status(ctx context.Context, admin string) (adminapi.Status, error)
	// Events returns the events after a sequence number, oldest first, and the sequence number of
	// the last event. Injected faults appear as [KindConsole] events.
	Events(after uint64) ([]adminapi.Event, uint64)
	// EventAdded returns a channel that is closed when the next event arrives.
	EventAdded() <-chan struct{}
	// ProcessLogs returns the log lines of a process after a sequence number, in order, and the
	// total number of dropped lines. Sequence numbers are counted per process.
	ProcessLogs(name string, after uint64) (lines []LogLine, dropped uint64)
}

// Endpoint is the admin API address of a node. If ID is empty, it is taken from the node's status.
type Endpoint struct {
	ID, Admin string
	// Pinned means that the address is polled even while no member responds there. It may be a tunnel to a node that is down.
	Pinned bool
}

// Config configures a [Source].
type Config struct {
	Cluster string
	Nodes   []Endpoint
	// Login and Passcode authenticate the STOMP connection of Trace.
	Login, Passcode string
	CLI             CLI // settings for displaying the command line of an action
	// Tree reads the cluster state from ZooKeeper. The Source also polls every node that it finds
	// there. If Tree is nil, the election state stays unknown.
	Tree        TreeReader
	TreeChanged <-chan struct{} // optional channel; each value triggers an immediate tree read
	ZKServers   []string        // host:port of the ZooKeeper servers to poll
	Local       Local           // cluster that this program launched; nil for an attached cluster
	// Lesson, if not nil, returns the running lesson. It must not block.
	Lesson func() *Lesson
	// OnQueueAction, if not nil, receives the description of each change to a queue or a client. It must
	// not block.
	OnQueueAction func(description string)

	Refresh      time.Duration // polling interval; default 250 ms
	Timeout      time.Duration // timeout per request, except for lists; default 5 s
	StaleAfter   time.Duration // age at which a status becomes Stale; default 1 s
	UnknownAfter time.Duration // age at which a status becomes Unknown; default 3 s
	EventsMax    int           // number of events to keep; default 2000
	Now          func() time.Time
	HTTP         *http.Client // client for the admin API; nil sends no credentials
	TLS          *tls.Config  // TLS settings for STOMP connections; nil disables TLS
}

func (c Config) withDefaults() Config {
	c.Refresh = cmp.Or(c.Refresh, 250*time.Millisecond)
	c.Timeout = cmp.Or(c.Timeout, 5*time.Second)
	c.StaleAfter = cmp.Or(c.StaleAfter, max(time.Second, 2*c.Refresh))
	c.UnknownAfter = cmp.Or(c.UnknownAfter, max(3*time.Second, 3*c.StaleAfter))
	c.EventsMax = cmp.Or(c.EventsMax, 2000)
	if c.Now == nil {
		c.Now = time.Now
	}
	return c
}

// Validate returns an error that wraps [ErrConfig] if the configuration is invalid.
func (c Config) Validate() error {
	switch {
	case len(c.Nodes) == 0 && c.Tree == nil:
		return fmt.Errorf("%w: node addresses or a ZooKeeper connection are required", ErrConfig)
	case c.Refresh < 0 || c.Timeout < 0 || c.StaleAfter < 0 || c.UnknownAfter < 0 || c.EventsMax < 0:
		return fmt.Errorf("%w: durations and sizes must not be negative", ErrConfig)
	}
	for _, n := range c.Nodes {
		if n.Admin == "" {
			return fmt.Errorf("%w: node %q has no admin address", ErrConfig, n.ID)
		}
	}
	return nil
}

// pollersMax limits the number of polled nodes, because ZooKeeper can list any number.
const pollersMax = 64

// Source polls a cluster and publishes snapshots. It is safe for concurrent use.
type Source struct {
	cfg       Config
	wake      chan struct{} // triggers the next snapshot immediately
	forecasts forecastCache
	outages   failover.OutageHistory

	// building orders the calls of Snapshot, because each one extends the history of the previous one.
	building struct {
		sync.Mutex
		previous *Snapshot // nil before the first snapshot
		outages  outageList
		problems *history.ProblemLog // what the console itself has listed
		past     pastBuilder
	}

	mu struct {
		sync.Mutex
		pollers map[string]*poller // node pollers by admin address
		tree    Tree
		znodes  znodeLog
		events  eventLog
		actions eventLog
		runs    failoverLog // failover history; used only for an attached cluster
		clients failover.ClientHistory
		logs    logBuffer
		servers []ZKServer
		queues  queueLog
		seq     uint64
		writes  writeLog
		records []*history.Record // one for each node that has answered, on the console's clock; a change makes a copy

		sharedRuns []failover.Run // see shareRuns
	}
	running sync.WaitGroup
}

// New validates cfg and returns a Source. Polling starts when Run is called.
func New(cfg Config) (*Source, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	s := &Source{cfg: cfg.withDefaults(), wake: make(chan struct{}, 1)}
	s.mu.pollers = map[string]*poller{}
	s.mu.clients.LoadPrefix = load.ClientNamePrefix // an attached cluster can also be a demo
	s.mu.events.limit = s.cfg.EventsMax
	s.mu.actions.limit = ActionsMax
	s.mu.logs.seen = map[string]uint64{}
	s.mu.logs.dropped = map[string]uint64{}
	for _, a := range s.cfg.ZKServers {
		s.mu.servers = append(s.mu.servers, ZKServer{Address: component.Clean(a)})
	}
	return s, nil
}

// Run polls the cluster and publishes snapshots until ctx is done. It waits for its goroutines
// before it returns.
//
// Run calls publish from one goroutine, about once per Config.Refresh and shortly after each event.
// The function must return quickly.
func (s *Source) Run(ctx context.Context, publish func(*Snapshot)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer s.running.Wait()
	defer cancel()
	for _, n := range s.cfg.Nodes {
		s.addNode(ctx, n)
	}
	if s.cfg.Tree != nil {
		s.running.Go(func() { s.runTree(ctx) })
		s.running.Go(func() { s.runOtherZnodes(ctx) })
	}
	for _, a := range s.cfg.ZKServers {
		s.running.Go(func() { s.runZKServer(ctx, a) })
	}
	if s.cfg.Local != nil {
		s.running.Go(func() { s.runLocalEvents(ctx) })
	} else {
		s.running.Go(func() { runEvery(ctx, time.Second, s.removeFormerNodes) })
	}
	s.runPublish(ctx, publish)
	return ctx.Err()
}

// publishGap is the minimum time between snapshots. It coalesces bursts of events.
const publishGap = 40 * time.Millisecond

// runPublish publishes a snapshot at each refresh interval and after each wake-up, until ctx is done.
func (s *Source) runPublish(ctx context.Context, publish func(*Snapshot)) {
	tick := time.NewTicker(s.cfg.Refresh)
	defer tick.Stop()
	for {
		if s.cfg.Local != nil {
			s.collectLogs()
		}
		publish(s.Snapshot())
		earliest := time.Now().Add(min(publishGap, s.cfg.Refresh))
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-s.wake:
		}
		if !sleep.For(ctx, time.Until(earliest)) {
			return
		}
	}
}

// runEvery calls a function immediately and then periodically until ctx is done.
func runEvery(ctx context.Context, d time.Duration, do func()) {
	tick := time.NewTicker(d)
	defer tick.Stop()
	for {
		do()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// addNode starts a poller for an endpoint, unless one exists or pollersMax is reached.
func (s *Source) addNode(ctx context.Context, e Endpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, exists := s.mu.pollers[e.Admin]
	if exists || e.Admin == "" || len(s.mu.pollers) >= pollersMax {
		return
	}
	p := newPoller(s, e)
	s.mu.pollers[e.Admin] = p
	ctx, p.stop = context.WithCancel(ctx)
	s.running.Go(func() { p.runStatus(ctx) })
	s.running.Go(func() { p.runLists(ctx) })
	attached := s.cfg.Local == nil // a launched cluster supplies its events and logs through Local
	if attached {
		s.running.Go(func() { p.runEvents(ctx) })
		s.running.Go(func() { p.runLogs(ctx) })
		s.running.Go(func() { p.runHistory(ctx) })
	}
}

// removeFormerNodes stops polling each unused address that is not pinned.
func (s *Source) removeFormerNodes() {
	now := s.cfg.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for address, p := range s.mu.pollers {
		if !p.pinned && s.isUnused(p, now) {
			p.stop()
			delete(s.mu.pollers, address)
		}
	}
}

// isUnused reports whether the address of p does not respond, and its node has left the cluster or has moved to
// another address. It returns false for a member that is only down. The caller must hold s.mu.
func (s *Source) isUnused(p *poller, now time.Time) bool {
	announced := slices.ContainsFunc(s.mu.tree.Members, func(m Member) bool { return m.Admin == p.client.Address })
	if announced || now.Sub(p.lastActive()) <= s.cfg.UnknownAfter {
		return false
	}
	members := s.memberIDs(now)
	// Without ZooKeeper, an address that has never responded may belong to any member.
	membersFromZooKeeper := s.mu.tree.Error == "" && len(s.mu.tree.Registered) > 0
	identified := p.hasNodeID() || membersFromZooKeeper
	hasLeftCluster := identified && len(members) > 0 && !slices.Contains(members, p.id)
	return hasLeftCluster || s.hasNewerAddress(p)
}

// hasNewerAddress reports whether another poller of the same node has responded since p was last active.
// The caller must hold s.mu.
func (s *Source) hasNewerAddress(p *poller) bool {
	for _, other := range s.mu.pollers {
		if other.id == p.id && other.seenAt.After(p.lastActive()) {
			return true
		}
	}
	return false
}

// memberIDs returns the members according to ZooKeeper, or else according to a leader with a quorum, or else as
// ZooKeeper has last listed them. It returns nil if they are unknown. The caller must hold s.mu.
func (s *Source) memberIDs(now time.Time) []string {
	if t := &s.mu.tree; t.Error == "" && len(t.Registered) > 0 {
		return t.Registered
	}
	for _, p := range s.mu.pollers {
		st := &p.status
		leadsQuorum := st.Role == adminapi.RoleLeader && st.Quorum.OK
		if !leadsQuorum || now.Sub(p.seenAt) > s.cfg.StaleAfter {
			continue
		}
		ids := append([]string{st.Node}, st.Quorum.Missing...)
		for _, f := range st.Followers {
			ids = append(ids, f.Node)
		}
		complete := len(ids) >= st.Quorum.Replicas
		if complete {
			return ids
		}
	}
	return s.mu.tree.Registered
}

// runTree polls the ZooKeeper tree until ctx is done, and starts a poller for each node in it.
func (s *Source) runTree(ctx context.Context) {
	tick := time.NewTicker(s.cfg.Refresh)
	defer tick.Stop()
	for {
		s.readTree(ctx)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-s.cfg.TreeChanged:
		}
	}
}

// readTree reads the ZooKeeper tree once and starts a poller for each new member. After an error, it keeps
// the previous tree and records the error in it.
func (s *Source) readTree(ctx context.Context) {
	callCtx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	tree, err := s.cfg.Tree(callCtx)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		s.mu.Lock()
		s.mu.tree.Relayed = tree.Relayed
		s.mu.tree.Error = component.Clean(textfmt.PlainError(err).Error())
		s.mu.Unlock()
		return
	}
	view := tree.Group
	tree.Group = nil
	tree = Sanitized(tree)
	if tree.At.IsZero() {
		tree.At = s.cfg.Now()
	}
	s.mu.Lock()
	s.mu.tree = tree
	if view != nil {
		s.mu.znodes.observe(view)
	}
	s.mu.Unlock()
	for _, m := range tree.Members {
		if !s.hasConfiguredRoute(m.Node) {
			s.addNode(ctx, Endpoint{ID: m.Node, Admin: m.Admin})
		}
	}
}

// hasConfiguredRoute reports whether a node is polled without errors at an address from Config.Nodes.
// That address may differ from the published one, for example with port forwarding.
func (s *Source) hasConfiguredRoute(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.cfg.Nodes, func(e Endpoint) bool {
		p := s.mu.pollers[e.Admin]
		return p != nil && p.id == id && p.err == ""
	})
}

// AddEvent adds an event that originates in the console to the event list.
func (s *Source) AddEvent(node, text string) {
	s.appendEvent(adminapi.Event{
		At:   s.cfg.Now(),
		Node: component.Clean(node),
		Kind: KindConsole,
		Text: component.Clean(text),
	})
}
