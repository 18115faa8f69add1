package broker

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/limit"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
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
	deadline        int64  // expiry of the copy in Unix milliseconds
	dedupID         string // replaces the message's deduplication ID, unless it is ""
}

// A publication is a message for in-memory queues. It is delivered when its proposal commits. A
// session's publications are delivered in send order.
type publication struct {
	from *Session
	temp *temporary // the temporary destination; nil for a regular topic
	to   destination.Destination
	slow policy.SlowSubscriber // the topic's slow-subscriber policy
	// reserved lists the in-memory queues that have reserved capacity for the message. The
	// reservations are released when the message is published or its proposal fails.
	reserved []*dispatcher
	// local is true if the send stores nothing in the log. It succeeds even if the
	// other operations of its batch fail; see Op.Local.
	local bool
	*queue.Payload
}

// A router resolves the recipients of one message at a time and adds the message to a proposal. It
// is not safe for concurrent use.
type router struct {
	b    *Broker
	from *Session // the sending session; nil if the broker itself sends

	migrating bool // see Session.EnableMigration
	resolver  route.Resolver
	env       routeEnvironment

	// The following fields describe the message that is being routed.
	targets []target
	staged  proposal      // owns the publications and reservations until addTo or reset
	rooms   []reservation // capacity needed in bounded queues
	wait    time.Duration // how long flow control may block the send
	fields  []record.HeaderField
	message record.Enqueue
	encode  func([]byte) []byte // encodes r.message; allocated once per router
}

func newRouter(b *Broker, from *Session) *router {
	r := &router{b: b, from: from}
	r.encode = func(dst []byte) []byte { return r.message.AppendTo(dst) }
	return r
}

// reset prepares the router for the next message. It releases the reservations of the current
// message, unless addTo has moved them to a proposal.
func (r *router) reset() {
	r.staged.end(canceled)
	clear(r.staged.resources)
	r.staged = proposal{resources: r.staged.resources[:0], published: r.staged.published}
	r.targets, r.rooms, r.wait = r.targets[:0], r.rooms[:0], 0
}

// resolveTargets finds the queues and subscribers for a message that already has its ID. The caller
// must call reset afterwards, also on failure. Errors: ErrDestination, ErrMessageSize.
func (r *router) resolveTargets(to []destination.Destination, m *record.Message) (err error) {
	original := ""
	if len(to) > 1 {
		original = compositeText(to)
	}
	routed := false
	for _, d := range to {
		if d.Pattern {
			return fmt.Errorf("%w: wildcards are not allowed when sending", ErrDestination)
		}
		routed = routed || r.b.cfg.Routes.Matches(d)
	}
	if routed && !r.migrating {
		err = r.followRoutes(to, m, original)
	} else {
		for i := 0; i < len(to) && err == nil; i++ {
			err = r.addDestination(to[i], m, original)
		}
	}
	if err != nil {
		return err
	}
	r.applyQueuePolicies(m)
	return nil
}

// addDestination adds the queue or the subscribers of one destination, without following routes.
func (r *router) addDestination(d destination.Destination, m *record.Message, original string) error {
	p := r.b.policyFor(d)
	if err := checkBodyLimit(d, p, m); err != nil {
		return err
	}
	switch d.Kind {
	case destination.Queue:
		r.addQueue(d.Name, p, m, original)
	case destination.Topic:
		r.routeToTopic(d, m, original)
	default:
		return r.routeToTemporary(d, m)
	}
	return nil
}

func (r *router) addQueue(name string, p *policy.Policy, m *record.Message, original string) {
	t := target{queue: name, original: original, deadline: m.Deadline}
	if !r.migrating {
		t.deadline = r.b.expiryFor(p, m)
	}
	r.targets = append(r.targets, t)
}

// applyQueuePolicies computes the capacity needed in bounded queues, and the flow control timeout.
func (r *router) applyQueuePolicies(m *record.Message) {
	wait := time.Duration(-1)
	for i := 0; i < len(r.targets) && r.b.cfg.Policies != nil; i++ {
		q := r.b.queues.findOrPlaceholder(r.targets[i].queue)
		if q.policy.Limits.Bounded() {
			r.rooms = append(r.rooms, reservationFor(q, m))
			wait = max(wait, q.policy.Limits.Wait)
		}
	}
	if r.wait = wait; wait < 0 { // no bounded queue; only the store limit applies
		r.wait = r.b.defaultPolicy.Limits.Wait
	}
}

