package message

import (
	"bytes"
	"slices"

	"baton/node/broker/internal/proposal"
	"baton/store/record"
)

// A CopyGroup collects copies of one message, and stores them as one shared body with one reference per
// copy. The shared body holds the trailing headers that all copies have in common. The zero value is
// empty.
type CopyGroup struct {
	body     record.Message
	refs     []record.Reference
	ownBytes int // total of headerBytes for the headers in refs
}

// GroupHeadersMax bounds the total size of the headers that the copies of a group do not share, unless
// the copies belong to one send.
const GroupHeadersMax = 32 << 20

// ReferenceBytes is the approximate size of the fixed part of a reference.
const ReferenceBytes = 32

// Accepts reports whether m may join the group. The copies in a group may differ only in their queue,
// deadline, redelivery count and headers.
func (g *CopyGroup) Accepts(m *record.Message) bool {
	if len(g.refs) == 0 {
		return true
	}
	return isSameMessage(&g.body, m) && g.ownBytesWith(m.Headers) <= GroupHeadersMax
}

// isSameMessage reports whether a and b agree in all fields that a shared body stores for its copies.
func isSameMessage(a, b *record.Message) bool {
	return a.ID == b.ID &&
		a.Timestamp == b.Timestamp &&
		a.Priority == b.Priority &&
		a.NonPersistent == b.NonPersistent &&
		a.DedupID == b.DedupID &&
		bytes.Equal(a.Body, b.Body)
}

// ownBytesWith returns the value of g.ownBytes after a copy with the given headers is added.
func (g *CopyGroup) ownBytesWith(headers []record.HeaderField) int {
	if len(g.refs) == 0 {
		return 0
	}
	own, unshared := splitShared(headers, g.body.Headers)
	movedBytes := len(g.refs) * headerBytes(unshared) // each earlier copy gets the headers that are no longer shared
	return g.ownBytes + headerBytes(own) + movedBytes
}

// Add adds a copy that the group accepts. The group retains only the first copy's message.
func (g *CopyGroup) Add(queue string, m *record.Message) {
	g.ownBytes = g.ownBytesWith(m.Headers)
	if len(g.refs) == 0 {
		g.body = *m
	}
	// The shared headers that m lacks move from the body to the earlier copies.
	own, unshared := splitShared(m.Headers, g.body.Headers)
	if len(unshared) > 0 {
		for i := range g.refs {
			g.refs[i].Headers = append(g.refs[i].Headers, unshared...)
		}
	}
	g.body.Headers = g.body.Headers[len(unshared):]
	g.refs = append(g.refs, record.Reference{
		Queue:        queue,
		Deadline:     m.Deadline,
		Redeliveries: m.Redeliveries,
		Headers:      append([]record.HeaderField(nil), own...),
	})
}

// splitShared returns x and y without the trailing headers that they have in common.
func splitShared(x, y []record.HeaderField) (_, _ []record.HeaderField) {
	for len(x) > 0 && len(y) > 0 {
		lastX := len(x) - 1
		lastY := len(y) - 1
		if x[lastX] != y[lastY] {
			break
		}
		x = x[:lastX]
		y = y[:lastY]
	}
	return x, y
}

// Flush adds the copies to a proposal and empties the group. A single copy becomes a plain enqueue
// record. The hint is the expected batch size in bytes.
func (g *CopyGroup) Flush(p *proposal.Proposal, hint int) {
	body := g.body
	refs := g.refs
	const overheadBytes = 1024 // estimate for the shared headers and the record
	size := len(body.Body) + overheadBytes + g.ownBytes
	*g = CopyGroup{}
	if len(refs) == 0 {
		return
	}
	for i := range refs {
		size += ReferenceBytes + len(refs[i].Queue)
	}
	batch := p.EnsureBatch(max(hint, size))
	if len(refs) == 1 {
		batch.Add(record.TypeEnqueue, refs[0].Resolve(&body).AppendTo)
		return
	}
	batch.AddSharedBody(body)
	for i := range refs {
		batch.AddReference(refs[i])
	}
}

// A BodyCloner copies bodies for the queues' caches. Consecutive equal bodies get the same copy, so
// the references to a shared body also share it in memory. Only the applier uses it.
type BodyCloner struct{ last []byte }

// Clone returns a copy of body. It returns the previous copy again if that is equal, so the caller must not
// modify the result.
func (c *BodyCloner) Clone(body []byte) []byte {
	if len(body) == 0 || !bytes.Equal(c.last, body) { // bytes.Equal does not distinguish nil from empty
		c.last = bytes.Clone(body)
	}
	return c.last
}

// NewCopyGroup returns an empty group with capacity for n copies.
func NewCopyGroup(n int) CopyGroup { return CopyGroup{refs: make([]record.Reference, 0, n)} }

// Body returns the part of the message that the copies share.
func (g *CopyGroup) Body() record.Message { return g.body }

// Queues is an iterator over the queues of the copies.
func (g *CopyGroup) Queues(yield func(string) bool) {
	for i := range g.refs {
		if !yield(g.refs[i].Queue) {
			return
		}
	}
}

// AppendShared adds trailing headers to all copies. No copy may be added afterwards.
func (g *CopyGroup) AppendShared(headers []record.HeaderField) {
	g.body.Headers = slices.Concat(g.body.Headers, headers)
}
