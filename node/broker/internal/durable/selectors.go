package durable

import (
	"slices"
	"sync"
	"time"

	"baton/node/broker/budget"
	"baton/node/broker/destination"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/selectormemory"
	"baton/node/broker/internal/term"
	"baton/node/broker/internal/topicindex"
	"baton/node/broker/internal/worklist"
	"baton/node/broker/route"
	"baton/node/broker/selector"
	"baton/node/pkg/sleep"
	"baton/store/index"
	"baton/store/record"
)

// selectorGrace is how long a new leader applies the selectors of consumers that were connected to
// an earlier leader. It is ten times the longest default reconnect delay of ActiveMQ's clients.
const selectorGrace = 5 * time.Minute

// selectorBatchMax is the maximum number of selector records in one batch.
const selectorBatchMax = 256

// A selectorTable holds the selectors of the consumers of selector-aware groups. Such a group gets a
// message only if one of these selectors matches.
//
// Each consumer has a record in the log, so that a new leader keeps the messages for consumers that
// have not reconnected yet. A consumer that reconnects takes over a record with the same queue and
// selector. A selector applies before its record is committed, and until its removal is committed. A
// deposed leader cannot commit the removal. It therefore never confirms a message without storing it
// for a consumer that has moved to the new leader.
type selectorTable struct {
	term   *term.Term
	memory *budget.Budget
	writes *worklist.List[*consumerSelector] // selectors whose records are out of date

	changing sync.RWMutex // locked before mu to change byQueue; a View locks it for reading

	mu        sync.RWMutex
	byQueue   topicindex.Table[*consumerSelector]
	inherited map[selectorKey][]*consumerSelector // selectors whose consumers have not reconnected
}

type selectorKey struct {
	queue string // name or pattern that the consumer has subscribed to
	text  string // "" if the consumer has no selector
}

// A consumerSelector is the selector of one consumer for one queue name or pattern.
type consumerSelector struct {
	selectorKey
	id               string // unique; "" if the selector has no record
	compiledSelector        // empty if there is no selector, or if it did not fit into the budget

	// selectorTable.mu guards these fields.
	released bool                  // the record is to be removed
	removed  bool                  // the removal is committed
	written  chan proposal.Outcome // receives the outcome of the next write; may be nil
}

// loadSelectors builds the table from the stored selectors and subscriptions. All selectors start as
// inherited: they apply until their consumers reconnect or selectorGrace ends.
func loadSelectors(tm *term.Term, routes *route.Table, stored []index.Subscription, loader *selectorLoader) *selectorTable {
	t := &selectorTable{
		term:      tm,
		memory:    loader.budget,
		writes:    worklist.New[*consumerSelector](),
		inherited: map[selectorKey][]*consumerSelector{},
	}
	inherit := func(x *consumerSelector) {
		t.byQueue.Add(x.queue, x, x.selector)
		t.inherited[x.selectorKey] = append(t.inherited[x.selectorKey], x)
	}
	for _, s := range tm.Store().Index().GroupSelectors() {
		x := &consumerSelector{selectorKey: selectorKey{s.Queue, s.Selector}, id: s.ID}
		x.compiledSelector = loader.compile(x.text, 1) // for one destination
		inherit(x)
	}
	for _, sub := range stored {
		isUnawareGroup := isGroupRecord(&sub.Subscribe) && !sub.SelectorAware
		if isUnawareGroup && slices.ContainsFunc(routes.Groups(sub.Name), route.Group.SelectorAware) {
			// The route has just become selector-aware, so the group's selectors are unknown.
			inherit(&consumerSelector{selectorKey: selectorKey{queue: sub.Name}})
		}
	}
	return t
}

// selects reports whether a consumer of the queue may select the message. If no selector is known to match, it
// also returns the distinct undecided selectors. As in ActiveMQ, only the consumers that name a wildcard queue
// count for it.
func (t *selectorTable) selects(queue string, selection *topicindex.Selection) (maySelect bool, undecided []string) {
	candidates := make([]*consumerSelector, 0, 16)
	t.mu.RLock()
	if destination.IsPattern(queue) {
		candidates = t.byQueue.AppendExactCandidates(candidates, queue, selection)
	} else {
		candidates = t.byQueue.AppendCandidates(candidates, queue, selection)
	}
	t.mu.RUnlock()
	for _, x := range candidates {
		verdict := selector.Undecided
		isUncompiled := x.text != "" && x.selector == nil
		if !isUncompiled {
			verdict = selection.Evaluate(x.selector)
		}
		switch verdict {
		case selector.Match:
			return true, nil
		case selector.Undecided:
			undecided = append(undecided, x.text)
		}
	}
	slices.Sort(undecided)
	return len(undecided) > 0, slices.Compact(undecided)
}

