package failover

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
)

// Limits on the memory of a ClientHistory.
const (
	termsMax = 8 // number of leaders whose connections are retained
	// A term retains its recentClosedMax most recently closed connections, because the next failover
	// may have closed them. A new term also retains the earliestClosedMax closed connections that
	// opened first, because they may belong to clients that reconnected after the previous failover.
	recentClosedMax   = 1000
	earliestClosedMax = 10000
	// listedMax is the total length of Impact.Clients over all failovers. Older failovers keep only
	// their totals.
	listedMax = 500
)

// A term holds the connections of one leader.
type term struct {
	epoch        uint64
	began, until time.Time // times of the first and the latest observation
	conns        map[connKey]*client
	producers    int // open connections that have sent a message
}

// connKey identifies a connection. The ID is not sufficient, because a leader numbers its
// connections from 1 again after it has reopened its client ports.
type connKey struct {
	id    uint64
	since int64
}

func (t *term) clients() []*client { return slices.Collect(maps.Values(t.conns)) }

// applyChanges updates the connections and the number of producers, and reports whether any connection
// may have changed. If the list is complete, it marks the connections that are not listed as closed.
func (t *term) applyChanges(changes adminapi.ConnectionChanges) bool {
	listed := make(map[connKey]bool, len(changes.Connections))
	for _, c := range changes.Connections {
		key := connKey{id: c.ID, since: c.Since.UnixNano()}
		t.conns[key] = newClient(c)
		listed[key] = true
	}
	if !changes.Complete && len(listed) == 0 {
		return false
	}
	var closed []connKey
	t.producers = 0
	for key, c := range t.conns {
		if changes.Complete && c.isOpen() && !listed[key] {
			c.Closed = t.until
		}
		if !c.isOpen() {
			closed = append(closed, key)
		} else if len(c.Activity.SendsTo) > 0 {
			t.producers++
		}
	}
	t.pruneClosed(closed)
	return true
}

// pruneClosed deletes closed connections, except the recentClosedMax that closed last. A new term also
// keeps the earliestClosedMax that opened first. It prunes in batches, to sort rarely.
func (t *term) pruneClosed(closed []connKey) {
	keepEarliest := 0
	isNewTerm := t.until.Sub(t.began) < 2*ReturnWindow // its clients may have returned from the previous failover
	if isNewTerm {
		keepEarliest = earliestClosedMax
	}
	pruneThreshold := keepEarliest + 2*recentClosedMax
	if len(closed) <= pruneThreshold {
		return
	}
	earliestOpenedFirst := func(a, b connKey) int { return cmp.Compare(a.since, b.since) }
	latestClosedFirst := func(a, b connKey) int { return t.conns[b].Closed.Compare(t.conns[a].Closed) }
	slices.SortFunc(closed, earliestOpenedFirst)
	candidates := closed[keepEarliest:]
	slices.SortFunc(candidates, latestClosedFirst)
	for _, key := range candidates[recentClosedMax:] {
		delete(t.conns, key)
	}
}

// ClientHistory collects the client lists of successive leaders and computes the [Impact] of each
// failover from them. Its memory is bounded. The zero value is ready to use. It is not safe for
// concurrent use.
type ClientHistory struct {
	// LoadPrefix starts the names of the demo's load clients. It may be empty.
	LoadPrefix string

	terms      []*term            // in ascending order of epoch
	changed    bool               // a term has changed since the impacts were computed
	computedAt time.Time          // time of the last computation
	impacts    map[uint64]*Impact // by the epoch that the failover ended
	tracked    []trackedRun       // input of the last computation
}

// A trackedRun is a failover whose impact can still change.
type trackedRun struct {
	Run
	began time.Time // the fault, or the start of the outage if that is earlier
}

func trackRun(r Run, outages []Outage) trackedRun {
	e := r.FindElection(outages)
	if e != nil && e.Start().Before(r.Fault) {
		return trackedRun{r, e.Start()}
	}
	return trackedRun{r, r.Fault}
}

func (r trackedRun) hasSameTimes(other trackedRun) bool {
	return r.Fault.Equal(other.Fault) && r.began.Equal(other.began)
}

// Observe records the changes to a leader's connections. All times are on the clock of the runs. Empty
// changes confirm that the list is still current. The history retains the connections.
func (h *ClientHistory) Observe(at time.Time, changes adminapi.ConnectionChanges) {
	i, found := h.findTerm(changes.Epoch)
	if !found {
		h.terms = slices.Insert(h.terms, i, &term{epoch: changes.Epoch, began: at, conns: map[connKey]*client{}})
	}
	t := h.terms[i]
	t.until = at
	termChanged := t.applyChanges(changes)
	h.changed = h.changed || termChanged
	excessTerms := max(0, len(h.terms)-termsMax)
	h.terms = slices.Delete(h.terms, 0, excessTerms)
}

