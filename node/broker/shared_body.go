package broker

import (
	"bytes"

	"baton/store/record"
)

// sharedMin is the smallest recordSize of a message that is stored as a shared body. A reference to
// a smaller message would save little space, and costs a second read.
const sharedMin = 256

// sharesBody reports whether copies of m are stored as one shared body with references.
func sharesBody(m *record.Message) bool { return recordSize(m) >= sharedMin }

// A copyGroup collects consecutive copies of one message that were read from the log, so that they
// can share a body in their new queues. The zero value is empty.
type copyGroup struct {
	copies      []record.Enqueue
	headerBytes int
}

// groupHeadersMax bounds the total size of a copyGroup's headers. In the worst case they all
// differ, and are stored in the references.
const groupHeadersMax = 8 << 20

// accepts reports whether m may join the group. The copies in a group may differ only in their queue,
// deadline, redelivery count and headers.
func (g *copyGroup) accepts(m *record.Message) bool {
	if len(g.copies) == 0 {
		return true
	}
	x := &g.copies[0].Message
	return x.ID == m.ID && x.Timestamp == m.Timestamp && x.Priority == m.Priority && x.Transient == m.Transient && x.DedupID == m.DedupID &&
		g.headerBytes+recordSize(m)-len(m.Body) <= groupHeadersMax && sharesBody(m) && bytes.Equal(x.Body, m.Body)
}

// add adds a copy that the group accepts. The group keeps only one body in memory.
func (g *copyGroup) add(e record.Enqueue) {
	if len(g.copies) > 0 {
		e.Message.Body = g.copies[0].Message.Body
	}
	g.copies, g.headerBytes = append(g.copies, e), g.headerBytes+recordSize(&e.Message)-len(e.Message.Body)
}

// take empties the group and returns its copies.
func (g *copyGroup) take() []record.Enqueue {
	copies := g.copies
	*g = copyGroup{}
	return copies
}

// addCopies adds copies of one message. They may differ only in the fields of a [record.Reference].
// Two or more copies become one shared body and one reference per copy. The shared body holds the
// trailing headers that all copies have in common. The hint is the expected batch size in bytes.
func (p *proposal) addCopies(copies []record.Enqueue, hint int) {
	body := copies[0].Message
	batch := p.ensureBatch(max(hint, len(body.Body)+1024+64*len(copies)))
	if len(copies) == 1 {
		batch.Add(record.TypeEnqueue, copies[0].AppendTo)
		return
	}
	for i := range copies {
		body.Headers = commonSuffix(body.Headers, copies[i].Message.Headers)
	}
	batch.AddSharedBody(body)
	for i := range copies {
		m := &copies[i].Message
		r := record.Reference{Queue: copies[i].Queue, Deadline: m.Deadline, Redeliveries: m.Redeliveries, Headers: m.Headers[:len(m.Headers)-len(body.Headers)]}
		if m.DedupID != body.DedupID {
			r.DedupID = m.DedupID
		}
		batch.AddReference(r)
	}
}

func commonSuffix(x, y []record.HeaderField) []record.HeaderField {
	n := 0
	for n < min(len(x), len(y)) && x[len(x)-1-n] == y[len(y)-1-n] {
		n++
	}
	return x[len(x)-n:]
}

func resolveReference(body *record.SharedBody, r record.Record) (record.Enqueue, error) {
	m, err := body.DecodeReference(r)
	return m.Reference.Resolve(&body.Message), err
}

// copyRecord adds a record of another batch. References stay valid if all records are copied in
// order.
func copyRecord(to *record.Batch, r record.Record) {
	to.Add(r.Type, func(b []byte) []byte { return append(b, r.Body...) })
}

// A bodyCloner copies bodies for the queues' caches. Consecutive equal bodies get the same copy, so
// the references to a shared body also share it in memory. Only the applier uses it.
type bodyCloner struct{ last []byte }

func (c *bodyCloner) cloneBody(body []byte) []byte {
	if len(body) == 0 || !bytes.Equal(c.last, body) {
		c.last = bytes.Clone(body)
	}
	return c.last
}
