package record

import "encoding/binary"

// Note keeps a value for later leaders, such as the user that owns the names of a connection's temporary
// destinations. It replaces any note with the same key. Only the broker interprets keys and values.
type Note struct {
	Key, Value string
	Removed    bool // the record removes the note
}

// UrgentNotePrefix starts the key of a note that a full disk must not refuse; see [Record.Urgent]. Earlier builds store such a
// note like any other.
const UrgentNotePrefix = "\x00!"

// isUrgentNote reports whether the key in a body of TypeNote starts with UrgentNotePrefix.
func isUrgentNote(body []byte) bool {
	const prefixSize = len(UrgentNotePrefix)
	keySize, n := binary.Uvarint(body)
	if n <= 0 || keySize < uint64(prefixSize) || len(body) < n+prefixSize {
		return false
	}
	return string(body[n:n+prefixSize]) == UrgentNotePrefix
}

func (n Note) AppendTo(b []byte) []byte {
	b = appendString(b, n.Key)
	b = appendString(b, n.Value)
	return appendFlag(b, n.Removed)
}

// ParseNote decodes a body of TypeNote.
func ParseNote(b []byte) (Note, error) { return (&decoder{b: b}).readNote() }

func (d *decoder) readNote() (Note, error) {
	n := Note{Key: d.readString(), Value: d.readString(), Removed: d.readFlag()}
	return n, d.finishRecord("note")
}

// GroupSelector stores the selector of one consumer of a selector-aware consumer group. It replaces
// any selector with the same ID.
type GroupSelector struct {
	ID       string // unique in the log
	Queue    string // queue name or pattern that the consumer has subscribed to
	Selector string // message selector; "" matches all messages
	Released bool   // the record removes the selector
}

func (s GroupSelector) AppendTo(b []byte) []byte {
	b = appendString(b, s.ID)
	b = appendString(b, s.Queue)
	b = appendString(b, s.Selector)
	return appendFlag(b, s.Released)
}

// ParseGroupSelector decodes a body of TypeGroupSelector.
func ParseGroupSelector(b []byte) (GroupSelector, error) {
	return (&decoder{b: b}).readGroupSelector()
}

func (d *decoder) readGroupSelector() (GroupSelector, error) {
	s := GroupSelector{ID: d.readString(), Queue: d.readString(), Selector: d.readString(), Released: d.readFlag()}
	return s, d.finishRecord("group-selector")
}
