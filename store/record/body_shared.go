package record

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

// Reference appends a message to a queue without repeating its content. The content is in the
// nearest preceding TypeSharedBody record of the same batch. A reference has the effect of the
// [Enqueue] that [Reference.Resolve] returns, except that the references to one body count as one
// send for deduplication.
type Reference struct {
	// Distance is the position of this record minus the position of the shared body. It stays valid
	// when a shared body and all of its references are copied to another batch in order.
	Distance uint32

	Queue        string
	Deadline     int64         // see Message.Deadline
	Redeliveries uint32        // see Message.Redeliveries
	Headers      []HeaderField // precede the shared body's headers; at most MaxHeaders together
}

// MoveReference is the [Move] of a reference. It follows a new copy of the shared body.
type MoveReference struct {
	Sequence  Sequence
	From      Position // position of the message's previous record
	Reference Reference
}

// AddSharedBody appends a TypeSharedBody record for the references that follow. It omits m's
// Deadline and Redeliveries, which belong to each reference.
func (b *Batch) AddSharedBody(m Message) {
	m.Deadline = 0
	m.Redeliveries = 0
	b.Add(TypeSharedBody, Enqueue{Message: m}.AppendTo)
}

// AddReference appends a reference to the batch's latest shared body. It ignores r.Distance.
func (b *Batch) AddReference(r Reference) {
	r.Distance = b.bodyDistance()
	b.Add(TypeReference, r.AppendTo)
}

// AddMoveReference is like [Batch.AddReference] for a moved reference.
func (b *Batch) AddMoveReference(m MoveReference) {
	m.Reference.Distance = b.bodyDistance()
	b.Add(TypeMoveReference, m.AppendTo)
}

func (b *Batch) bodyDistance() uint32 { return uint32(len(b.buf) - b.shared.offset) }

// latestBody describes the latest shared body of a batch under construction.
type latestBody struct {
	offset  int // offset in the batch; 0 if the batch has no shared body
	headers int // number of message headers
}

// checkShared validates a shared body or a reference at an offset in the batch. It records a shared
// body in b.shared for the references that follow.
func (b *Batch) checkShared(t Type, offset int, body []byte) (err error) {
	d := decoder{b: body, validateOnly: true}
	if t == TypeSharedBody {
		_, err = d.readSharedBody()
		b.shared = latestBody{offset, d.headers}
		return err
	}
	m, err := d.readReference(t)
	if err != nil {
		return err
	}
	totalHeaders := b.shared.headers + d.headers
	return checkReference(m.Reference.Distance, Position(offset), Position(b.shared.offset), totalHeaders)
}

// checkReference validates the reference at position `at` against the shared body at position
// `body`, which is 0 if there is none.
func checkReference(distance uint32, at, body Position, headers int) error {
	switch {
	case body == 0:
		return fmt.Errorf("%w: a reference has no preceding shared body in its batch", ErrCorrupt)
	case at-body != Position(distance):
		return fmt.Errorf("%w: a reference has distance %d, but its shared body is %d bytes before it", ErrCorrupt, distance, at-body)
	case headers > MaxHeaders:
		return fmt.Errorf("%w: a reference and its shared body have %d headers (limit: %d)", ErrTooLarge, headers, MaxHeaders)
	}
	return nil
}

// AppendTo appends the encoded body: the distance, and an enqueue body in which the fields that a
// reference lacks are zero.
func (r Reference) AppendTo(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(r.Distance))
	own := Message{Deadline: r.Deadline, Redeliveries: r.Redeliveries, Headers: r.Headers}
	return Enqueue{r.Queue, own}.AppendTo(b)
}

// AppendTo appends the encoded body: the sequence, the previous position, and a reference body.
func (m MoveReference) AppendTo(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(m.Sequence))
	b = binary.AppendUvarint(b, uint64(m.From))
	return m.Reference.AppendTo(b)
}

// ParseSharedBody decodes a body of TypeSharedBody. The message body aliases b.
func ParseSharedBody(b []byte) (Message, error) { return (&decoder{b: b}).readSharedBody() }

// ParseReference decodes a body of TypeReference.
func ParseReference(b []byte) (Reference, error) {
	m, err := (&decoder{b: b}).readReference(TypeReference)
	return m.Reference, err
}

// ParseMoveReference decodes a body of TypeMoveReference.
func ParseMoveReference(b []byte) (MoveReference, error) {
	return (&decoder{b: b}).readReference(TypeMoveReference)
}

func (d *decoder) readSharedBody() (Message, error) {
	e := d.readEnqueueFields()
	hasReferenceFields := e.Queue != "" || e.Message.Deadline != 0 || e.Message.Redeliveries != 0
	if d.err == nil && hasReferenceFields {
		d.fail(fmt.Errorf("%w: a shared body has a queue, a deadline or a redelivery count", ErrCorrupt))
	}
	return e.Message, d.finishRecord("shared-body")
}