// add takes over an inherited selector, or adds a new one. For a new selector it also returns the
// channel that receives the outcome of its write. The caller must then add it to t.writes. Error: ErrFull.
func (t *selectorTable) add(
	d destination.Destination, s *selector.Selector,
) (*consumerSelector, <-chan proposal.Outcome, error) {
	key := selectorKey{queue: d.Name}
	if s != nil {
		key.text = s.String()
	}
	t.changing.Lock()
	defer t.changing.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	entry, err := t.takeOrCreateLocked(key, s)
	if err != nil {
		return nil, nil, err
	}
	hasRecord := entry.id != ""
	if hasRecord {
		return entry, nil, nil
	}
	entry.id = t.term.NextID(nil)
	entry.written = make(chan proposal.Outcome, 1)
	return entry, entry.written, nil
}

// takeOrCreateLocked removes an entry with the key from t.inherited and returns it. If there is none, it adds
// a new entry for s to the table. The caller holds t.mu. Error: ErrFull.
func (t *selectorTable) takeOrCreateLocked(key selectorKey, s *selector.Selector) (*consumerSelector, error) {
	inherited := t.inherited[key]
	if len(inherited) > 0 {
		t.inherited[key] = inherited[1:]
		return inherited[0], nil
	}
	memory, err := selectormemory.ReserveToStore(t.memory, s, 1) // for one destination
	if err != nil {
		return nil, err
	}
	entry := &consumerSelector{selectorKey: key, compiledSelector: compiledSelector{selector: s, memory: memory}}
	t.byQueue.Add(entry.queue, entry, s)
	return entry, nil
}

// release starts the removal of selectors. It returns the channels that receive the outcomes of the
// first attempts.
func (t *selectorTable) release(list []*consumerSelector) (written []<-chan proposal.Outcome) {
	t.mu.Lock()
	for _, x := range list {
		x.released = true
		x.written = make(chan proposal.Outcome, 1)
		written = append(written, x.written)
	}
	t.mu.Unlock()
	t.writes.Add(list...)
	return written
}

// runWrites stores and removes selector records, one batch at a time. It retries failed writes.
func (t *selectorTable) runWrites() {
	t.writes.Run(t.term.Context(), selectorBatchMax, func(list []*consumerSelector) bool {
		p, waiting, removed := t.prepareWrites(list)
		o := t.term.Commit(t.term.Context(), p)
		if o.End == proposal.Committed {
			t.forgetRemoved(removed)
		}
		for _, written := range waiting {
			written <- o
		}
		if o.End == proposal.Committed || o.Permanent {
			return true
		}
		t.writes.Add(list...)
		if o.End == proposal.Deposed {
			return false
		}
		return sleep.For(t.term.Context(), term.RetryInterval)
	})
}

// forgetRemoved deletes the selectors whose removal is committed from the table, and releases their memory.
func (t *selectorTable) forgetRemoved(removed []*consumerSelector) {
	t.changing.Lock()
	defer t.changing.Unlock()
	t.mu.Lock()
	for _, x := range removed {
		if !x.removed { // a selector can be in the list twice
			x.removed = true
			t.byQueue.Remove(x.queue, x, x.selector)
			x.memory.Release()
		}
	}
	t.mu.Unlock()
}

// prepareWrites returns the proposal for the current state of the selectors, the channels that wait
// for its outcome, and the selectors that it removes.
func (t *selectorTable) prepareWrites(
	list []*consumerSelector,
) (p *proposal.Proposal, waiting []chan proposal.Outcome, removed []*consumerSelector) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p = &proposal.Proposal{}
	for _, x := range list {
		if x.written != nil {
			waiting = append(waiting, x.written)
			x.written = nil
		}
		if x.released {
			removed = append(removed, x)
		}
		r := record.GroupSelector{ID: x.id, Queue: x.queue, Selector: x.text, Released: x.released}
		const sizeHint = 512
		p.Add(record.TypeGroupSelector, r.AppendTo, sizeHint)
	}
	return p, waiting, removed
}

// expireInherited removes the selectors whose consumers do not reconnect within selectorGrace.
func (t *selectorTable) expireInherited() {
	t.mu.RLock()
	none := len(t.inherited) == 0
	t.mu.RUnlock()
	if none {
		return
	}
	leading := sleep.For(t.term.Context(), selectorGrace)
	if !leading {
		return
	}
	t.mu.Lock()
	inherited := t.inherited
	t.inherited = nil
	t.mu.Unlock()
	for _, list := range inherited {
		t.release(list)
	}
}
