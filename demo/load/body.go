package load

import (
	"bytes"

	"baton/demo/ledger"
)

// makeBody returns a message body made of the key and a pseudo-random pattern derived from it.
// Consumers use it to detect swapped or corrupt bodies.
func makeBody(k ledger.Key, size int) []byte {
	b := make([]byte, 0, max(size, 32))
	b = append(b, k.String()...)
	b = append(b, ' ')
	x := k.Seq*0x9e3779b97f4a7c15 + uint64(k.Producer)
	for len(b) < size {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
		b = append(b, byte(x))
	}
	return b
}

func bodyMatches(b []byte, k ledger.Key, size int) bool { return bytes.Equal(b, makeBody(k, size)) }
