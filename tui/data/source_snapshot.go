package data

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/tui/component"
)

// Snapshot returns the current state of the cluster. It is safe to call at any time.
func (s *Source) Snapshot() *Snapshot {
	s.building.Lock()
	defer s.building.Unlock()
	snap := &Snapshot{Cluster: component.Clean(s.cfg.Cluster), Launched: s.cfg.Local != nil}
	if local := s.cfg.Local; local != nil { // call Local without holding s.mu
		snap.Processes = Sanitized(local.Processes())
		snap.Ledger = local.Ledger()
		snap.Failovers = local.Failovers()
		snap.Links = local.Links()
		snap.Faults = local.Faults()
	}
	snap.Outages = s.building.outages.shared // extendHistory updates them, which needs a derived snapshot
	s.collectState(snap)
	if s.cfg.Lesson != nil {
		snap.Lesson = s.cfg.Lesson()
	}
	snap.Failovers = s.shareRuns(sanitizeRuns(snap.Failovers))
	snap.CompareChains()
	snap.applyCatchUpLimits()
	snap.forecasts = &s.forecasts
	snap.Derive()
	s.extendHistory(snap)
	return snap
}

// shareRuns returns the list of the previous snapshot if it equals runs. The console keeps hundreds of snapshots,
// so separate lists would multiply the memory of each failover.
func (s *Source) shareRuns(runs []failover.Run) []failover.Run {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !reflect.DeepEqual(runs, s.mu.sharedRuns) {
		s.mu.sharedRuns = runs
	}
	return s.mu.sharedRuns
}

// collectState copies the polled state into snap.
// It assigns the next sequence number to snap.
func (s *Source) collectState(snap *Snapshot) {
	now := s.cfg.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.seq++
	snap.At = now
	snap.Seq = s.mu.seq
	snap.Servers = s.mu.servers
	snap.Queues = s.mu.queues.rows
	snap.QueuesFrom = s.mu.queues.source
	snap.QueuesAt = s.mu.queues.at
	snap.QueuesInterval = s.mu.queues.interval
	snap.Events = s.mu.events.list()
	snap.EventsTotal = s.mu.events.total
	snap.Actions = s.mu.actions.list()
	snap.Logs = s.mu.logs.list()
	snap.LogsTotal = s.mu.logs.total
	snap.Writes = s.mu.writes.seconds
	snap.WritesEnd = s.mu.writes.current.From
	snap.LeaderCommit = s.mu.writes.commit
	if !snap.Launched {
		snap.Failovers = s.mu.runs.list()
	}
	snap.Failovers = s.mu.clients.Annotate(snap.Failovers, snap.Outages)
	s.collectNodesLocked(snap, now)
	snap.Tree = s.mu.tree
	snap.Znodes = s.mu.znodes.shared
}

