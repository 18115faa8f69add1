package fanout

import (
	"bytes"
	"slices"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/failure"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/capacity"
	"baton/node/broker/internal/dispatch"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/topicindex"
	"baton/node/broker/limit"
	"baton/node/broker/policy"
	"baton/node/broker/route"
	"baton/store/record"
)

// A target is a persistent queue that receives a copy of a message.
type target struct {
	queue string
	// These fields become headers of the copy. For a durable subscription, topic is the source
	// topic. original is the source of the route that made the copy, or the composite destination
	// that the producer sent to.
	topic, original string
	deadline        int64 // expiry of the copy in Unix milliseconds
	unfiltered      bool  // the selector of the durable subscription must decide before the delivery
	// groupMark is the first header of an unfiltered copy for a consumer group. It is nil for other copies.
	groupMark *record.HeaderField
}

// A Router resolves the recipients of one message at a time and adds the message to a proposal. It
// is not safe for concurrent use.
type Router struct {
	gate *Gate
	hub  *dispatch.Hub
	from *dispatch.Peer // the sending session; nil if the broker itself sends

	inMemoryOnly bool // see InMemoryOnly
	skipsRoutes  bool // see SkipRoutes

	resolver  route.Resolver
	env       routeEnvironment
	selection topicindex.Selection // used by routeToTopic; a field avoids an allocation
	topic     topicSettings        // see settingsOf

	// The following fields describe the message that is being routed.
	targets      []target
	copyBytes    int                // approximate size of the targets' references, if they share no header
	markBytes    int                // total size of the values from queue.GroupMark
	counted      int                // number of targets that copyBytes includes
	now          time.Time          // time of the send; zero until an expiry policy needs it
	staged       *Batch             // owns the publications and reservations until addTo or Reset
	needs        []capacity.Target  // buffer of demand
	scheduleWait dispatch.StoreWait // that of the destinations, if the message goes to the schedule
	fields       []record.HeaderField
	message      record.Enqueue
	encode       func([]byte) []byte // encodes r.message; allocated once per router
}

// NewRouter returns a router for the messages of a peer. from is nil if the broker itself sends.
func NewRouter(g *Gate, from *dispatch.Peer) *Router {
	r := &Router{gate: g, hub: g.hub, from: from, staged: NewBatch()}
	r.env.hub = g.hub
	r.encode = func(dst []byte) []byte { return r.message.AppendTo(dst) }
	return r
}

// isMigrating reports whether the sender bypasses routes and expiry policies.
func (r *Router) isMigrating() bool { return r.from != nil && r.from.Migrating }

// SkipRoutes sets whether the router treats every queue as one without a route. Expiry policies still apply.
func (r *Router) SkipRoutes(skip bool) { r.skipsRoutes = skip }

// Reset prepares the router for the next message. It releases the reservations of the current
// message, unless addTo has moved them to a proposal.
func (r *Router) Reset() {
	r.staged.Reset()
	r.fields = message.ReuseHeaders(r.fields)
	r.message = record.Enqueue{}
	r.targets = truncate(r.targets)
	r.needs = truncate(r.needs)
	r.scheduleWait = dispatch.StoreWait{}
	r.copyBytes = 0
	r.markBytes = 0
	r.counted = 0
	r.now = time.Time{}
}

// truncate empties a slice for reuse. It frees a large slice, because every connection has a router.
func truncate[T any](list []T) []T {
	const reusedMax = 256
	if cap(list) > reusedMax {
		return nil
	}
	clear(list)
	return list[:0]
}

// CopyBytesMax limits the total size of the queue names and origin headers of the copies of one message.
const CopyBytesMax = 64 << 20

// checkCopies returns ErrMessageSize if the targets so far exceed CopiesMax or CopyBytesMax. It adds the
// new targets to r.copyBytes.
func (r *Router) checkCopies() error {
	for ; r.counted < len(r.targets); r.counted++ {
		t := &r.targets[r.counted]
		r.copyBytes += message.ReferenceBytes + len(t.queue) + len(t.topic) + len(t.original)
	}
	switch {
	case len(r.targets) > message.CopiesMax:
		return limit.Errorf(limit.Fixed,
			"%w (it would be stored as more than %d copies, which is the limit for one send; send it to fewer destinations)",
			brokererr.ErrMessageSize, message.CopiesMax)
	case r.copyBytes > CopyBytesMax:
		return limit.Errorf(limit.Fixed,
			"%w (the destination names of its copies exceed %d bytes, which is the limit for one send; send it to fewer destinations)",
			brokererr.ErrMessageSize, CopyBytesMax)
	}
	return nil
}

