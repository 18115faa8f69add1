package storage

import "baton/store/record"

// A Prefetcher reads messages in a known order. Those that follow each other in the log share one read of the file. It is
// not safe for concurrent use.
type Prefetcher struct {
	st        *Reader
	positions []record.Position
	first     int              // index in positions of the first element of ahead
	ahead     []record.Enqueue // result of the last read
}

// Prefetch returns a Prefetcher for the messages at the given positions, which it retains. It reads nothing yet.
func (st *Reader) Prefetch(positions []record.Position) *Prefetcher {
	return &Prefetcher{st: st, positions: positions}
}

// Read is like [Reader.Read] for the message at the position with index i. Each call must have a higher index than the
// previous one.
func (p *Prefetcher) Read(i int, name string, seq record.Sequence) (e record.Enqueue, gone bool, err error) {
	if i >= p.first+len(p.ahead) {
		p.first, p.ahead = i, p.st.messages.ReadAhead(p.positions[i:])
	}
	if len(p.ahead) > 0 && p.ahead[i-p.first].Queue == name {
		return p.ahead[i-p.first], false, nil
	}
	return p.st.Read(name, seq, p.positions[i]) // the read has failed, or the record has moved
}