func checkBodyLimit(d destination.Destination, p *policy.Policy, m *record.Message) error {
	if most := p.Limits.MessageSize; most > 0 && int64(len(m.Body)) > most {
		return limit.Errorf("limits.message-size", "%w (the body has %d bytes; the limit for %s is %d)", ErrMessageSize, len(m.Body), d, most)
	}
	return nil
}

func (b *Broker) expiryFor(p *policy.Policy, m *record.Message) int64 {
	if p.Expiry == (policy.Expiry{}) {
		return m.Deadline
	}
	return p.Expiry.Deadline(b.cfg.Now().UnixMilli(), m.Deadline)
}

// policyFor returns the policy of a queue or topic. The destination does not have to exist.
func (b *Broker) policyFor(d destination.Destination) *policy.Policy {
	if b.cfg.Policies == nil {
		return &b.defaultPolicy
	}
	if d.Kind == destination.Queue {
		if q := b.queues.find(d.Name); q != nil {
			return &q.policy
		}
	}
	p := b.cfg.Policies.Lookup(d.Kind, d.Name)
	return &p
}

// Prefetch returns the default prefetch for STOMP and for JMS consumers. Each is the value of the
// first destination whose policy sets one, or 0.
func (b *Broker) Prefetch(from []destination.Destination) (stomp, jms int) {
	for _, d := range from {
		p := b.policyFor(d)
		stomp, jms = cmp.Or(stomp, p.Prefetch), cmp.Or(jms, p.JMSPrefetch)
	}
	return stomp, jms
}

func compositeText(to []destination.Destination) string {
	var b strings.Builder
	for i, d := range to {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(d.String())
	}
	return b.String()
}

// recordSize returns an upper bound for the size of m's log record, excluding the queue name.
func recordSize(m *record.Message) int {
	size := record.RecordHeaderSize + 64 + len(m.ID) + len(m.DedupID) + len(m.Body)
	for i := range m.Headers {
		size += len(m.Headers[i].Name) + len(m.Headers[i].Value) + 6
	}
	return size
}

// levelFor returns the name under which the log stores a queue's messages of one priority. It
// returns the plain queue name if the queue's policy ignores priorities.
func (b *Broker) levelFor(name string, priority uint8) string {
	if b.cfg.Policies != nil && priority != destination.PriorityNormal {
		d := b.queues.find(name)
		if d != nil && d.policy.IgnorePriority || d == nil && b.policyOf(name).IgnorePriority {
			return name
		}
	}
	return destination.Level(name, priority)
}

// addTo adds the routed message and its reservations to the proposal. The hint is the expected
// batch size in bytes. If the log would reject the message, addTo leaves the proposal unchanged and
// returns ErrMessageSize.
func (r *router) addTo(p *proposal, m record.Message, hint int) error {
	before := p.savepoint()
	if len(r.targets) > 1 && sharesBody(&m) {
		p.addCopies(r.makeCopies(&m), hint)
	} else {
		for i := range r.targets {
			t, headers := &r.targets[i], m.Headers
			if t.topic != "" || t.original != "" {
				r.fields = appendWithOrigin(r.fields[:0], t.topic, t.original, m.Headers)
				headers = r.fields
			}
			r.fillCopy(&r.message, t, &m, headers)
			p.ensureBatch(max(hint, len(m.Body)+1024)).Add(record.TypeEnqueue, r.encode)
		}
	}
	if err := p.checkBatch(before); err != nil {
		return err
	}
	p.takeResources(&r.staged)
	r.message = record.Enqueue{}
	return nil
}

// makeCopies returns the copy of m for each target. Targets with the same origin share their headers.
func (r *router) makeCopies(m *record.Message) []record.Enqueue {
	copies, byOrigin := make([]record.Enqueue, len(r.targets)), map[[2]string][]record.HeaderField{}
	for i := range r.targets {
		t := &r.targets[i]
		origin := [2]string{t.topic, t.original}
		headers, ok := byOrigin[origin]
		if !ok {
			headers = appendWithOrigin(nil, t.topic, t.original, m.Headers)
			byOrigin[origin] = headers
		}
		r.fillCopy(&copies[i], t, m, headers)
	}
	return copies
}

// fillCopy sets e to a target's copy of m, with the given headers.
func (r *router) fillCopy(e *record.Enqueue, t *target, m *record.Message, headers []record.HeaderField) {
	e.Queue, e.Message = t.queue, *m
	e.Message.Headers, e.Message.Deadline, e.Message.DedupID = headers, t.deadline, cmp.Or(t.dedupID, m.DedupID)
	if t.queue != destination.Schedule {
		e.Queue = r.b.levelFor(t.queue, m.Priority)
	}
}

