// Package selectormemory divides --selector-memory between compiled selectors and the selector indexes of
// queues.
//
// Indexes are optional, so they stop growing when three quarters of the budget are in use. Large
// selectors are refused at seven eighths. The remainder keeps ordinary selectors available.
package selectormemory

import (
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/queue"
	"baton/node/broker/limit"
	"baton/node/broker/selector"
)

// ordinaryMax is the size in bytes of the largest reservation that may use the whole budget.
const ordinaryMax = 8 << 10

// A Budget counts the memory of selectors. It is safe for concurrent use.
type Budget struct {
	shared queue.Budget // its Max is the limit for indexes
	max    int64
}

// New returns a budget of the given number of bytes.
func New(bytes int64) *Budget {
	indexLimit := bytes - bytes/4 // the last quarter is only for selectors
	return &Budget{shared: queue.Budget{Max: indexLimit}, max: bytes}
}

// Indexes returns the budget for the selector indexes of queues.
func (b *Budget) Indexes() *queue.Budget { return &b.shared }

// Used returns the bytes that selectors and indexes use.
func (b *Budget) Used() int64 { return b.shared.Used() }

// A Reservation is the memory of one selector. Its owner must call Release. The zero value is empty.
type Reservation struct {
	budget *Budget
	bytes  int64
}

// Reserve reserves the memory of a new selector and of its entries in the indexes of some destinations.
// A nil selector needs none. Error: ErrFull.
func (b *Budget) Reserve(s *selector.Selector, destinations int) (Reservation, error) {
	return b.reserveNew(sizeOf(s, destinations))
}

// ReserveToStore is Reserve for a selector whose text is also kept in the store's index.
func (b *Budget) ReserveToStore(s *selector.Selector, destinations int) (Reservation, error) {
	return b.reserveNew(storedSizeOf(s, destinations))
}

// ReserveStored is ReserveToStore for a selector that an earlier leader has accepted. It may use the
// whole budget.
func (b *Budget) ReserveStored(s *selector.Selector, destinations int) (Reservation, error) {
	return b.reserve(storedSizeOf(s, destinations), b.max)
}

// sizeOf returns the bytes of a compiled selector and of its entries in the indexes of that many destinations.
func sizeOf(s *selector.Selector, destinations int) int64 {
	return s.Size() + int64(destinations)*s.Filter().IndexSize()
}

// storedSizeOf is like sizeOf, but adds the selector's text, which the store's index keeps.
func storedSizeOf(s *selector.Selector, destinations int) int64 {
	if s == nil {
		return 0
	}
	return sizeOf(s, destinations) + int64(len(s.String()))
}

// reserveNew reserves bytes for a new selector. A large selector may use only seven eighths of the budget.
func (b *Budget) reserveNew(bytes int64) (Reservation, error) {
	if bytes > ordinaryMax {
		largeLimit := b.max - b.max/8
		return b.reserve(bytes, largeLimit)
	}
	return b.reserve(bytes, b.max)
}

// reserve reserves bytes. It returns ErrFull if the total usage would then exceed available.
func (b *Budget) reserve(bytes, available int64) (Reservation, error) {
	if bytes == 0 {
		return Reservation{}, nil
	}
	if !b.shared.ReserveUpTo(bytes, available) {
		return Reservation{}, limit.Errorf("--selector-memory",
			"%w: the selector needs %d bytes, and %d of the %d bytes for such selectors are in use; "+
				"simplify the selector, or remove unused subscriptions",
			brokererr.ErrFull, bytes, min(b.Used(), available), available)
	}
	return Reservation{budget: b, bytes: bytes}, nil
}

// Release returns the memory to the budget and empties r.
func (r *Reservation) Release() {
	if r.budget != nil {
		r.budget.shared.Release(r.bytes)
	}
	*r = Reservation{}
}