// collectNodesLocked adds the polled nodes, the other members and the launched nodes to snap, sorted by ID. An address
// that has never responded counts as a node only while the members are unknown. The caller must hold s.mu.
func (s *Source) collectNodesLocked(snap *Snapshot, now time.Time) {
	members := s.memberIDs(now)
	newest := map[string]*poller{}
	for _, p := range s.mu.pollers {
		if !p.hasNodeID() && len(members) > 0 {
			continue
		}
		if p.pinned && s.isUnused(p, now) {
			continue
		}
		if old := newest[p.id]; old == nil || p.lastResponse(now).After(old.lastResponse(now)) {
			newest[p.id] = p // if a node changed address, use the latest response
		}
	}
	for _, p := range newest {
		n := p.nodeState(now)
		n.Producers = s.countProducersLocked(&n.Status)
		snap.Nodes = append(snap.Nodes, n)
	}
	snap.addUnseenNodes(members)
	slices.SortFunc(snap.Nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
}

// lastResponse returns the time of the node's last status, or now while the node is starting. The caller must hold Source.mu.
func (p *poller) lastResponse(now time.Time) time.Time {
	if p.startup != nil {
		return now
	}
	return p.seenAt
}

// nodeState returns the state of the polled node at the given time. The caller must hold Source.mu.
// Rates are -1 unless the status is fresh.
func (p *poller) nodeState(now time.Time) Node {
	n := Node{
		ID:           p.id,
		Admin:        p.client.Address,
		SeenAt:       p.seenAt,
		Error:        p.err,
		Failure:      p.failure,
		Latency:      p.latency,
		Expired:      p.expired,
		Startup:      p.startup,
		Status:       p.status,
		CPU:          -1,
		InRate:       -1,
		OutRate:      -1,
		ByteRate:     -1,
		LastCommit:   p.commit,
		Acknowledged: p.acknowledged,
	}
	n.Fresh = p.freshness(now)
	if n.Fresh != Fresh {
		return n
	}
	cpu := p.counterRate(func(s sample) float64 { return s.cpu })
	if cpu >= 0 {
		n.CPU = 100 * cpu
	}
	n.InRate = p.rates.in.shown
	n.OutRate = p.rates.out.shown
	n.ByteRate = p.rates.bytes.shown
	return n
}

// freshness classifies the age of the node's status. A closed port makes the status expire sooner, and a rejected
// request or a new start makes it expire at once. The caller must hold Source.mu.
func (p *poller) freshness(now time.Time) Freshness {
	cfg := p.source.cfg
	portClosed := p.failure == adminapi.NodePortClosed
	age := p.overdue(now)
	stale := age > cfg.StaleAfter
	expired := age > cfg.UnknownAfter || (stale && portClosed)
	switch {
	case p.seenAt.IsZero():
		return Never
	case expired || p.failure.IsRejection() || p.startup != nil:
		return Unknown
	case stale || portClosed:
		return Stale
	}
	return Fresh
}

// applyCatchUpLimits sets the time left of each limited catch-up. The leader's estimate assumes that
// the limit stays, but the catch-up completes when the limit ends.
func (s *Snapshot) applyCatchUpLimits() {
	for _, link := range s.Links {
		leader := s.NodeByID(link.To)
		if !link.CatchUp || link.CatchUpEnd.IsZero() || leader == nil {
			continue
		}
		leader.Status.Followers = slices.Clone(leader.Status.Followers) // earlier snapshots share the slice
		follower := leader.Status.FollowerByID(link.From)
		if follower != nil && follower.CatchUp != nil {
			catchUp := *follower.CatchUp
			catchUp.ETASecs = max(0, link.CatchUpEnd.Sub(s.At).Seconds())
			catchUp.Stalled = false
			follower.CatchUp = &catchUp
		}
	}
}

// addUnseenNodes adds the members and the launched nodes that have never responded.
func (s *Snapshot) addUnseenNodes(members []string) {
	add := func(id string) {
		if id != "" && s.NodeByID(id) == nil {
			s.Nodes = append(s.Nodes, Node{ID: id, CPU: -1, InRate: -1, OutRate: -1, ByteRate: -1})
		}
	}
	for _, id := range members {
		add(id)
	}
	for _, p := range s.Processes {
		if p.Kind == "node" {
			add(p.Name)
		}
	}
}

// extendHistory gives a derived snapshot the history of the previous one, with a sample of its own, the problem
// log, the outages and the past. The caller must hold s.building.
func (s *Source) extendHistory(snap *Snapshot) {
	previous := s.building.previous
	s.building.problems = snap.extendLog(s.building.problems, previous)
	if previous != nil {
		snap.History = previous.History
	}
	// The wall clock also advances while the machine is suspended.
	if snap.At.UnixMilli()-snap.History.End() > s.cfg.UnknownAfter.Milliseconds() {
		previous = nil
	}
	snap.History = snap.History.Append(NewSample(previous, snap))
	ended, next := s.outages.Outages()
	snap.Outages = s.building.outages.update(snap, ended, next, previous == nil)
	s.building.past.addTo(snap, s.building.problems, s.records(), s.outages.ClusterID())
	s.building.previous = snap
}

// sanitizeRuns removes control characters from the failovers' strings. It copies the slice only if
// a string changes.
func sanitizeRuns(runs []failover.Run) []failover.Run {
	isClean := func(s string) bool { return component.Clean(s) == s }
	for i := range runs {
		r := &runs[i]
		if !isClean(r.Cause) || !isClean(r.LeaderBefore) || !isClean(r.LeaderAfter) {
			return Sanitized(runs)
		}
	}
	return runs
}

// Chains is the result of comparing the running log hashes of the replicas.
type Chains = adminapi.Chains

// CompareChains compares the running log hashes of the replicas and sets s.Chains. It then discards
// each node's recent hashes to save memory, because the console keeps hundreds of snapshots.
func (s *Snapshot) CompareChains() {
	var chains []adminapi.Chain
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Fresh == Fresh && n.Status.Chain.Hash != "" {
			chains = append(chains, n.Status.Chain)
		}
		n.Status.Chain.Recent = nil
	}
	s.Chains = adminapi.CompareChains(chains)
}