// readReference decodes either type of reference. Sequence and From are 0 for TypeReference.
func (d *decoder) readReference(t Type) (m MoveReference, err error) {
	if t == TypeMoveReference {
		m.Sequence = Sequence(d.readUvarint(maxCounter))
		m.From = Position(d.readUvarint(math.MaxUint64))
	}
	distance := uint32(d.readUvarint(MaxBatchSize))
	e := d.readEnqueueFields()
	own := &e.Message
	if d.err == nil && hasSharedFields(own) {
		d.fail(fmt.Errorf("%w: a reference has fields that belong to its shared body", ErrCorrupt))
	}
	m.Reference = Reference{
		Distance:     distance,
		Queue:        e.Queue,
		Deadline:     own.Deadline,
		Redeliveries: own.Redeliveries,
		Headers:      own.Headers,
	}
	if d.err == nil && len(d.b) == 0 { // avoids the cost of t.String
		return m, nil
	}
	return m, d.finishRecord(t.String())
}

// hasSharedFields reports whether m sets a field that only a shared body may have.
func hasSharedFields(m *Message) bool {
	return m.ID != "" ||
		m.DedupID != "" ||
		m.Timestamp != 0 ||
		m.Priority != 0 ||
		m.NonPersistent ||
		len(m.Body) > 0
}

// Resolve returns the message that r adds to its queue. The result shares memory with both
// arguments.
func (r *Reference) Resolve(body *Message) Enqueue {
	e := Enqueue{r.Queue, *body}
	m := &e.Message
	m.Deadline = r.Deadline
	m.Redeliveries = r.Redeliveries
	if len(r.Headers) > 0 {
		m.Headers = slices.Clip(slices.Concat(r.Headers, body.Headers))
	}
	return e
}

// SharedBody is a decoded TypeSharedBody record. The zero value means that there is none.
type SharedBody struct {
	Position Position
	Size     int // size of the record in bytes
	Message  Message

	merged []HeaderField // buffer of View; ends with Message.Headers
}

// View is like [Reference.Resolve], but its cost does not depend on the number of shared headers.
// The header list of the result is valid only until the next call.
func (s *SharedBody) View(r *Reference) Enqueue {
	e := Enqueue{r.Queue, s.Message}
	shared := s.Message.Headers
	e.Message.Deadline = r.Deadline
	e.Message.Redeliveries = r.Redeliveries
	if len(r.Headers) == 0 {
		return e
	}

	// s.merged ends with the shared headers. Each call writes the reference's headers just before them.
	n := len(r.Headers) + len(shared)
	if len(s.merged) < n {
		// Leave room for twice the reference's headers before the shared ones.
		room := 2 * len(r.Headers)
		s.merged = make([]HeaderField, room, room+len(shared))
		s.merged = append(s.merged, shared...)
	}
	e.Message.Headers = s.merged[len(s.merged)-n:]
	copy(e.Message.Headers, r.Headers)
	return e
}

// DecodeSharedBody decodes a record that must be of TypeSharedBody. The message body aliases r.
func DecodeSharedBody(r Record) (SharedBody, error) {
	if r.Type != TypeSharedBody {
		return SharedBody{}, fmt.Errorf("%w: the record at position %d has type %s, expected %s",
			ErrCorrupt, r.Position, r.Type, TypeSharedBody)
	}
	m, err := ParseSharedBody(r.Body)
	if err != nil {
		return SharedBody{}, err
	}
	return SharedBody{Position: r.Position, Size: r.Size(), Message: m}, nil
}

// DecodeReference decodes a TypeReference or TypeMoveReference record, and returns ErrCorrupt unless
// it refers to s. Sequence and From are 0 for TypeReference.
//
// To read a batch in order, keep its latest shared body, and start each batch with the zero
// SharedBody. The body is then decoded once for all of its references.
func (s *SharedBody) DecodeReference(r Record) (MoveReference, error) {
	m, err := (&decoder{b: r.Body}).readReference(r.Type)
	if err != nil {
		return m, err
	}
	totalHeaders := len(m.Reference.Headers) + len(s.Message.Headers)
	return m, checkReference(m.Reference.Distance, r.Position, s.Position, totalHeaders)
}

// ResolveMessage decodes the message in an enqueue, move, reference or move-reference record. For a
// reference, it calls readBody with the position of the shared body, and returns its error.
func ResolveMessage(r Record, readBody func(Position) (SharedBody, error)) (Enqueue, error) {
	if r.Type == TypeEnqueue || r.Type == TypeMove {
		return ParseMessage(r)
	}
	if !r.Type.IsReference() {
		return Enqueue{}, fmt.Errorf("read message at position %d: unexpected record type %s", r.Position, r.Type)
	}
	d := decoder{b: r.Body}
	m, err := d.readReference(r.Type)
	if err != nil {
		return Enqueue{}, err
	}
	distance := Position(m.Reference.Distance)
	if distance == 0 || distance > r.Position {
		return Enqueue{}, fmt.Errorf("%w: the reference at position %d has invalid distance %d", ErrCorrupt, r.Position, distance)
	}
	body, err := readBody(r.Position - distance)
	if err != nil {
		return Enqueue{}, fmt.Errorf("read the shared body of the message at position %d: %w", r.Position, err)
	}
	return m.Reference.Resolve(&body.Message), nil
}