// Producers returns the number of open connections to the leader of an epoch that have sent a
// message. It returns 0 for an epoch that was not observed.
func (h *ClientHistory) Producers(epoch uint64) int {
	if i, found := h.findTerm(epoch); found {
		return h.terms[i].producers
	}
	return 0
}

// findTerm returns the index at which the epoch's term is or belongs in h.terms, and whether it exists.
func (h *ClientHistory) findTerm(epoch uint64) (int, bool) {
	return slices.BinarySearchFunc(h.terms, epoch, func(t *term, epoch uint64) int {
		return cmp.Compare(t.epoch, epoch)
	})
}

// Annotate returns a copy of runs with Run.Clients set wherever the client lists of the old leader
// and of a later leader are known. It lists the clients that were connected at the start of the outage.
// The impacts are shared and must not be modified.
func (h *ClientHistory) Annotate(runs []Run, outages []Outage) []Run {
	if len(h.terms) == 0 {
		return runs
	}
	h.updateImpacts(runs, outages)
	runs = slices.Clone(runs)
	retained := map[uint64]*Impact{} // replaces h.impacts, which drops the impacts of older failovers
	listed := 0
	for i, r := range slices.Backward(runs) {
		impact := h.impacts[r.EpochBefore]
		if impact == nil || !r.Served() {
			continue
		}
		listed += len(impact.Clients)
		if listed > listedMax && len(impact.Clients) > 0 { // older failovers keep only their totals
			totals := *impact
			totals.Clients = []ClientImpact{}
			impact = &totals
		}
		runs[i].Clients = impact
		retained[r.EpochBefore] = impact
	}
	h.impacts = retained
	return runs
}

// matchedPerSecond limits the work of matching. With more connections, the impacts are recomputed
// less often.
const matchedPerSecond = 2000

// updateImpacts recomputes the impacts that are not final, if their inputs have changed. It makes an
// impact final when its ReturnWindow has passed, or when the term of the old leader has been dropped.
func (h *ClientHistory) updateImpacts(runs []Run, outages []Outage) {
	newest := h.terms[len(h.terms)-1]
	tracked := h.finalizeImpacts(runs, outages)

	// With many connections, changes are applied less often, to limit the work of matching.
	minInterval := time.Duration(len(newest.conns)/matchedPerSecond) * time.Second
	outdated := h.changed && newest.until.Sub(h.computedAt).Abs() >= minInterval
	upToDate := !outdated && slices.EqualFunc(tracked, h.tracked, trackedRun.hasSameTimes)
	if len(tracked) == 0 || upToDate {
		return
	}

	h.changed = false
	h.computedAt = newest.until
	h.tracked = tracked
	h.computeImpacts(tracked)
}

// finalizeImpacts makes an impact final if its ReturnWindow has passed or the term of the old leader has
// been dropped. It returns the runs whose impacts can still change.
func (h *ClientHistory) finalizeImpacts(runs []Run, outages []Outage) (tracked []trackedRun) {
	newest := h.terms[len(h.terms)-1]
	for _, r := range runs {
		impact := h.impacts[r.EpochBefore]
		_, hasOldTerm := h.findTerm(r.EpochBefore)
		isFinal := impact != nil && impact.Final
		hasLaterTerm := r.EpochBefore < newest.epoch
		if isFinal || !r.Served() || !hasLaterTerm {
			continue
		}
		canChange := hasOldTerm && !newest.until.After(r.returnDeadline())
		switch {
		case impact != nil && !canChange:
			final := *impact // callers of Annotate share the original
			final.Final = true
			h.impacts[r.EpochBefore] = &final
		case hasOldTerm:
			tracked = append(tracked, trackRun(r, outages))
		}
	}
	return tracked
}

// computeImpacts matches the clients before and after each run, and stores the resulting impacts.
func (h *ClientHistory) computeImpacts(tracked []trackedRun) {
	if h.impacts == nil {
		h.impacts = map[uint64]*Impact{}
	}
	for i, matches := range matchClients(tracked, h.terms) {
		r := tracked[i]
		oldTerm, _ := h.findTerm(r.EpochBefore) // a run is tracked only while this term exists
		impact := summarizeMatches(r.Run, matches, h.LoadPrefix)
		lastObserved := h.terms[oldTerm].until
		listAge := max(0, r.began.Sub(lastObserved))
		impact.ListAgeMS = textfmt.Millis(listAge)
		h.impacts[r.EpochBefore] = impact
	}
}