// ResolveTargets finds the queues and subscribers for a message that already has its ID, and stores them in r.
// It follows routes, except in a migration. It also reserves a place within Config.Queues for each queue that
// the message would create. The caller must call Reset afterwards, also on failure. Errors: ErrDestination,
// ErrMessageSize, and ErrFull for too many queues.
func (r *Router) ResolveTargets(to []destination.Destination, m *record.Message) (err error) {
	original := "" // the original destination header, which names a composite destination
	if len(to) > 1 {
		original = destination.Join(to)
	}
	routed := false
	for _, d := range to {
		if err := r.checkWildcardSend(d); err != nil {
			return err
		}
		routed = routed || r.hasRoute(d)
	}

	if routed && !r.isMigrating() {
		err = r.followRoutes(to, m, original)
	} else {
		err = r.addDestinations(to, m, original)
	}
	if err != nil {
		return err
	}

	if r.inMemoryOnly {
		r.targets = truncate(r.targets)
	}
	return r.reserveTargets(m.Priority)
}

// reserveTargets reserves the queues and priorities that the message would create. On failure it reserves nothing.
// Error: ErrFull.
func (r *Router) reserveTargets(priority uint8) (err error) {
	var claim *dispatch.QueueClaim
	for i := range r.targets {
		claim, err = r.hub.ReserveTarget(claim, r.targets[i].queue, priority)
		if err != nil {
			claim.Release()
			return err
		}
	}
	if claim != nil {
		r.staged.Attach(claim)
	}
	return nil
}

// addDestinations adds each destination without following routes. It stops at the first error.
func (r *Router) addDestinations(to []destination.Destination, m *record.Message, original string) error {
	for _, d := range to {
		if err := r.addDestination(d, m, original); err != nil {
			return err
		}
	}
	return nil
}

// addDestination adds the queue or the subscribers of one destination, without following routes. original is
// the value of the original destination header, or "". Errors: ErrMessageSize, and those of routeToTemporary.
func (r *Router) addDestination(d destination.Destination, m *record.Message, original string) error {
	destPolicy := r.policyOf(d)
	if err := checkBodyLimit(d, destPolicy, m); err != nil {
		return err
	}
	switch d.Kind {
	case destination.Queue:
		t := target{queue: d.Name, original: original, deadline: m.Deadline}
		if !r.isMigrating() { // the source broker of a migration has applied its expiry policy
			t.deadline = r.expiryFor(destPolicy, m)
		}
		r.targets = append(r.targets, t)
	case destination.Topic:
		r.routeToTopic(d, m, original)
	default:
		if r.view() != nil { // Commit.Resolve adds this copy
			return nil
		}
		return r.routeToTemporary(d, m)
	}
	return r.checkCopies()
}

// checkBodyLimit returns ErrMessageSize if the body of m exceeds the limit in the destination's policy. A
// limit of 0 allows any size.
func checkBodyLimit(d destination.Destination, p *policy.Policy, m *record.Message) error {
	maxSize := p.Limits.MessageSize
	if maxSize > 0 && int64(len(m.Body)) > maxSize {
		return limit.Errorf("limits.message-size", "%w (the body has %d bytes; the limit for %s is %d)",
			brokererr.ErrMessageSize, len(m.Body), d, maxSize)
	}
	return nil
}

// expiryFor returns the deadline of a copy. All copies with the same policy get the same deadline, so
// that they expire together and their dead letters share a body.
func (r *Router) expiryFor(p *policy.Policy, m *record.Message) int64 {
	if p.Expiry == (policy.Expiry{}) {
		return m.Deadline
	}
	if r.now.IsZero() {
		r.now = r.hub.Config.Now()
	}
	return p.Expiry.Deadline(r.now.UnixMilli(), m.Deadline)
}

// expiryFor returns the deadline of m under the expiry policy in p, in Unix milliseconds.
func (g *Gate) expiryFor(p *policy.Policy, m *record.Message) int64 {
	if p.Expiry == (policy.Expiry{}) {
		return m.Deadline
	}
	return p.Expiry.Deadline(g.hub.Config.Now().UnixMilli(), m.Deadline)
}

// addTo adds the routed message and its reservations to the proposal. The hint is the expected
// batch size in bytes. If the log would reject the message, addTo leaves the proposal unchanged and
// returns ErrMessageSize.
func (r *Router) addTo(p *Batch, m record.Message, hint int) error {
	before := p.Savepoint()
	if len(r.targets) > 1 {
		r.addCopies(&p.Proposal, &m, hint)
	} else if len(r.targets) == 1 {
		r.addOnlyCopy(&p.Proposal, &m, hint)
	}
	if err := p.Check(before); err != nil {
		return err
	}
	p.takeResources(r.staged)
	return nil
}

