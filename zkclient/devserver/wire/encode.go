package wire

import "encoding/binary"

// Encoder appends jute fields to a byte slice. The zero value is ready to use.
type Encoder struct {
	buf []byte
}

// Bytes returns the encoded data. The slice is valid until the next write.
func (e *Encoder) Bytes() []byte { return e.buf }

// Int32 appends a 4-byte integer.
func (e *Encoder) Int32(v int32) { e.buf = binary.BigEndian.AppendUint32(e.buf, uint32(v)) }

// Int64 appends an 8-byte integer.
func (e *Encoder) Int64(v int64) { e.buf = binary.BigEndian.AppendUint64(e.buf, uint64(v)) }

// Bool appends a boolean as one byte.
func (e *Encoder) Bool(v bool) {
	var b byte
	if v {
		b = 1
	}
	e.buf = append(e.buf, b)
}

// Buffer appends a byte string. It encodes nil as null.
func (e *Encoder) Buffer(v []byte) {
	if v == nil {
		e.Int32(nullLength)
		return
	}
	e.Int32(int32(len(v)))
	e.buf = append(e.buf, v...)
}

// String appends a string.
func (e *Encoder) String(v string) {
	e.Int32(int32(len(v)))
	e.buf = append(e.buf, v...)
}

// Strings appends a vector of strings.
func (e *Encoder) Strings(v []string) {
	e.Int32(int32(len(v)))
	for _, item := range v {
		e.String(item)
	}
}

// ACLs appends a vector of access rules.
func (e *Encoder) ACLs(v []ACL) {
	e.Int32(int32(len(v)))
	for _, item := range v {
		e.Int32(item.Perms)
		e.String(item.Scheme)
		e.String(item.ID)
	}
}

// Raw appends bytes that are already encoded.
func (e *Encoder) Raw(v []byte) { e.buf = append(e.buf, v...) }

// Stat appends the metadata of a znode.
func (e *Encoder) Stat(s Stat) {
	e.Int64(s.Czxid)
	e.Int64(s.Mzxid)
	e.Int64(s.Ctime)
	e.Int64(s.Mtime)
	e.Int32(s.Version)
	e.Int32(s.Cversion)
	e.Int32(s.Aversion)
	e.Int64(s.EphemeralOwner)
	e.Int32(s.DataLength)
	e.Int32(s.NumChildren)
	e.Int64(s.Pzxid)
}
