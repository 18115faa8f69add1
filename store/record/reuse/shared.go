package reuse

import "sync/atomic"

// Shared is a reference-counted, read-only buffer. It returns to the pool when the last reference
// is released. If a reference is never released, the buffer is garbage collected.
type Shared struct {
	Bytes []byte
	refs  atomic.Int32
}

// Share takes ownership of b and returns it with one reference.
func Share(b []byte) *Shared {
	s := &Shared{Bytes: b}
	s.refs.Store(1)
	return s
}

// Release drops one reference to the buffer.
func (s *Shared) Release() {
	if s.refs.Add(-1) == 0 {
		Put(s.Bytes)
	}
}

// Buffer holds the result of a reader's last read, in a private buffer or in shared buffers. The
// zero value is empty. It is not safe for concurrent use.
type Buffer struct {
	own  []byte
	held []*Shared
}

// Reset releases all memory that the Buffer holds.
func (b *Buffer) Reset() {
	for _, s := range b.held {
		s.Release()
	}
	clear(b.held)
	if b.own != nil {
		Put(b.own)
	}
	b.own = nil
	b.held = b.held[:0]
}

// Sized resets the Buffer and returns a private slice of n bytes. The memory is not zeroed.
func (b *Buffer) Sized(n int) []byte {
	b.Reset()
	b.own = Get(n)[:n]
	return b.own
}

// Hold adds a reference to a shared buffer and includes it in the result of [Buffer.Joined]. The
// caller must own a reference during the call.
func (b *Buffer) Hold(s *Shared) {
	s.refs.Add(1)
	b.held = append(b.held, s)
}

// Joined concatenates the held buffers and drops `skip` bytes from the start. It does not copy if
// there is only one buffer. Call Joined at most once between Hold and Reset.
func (b *Buffer) Joined(skip int) []byte {
	first := b.held[0].Bytes[skip:]
	if len(b.held) == 1 {
		return first
	}
	n := len(first)
	for _, s := range b.held[1:] {
		n += len(s.Bytes)
	}
	b.own = append(Get(n), first...)
	for _, s := range b.held[1:] {
		b.own = append(b.own, s.Bytes...)
	}
	return b.own
}