// headerDestination names the topic that a copy was published to. The broker puts it first, and
// producers cannot set it.
const headerDestination = "destination"

// appendWithOrigin appends the topic header, the original destination header and the message's own
// headers to dst. It omits the first two if their values are empty. It does not replace an existing
// original destination header.
func appendWithOrigin(dst []record.HeaderField, topic, original string, headers []record.HeaderField) []record.HeaderField {
	if topic != "" {
		dst = append(dst, record.HeaderField{Name: headerDestination, Value: topic})
	}
	if original != "" && headerIndex(headers, HeaderOriginalDestination) < 0 {
		dst = append(dst, record.HeaderField{Name: HeaderOriginalDestination, Value: original})
	}
	return append(dst, headers...)
}

// addPublication stages a copy of the message for in-memory queues. All copies share the body.
func (r *router) addPublication(p publication, m *record.Message, original string) {
	p.from = r.from
	c := r.b.copyMessage(m, p.to, original)
	if i := slices.IndexFunc(r.staged.published, func(p publication) bool { return len(p.Content.Body) > 0 }); i >= 0 {
		c.Body = r.staged.published[i].Content.Body // reuse the copy made for an earlier destination
	} else {
		c.Body = bytes.Clone(m.Body)
	}
	p.Payload = &queue.Payload{Content: c, Size: messageSize(c)}
	r.staged.published = append(r.staged.published, p)
}

// copyMessage returns a copy of m with the destination's headers and expiry. It does not copy the
// body.
func (b *Broker) copyMessage(m *record.Message, to destination.Destination, original string) *record.Message {
	c := *m
	c.Deadline = b.expiryFor(b.policyFor(to), m)
	topic := ""
	if to.Kind == destination.Topic {
		topic = to.String()
	}
	c.Headers = appendWithOrigin(make([]record.HeaderField, 0, len(m.Headers)+2), topic, original, m.Headers)
	return &c
}

// publishInMemory delivers publications to the current subscribers and temporary queues, and
// releases their reservations.
func (b *Broker) publishInMemory(published []publication) {
	for i := range published {
		p := &published[i]
		if p.temp != nil && !p.temp.topic {
			p.temp.d.putMessage(p.Payload, queue.Limit{Action: policy.Block})
		} else {
			b.eachSubscriber(p, func(sub *topicSubscriber) { sub.addToBacklog(p) })
		}
		p.releaseReservations()
	}
}

func (p *publication) releaseReservations() {
	for _, d := range p.reserved {
		d.updateQueue(func(q *queue.Queue) { q.Unreserve(1, p.Size) })
	}
	p.reserved = nil
}

func checkSize(m *record.Message) error {
	if len(m.Headers) > HeadersMax {
		return limit.Errorf(limit.Fixed, "%w (%d headers, limit %d)", ErrMessageSize, len(m.Headers), HeadersMax)
	}
	for i := range m.Headers {
		if n := max(len(m.Headers[i].Name), len(m.Headers[i].Value)); n > record.MaxStringSize {
			return limit.Errorf(limit.Fixed, "%w (a header has %d bytes, limit %d)", ErrMessageSize, n, record.MaxStringSize)
		}
	}
	if len(m.Body) > BodyMax {
		return limit.Errorf(limit.Fixed, "%w (the body has %d bytes, limit %d)", ErrMessageSize, len(m.Body), BodyMax)
	}
	return nil
}

// messageSize returns the number of bytes charged for a message in an in-memory queue.
func messageSize(m *record.Message) int {
	size := 256 + len(m.Body)
	for i := range m.Headers {
		size += len(m.Headers[i].Name) + len(m.Headers[i].Value) + 32
	}
	return size
}

// policyOf returns the policy of a persistent queue. The queue of a durable subscription uses its
// topic's policy.
func (b *Broker) policyOf(queue string) policy.Policy {
	if d, _ := b.durables.findByQueue(queue); d != nil {
		return b.cfg.Policies.Lookup(destination.Topic, d.Destination)
	}
	return b.cfg.Policies.Lookup(destination.Queue, queue)
}

// appendOrderKeys appends the destinations of the routed message. Blocked sends preserve their
// order per destination.
func (r *router) appendOrderKeys(list []string) []string {
	add := func(place string) {
		if n := len(list); n == 0 || list[n-1] != place {
			list = append(list, place)
		}
	}
	for i := range r.targets {
		add(r.targets[i].queue)
	}
	for i := range r.staged.published {
		if p := &r.staged.published[i]; p.temp != nil {
			add(p.temp.name)
		} else {
			add(p.to.String())
		}
	}
	return list
}
