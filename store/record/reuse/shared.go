package reuse

import "sync/atomic"

// Shared is memory that several read and nobody changes. It is used again when the
// last of them has released it; if one never does it is ordinary garbage.
type Shared struct {
	Bytes   []byte
	holders atomic.Int32
}

// Share takes memory as Put does. The caller is its first holder.
func Share(b []byte) *Shared {
	s := &Shared{Bytes: b}
	s.holders.Store(1)
	return s
}

// Release ends one hold.
func (s *Shared) Release() {
	if s.holders.Add(-1) == 0 {
		Put(s.Bytes)
	}
}

// Buffer holds what one reader has read last: in memory of its own, or in what it shares
// with others. The zero Buffer is empty. Not for concurrent use.
type Buffer struct {
	own  []byte
	held []*Shared
}

// Reset releases all that was read.
func (b *Buffer) Reset() {
	for _, s := range b.held {
		s.Release()
	}
	clear(b.held)
	if b.own != nil {
		Put(b.own)
	}
	b.own, b.held = nil, b.held[:0]
}

// Sized resets the Buffer and returns n bytes to read into, which are not zeroed.
func (b *Buffer) Sized(n int) []byte {
	b.Reset()
	b.own = Get(n)[:n]
	return b.own
}

// Hold adds s to what Joined returns. Somebody else holds s during the call.
func (b *Buffer) Hold(s *Shared) {
	s.holders.Add(1)
	b.held = append(b.held, s)
}

// Joined returns all that is held but for its first skip bytes, which lie in the first
// piece. One piece is not copied. It is called once, between Hold and Reset.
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