// addOnlyCopy adds m as a plain enqueue record for the only target. The hint is the expected batch size in
// bytes.
func (r *Router) addOnlyCopy(p *proposal.Proposal, m *record.Message, hint int) {
	t := &r.targets[0]
	headers := m.Headers
	needsOriginHeaders := t.topic != "" || t.original != ""
	if needsOriginHeaders { // build them in r.fields, which is reused for each message
		r.fields = message.AppendWithOrigin(r.fields[:0], t.topic, t.original, m.Headers)
		if t.unfiltered { // the selector of the durable subscription runs before the delivery
			r.fields = queue.MarkUnfiltered(r.fields)
		}
		headers = r.fields
	}

	// fillCopy sets r.message, and r.encode encodes it. This avoids allocating a closure for each message.
	r.fillCopy(t, m, headers)
	const overheadBytes = 1024 // estimate for the headers and the record
	batch := p.EnsureBatch(max(hint, len(m.Body)+overheadBytes))
	batch.Add(record.TypeEnqueue, r.encode)
}

// addCopies adds m as a shared body with one reference per target. The cost per target does not depend
// on the number of the producer's headers.
func (r *Router) addCopies(p *proposal.Proposal, m *record.Message, hint int) {
	group := message.NewCopyGroup(len(r.targets))
	hasOriginal := message.HeaderIndex(m.Headers, failure.HeaderOrigin) >= 0
	var origin []record.HeaderField // shared by consecutive targets with the same origin
	var previous *target
	for i := range r.targets {
		t := &r.targets[i]
		if hasOriginal {
			t.original = "" // the message keeps its own header
		}
		sameOrigin := previous != nil && t.topic == previous.topic && t.original == previous.original
		if !sameOrigin {
			origin = message.AppendWithOrigin(nil, t.topic, t.original, nil)
		}
		previous = t

		headers := origin
		if t.unfiltered {
			headers = queue.MarkUnfiltered(slices.Clone(origin))
		}
		r.fillCopy(t, m, headers)
		group.Add(r.message.Queue, &r.message.Message)
	}
	group.AppendShared(m.Headers)
	group.Flush(p, hint)
}

// fillCopy sets r.message to a target's copy of m, with the given headers.
func (r *Router) fillCopy(t *target, m *record.Message, headers []record.HeaderField) {
	e := &r.message
	e.Queue = t.queue
	e.Message = *m
	e.Message.Headers = headers
	if t.groupMark != nil {
		e.Message.Headers = slices.Concat([]record.HeaderField{*t.groupMark}, headers)
	}
	e.Message.Deadline = t.deadline
	if t.queue != destination.Schedule { // the schedule has no priority levels
		e.Queue = r.hub.LevelFor(t.queue, m.Priority)
	}
}

// addPublication stages a copy of the message for in-memory queues. All copies share the body. original is the
// value of the original destination header, or "".
func (r *Router) addPublication(p dispatch.Publication, m *record.Message, original string) {
	p.From = r.from
	content := r.copyMessage(m, p.To, original)
	if len(r.staged.Published) > 0 {
		content.Body = r.staged.Published[0].Content.Body // reuse the copy made for an earlier destination
	} else {
		content.Body = bytes.Clone(m.Body)
	}
	p.Payload = &queue.Payload{Content: content, Size: message.MemorySize(content)}
	r.staged.Published = append(r.staged.Published, p)
}

// copyMessage returns a copy of m with the destination's headers and expiry. It does not copy the
// body.
func (r *Router) copyMessage(m *record.Message, to destination.Destination, original string) *record.Message {
	copied := *m
	copied.Deadline = r.expiryFor(r.policyOf(to), m)
	topic := ""
	if to.Kind == destination.Topic {
		topic = r.settingsOf(to).text
	}
	const originHeaders = 2 // the topic and the original destination
	headers := make([]record.HeaderField, 0, len(m.Headers)+originHeaders)
	copied.Headers = message.AppendWithOrigin(headers, topic, original, m.Headers)
	return &copied
}

// HasReceiver reports whether a queue or a subscriber would receive the routed message.
func (r *Router) HasReceiver() bool {
	if len(r.targets) > 0 {
		return true
	}
	for i := range r.staged.Published {
		if r.hub.HasReceiver(&r.staged.Published[i]) {
			return true
		}
	}
	return false
}

// OutwaitsStore reports whether a send of the routed message without an answer waits for the store without a time limit.
func (r *Router) OutwaitsStore() bool {
	isUnlimited := func(t target) bool { return r.waitsWithoutLimit(t.queue) }
	return r.scheduleWait.Unanswered == policy.Unlimited || slices.ContainsFunc(r.targets, isUnlimited)
}

func (r *Router) waitsWithoutLimit(queue string) bool {
	return r.hub.WaitForQueue(queue).Unanswered == policy.Unlimited
}

// Copies returns the number of persistent queues that receive the routed message.
func (r *Router) Copies() int { return len(r.targets) }

// CopyBytes returns the approximate size in bytes of the references that store the copies of the routed message.
func (r *Router) CopyBytes() int { return r.copyBytes }

// Resources returns the number of resources that the routed message adds to its batch.
func (r *Router) Resources() int { return r.staged.Resources() }

// MarkLocal sets Publication.Local for the publications of the routed message.
func (r *Router) MarkLocal(local bool) {
	for i := range r.staged.Published {
		r.staged.Published[i].Local = local
	}
}
