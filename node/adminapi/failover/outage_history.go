package failover

import (
	"slices"
	"sync"
	"time"

	"baton/node/adminapi"
)

// clockTolerance is the error of a clock offset that [OutageHistory] accepts, so that the times do not
// change with every status.
const clockTolerance = 250 * time.Millisecond

// OutageHistory collects the service periods that the nodes have recorded, and derives the outages. It
// keeps the records of a node that no longer responds. The zero value is ready to use. It is safe for
// concurrent use.
type OutageHistory struct {
	mu        sync.Mutex
	clusterID string // the records of other clusters are ignored
	nodes     map[string]*nodeRecords
}

// nodeRecords holds the records of one node.
type nodeRecords struct {
	clusterID string
	offset    time.Duration            // the node's clock minus the observer's clock
	periods   []adminapi.ServicePeriod // oldest first
	fetched   listVersion

	recoveries []adminapi.ForcedRecovery
}

// A listVersion changes when a node's list of periods changes, other than in its last element.
type listVersion struct {
	processStart  int64
	epoch, number uint64
	count         int
}

// Observe records a status, which was requested and received at the given times of the observer's clock. If
// the node has further periods, Observe calls fetch to get them. After an error, the next call tries again.
func (h *OutageHistory) Observe(s *adminapi.Status, requested, received time.Time, fetch func() ([]adminapi.ServicePeriod, error)) {
	newest := s.History.Service
	version := listVersion{
		processStart: s.StartedAt.UnixNano(),
		epoch:        newest.Epoch,
		number:       newest.Number,
		count:        s.History.ServicePeriods,
	}
	h.mu.Lock()
	n := h.recordsOf(s)
	n.adjustOffset(s.Now, requested, received)
	n.recoveries = s.History.Recoveries
	isCurrent := n.fetched == version
	h.mu.Unlock()
	if version.count == 0 {
		return
	}

	periods := []adminapi.ServicePeriod{newest}
	if !isCurrent {
		var err error
		periods, err = fetch()
		if err != nil {
			return
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if n.fetched.processStart != version.processStart && len(n.periods) > 0 {
		n.periods[len(n.periods)-1].Restarted = true // the node cannot report this if it has lost its file
	}
	n.fetched = version
	for _, p := range periods {
		n.add(p)
	}
}

// recordsOf returns the records of the node with the given status. The caller holds h.mu.
func (h *OutageHistory) recordsOf(s *adminapi.Status) *nodeRecords {
	if h.clusterID == "" || s.Role == adminapi.RoleLeader {
		h.clusterID = s.ClusterID
	}
	if h.nodes == nil {
		h.nodes = map[string]*nodeRecords{}
	}
	n := h.nodes[s.Node]
	if n == nil || (s.ClusterID != "" && s.ClusterID != n.clusterID) {
		n = &nodeRecords{clusterID: s.ClusterID}
		h.nodes[s.Node] = n
	}
	return n
}

// adjustOffset estimates the offset again if it contradicts a reading of the node's clock.
func (n *nodeRecords) adjustOffset(reading, requested, received time.Time) {
	local := reading.Add(-n.offset)
	if local.Before(requested.Add(-clockTolerance)) || local.After(received.Add(clockTolerance)) {
		n.offset = reading.Sub(received)
	}
}

// add inserts or replaces a period.
func (n *nodeRecords) add(p adminapi.ServicePeriod) {
	i, found := slices.BinarySearchFunc(n.periods, p, adminapi.ServicePeriod.Compare)
	switch {
	case !found:
		n.periods = slices.Insert(n.periods, i, p)
		n.periods = n.periods[max(len(n.periods)-adminapi.ServicePeriodsMax, 0):]
	case p.Restarted && p.Cause == "" && p.Length < n.periods[i].Length: // the node crashed before it saved the rest
		n.periods[i].Restarted = true
	default:
		n.periods[i] = p
	}
}

// ClusterID returns the ID of the observed cluster, or "" before the first status.
func (h *OutageHistory) ClusterID() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.clusterID
}

// ClockOffset returns the time by which a node's clock is ahead of the observer's. It returns 0 for an unknown
// node and for a small offset.
func (h *OutageHistory) ClockOffset(node string) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := h.nodes[node]
	if n == nil {
		return 0
	}
	return n.offset
}

// Outages returns the outages that have ended, oldest first. The caller owns the result.
//
// The records cannot show whether there is service now, because the observer may be cut off. A caller that knows
// of an outage in progress finds its start and cause in next, which is nil if there are no records. If the
// accuracy of next is AtLeast, service may have lasted beyond its start, and the caller must use its own observation.
func (h *OutageHistory) Outages() (ended []Outage, next *Outage) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var records []witness
	var recoveries []adminapi.ForcedRecovery
	for id, n := range h.nodes {
		if n.clusterID != h.clusterID {
			continue
		}
		recoveries = adminapi.MergeRecoveries(recoveries, n.recoveries)
		for _, p := range n.periods {
			p.Start = p.Start.Add(-n.offset)
			p.End = p.End.Add(-n.offset)
			records = append(records, witness{ServicePeriod: p, node: id})
		}
	}
	return findOutages(records, recoveries)
}
