package wire

import (
	"encoding/binary"
	"errors"
)

// Decoding errors.
var (
	// ErrShort means that a record ends before its last field.
	ErrShort = errors.New("truncated record")
	// ErrLength means that a record contains an invalid length or count.
	ErrLength = errors.New("invalid field length in record")
)

// nullLength is the length that encodes a null string, buffer or vector.
const nullLength = -1

// Decoder reads jute fields from one packet. After the first error, all reads return zero values,
// so a caller can read a whole record and check Err once. The decoder checks each length against
// the remaining bytes before it allocates memory.
type Decoder struct {
	rest []byte
	err  error
}

// NewDecoder returns a decoder of packet, which it never modifies.
func NewDecoder(packet []byte) *Decoder { return &Decoder{rest: packet} }

// Err returns the first decoding error, which is [ErrShort] or [ErrLength]. It returns nil if all
// reads succeeded.
func (d *Decoder) Err() error { return d.err }

// Len returns the number of bytes not read yet.
func (d *Decoder) Len() int { return len(d.rest) }

// readFixed consumes n bytes and returns them without copying. It returns nil after any error.
func (d *Decoder) readFixed(n int) []byte {
	if d.err != nil {
		return nil
	}
	if len(d.rest) < n {
		d.fail(ErrShort)
		return nil
	}
	field := d.rest[:n:n]
	d.rest = d.rest[n:]
	return field
}

func (d *Decoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
	d.rest = nil
}

// Int32 reads a 4-byte integer.
func (d *Decoder) Int32() int32 {
	field := d.readFixed(4)
	if field == nil {
		return 0
	}
	return int32(binary.BigEndian.Uint32(field))
}

// Int64 reads an 8-byte integer.
func (d *Decoder) Int64() int64 {
	field := d.readFixed(8)
	if field == nil {
		return 0
	}
	return int64(binary.BigEndian.Uint64(field))
}

// Bool reads one byte. Any nonzero value is true, as in Java's readBoolean.
func (d *Decoder) Bool() bool {
	field := d.readFixed(1)
	return field != nil && field[0] != 0
}

// Buffer returns a copy of the next byte string. It returns nil for null and an empty slice for an
// empty string, because ZooKeeper distinguishes the two.
func (d *Decoder) Buffer() []byte {
	field, ok := d.readVariable()
	if !ok {
		return nil
	}
	return append(make([]byte, 0, len(field)), field...)
}

// String reads a string. It returns "" for null.
func (d *Decoder) String() string {
	field, _ := d.readVariable()
	return string(field)
}

// readVariable reads a length-prefixed field without copying it. ok is false for null and after an
// error.
func (d *Decoder) readVariable() (field []byte, ok bool) {
	n := d.Int32()
	if d.err != nil || n == nullLength {
		return nil, false
	}
	if n < 0 || int(n) > len(d.rest) {
		d.fail(ErrLength)
		return nil, false
	}
	return d.readFixed(int(n)), true
}

// readCount reads the length of a vector whose items take at least itemMin bytes each.
// It returns 0 for null, and fails if the remaining bytes cannot hold that many items.
func (d *Decoder) readCount(itemMin int) int {
	n := d.Int32()
	if d.err != nil || n == nullLength {
		return 0
	}
	if n < 0 || int(n) > len(d.rest)/itemMin {
		d.fail(ErrLength)
		return 0
	}
	return int(n)
}

// Strings reads a vector of strings.
func (d *Decoder) Strings() []string {
	const minStringSize = 4 // the length prefix
	n := d.readCount(minStringSize)
	items := make([]string, 0, n)
	for range n {
		items = append(items, d.String())
	}
	return items
}

// ACLs reads a vector of access rules.
func (d *Decoder) ACLs() []ACL {
	const minACLSize = 12 // the permissions and two length prefixes
	n := d.readCount(minACLSize)
	items := make([]ACL, 0, n)
	for range n {
		items = append(items, ACL{Perms: d.Int32(), Scheme: d.String(), ID: d.String()})
	}
	return items
}
