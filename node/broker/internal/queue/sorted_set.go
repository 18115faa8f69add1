package queue

import (
	"iter"
	"slices"
	"sort"
)

const (
	valueBytes    = 8   // size of a uint64
	chunkMax      = 128 // maximum number of values in a chunk
	chunkOverhead = 64  // bytes charged per chunk for its slot in sortedSet.chunks, including spare slots
	// insertBytesMax is an upper bound for the bytes that one insertion adds to a sortedSet.
	insertBytesMax = valueBytes*chunkMax + chunkOverhead
)

// A sortedSet is an ordered set of integers, stored as a B+ tree of height two. It needs about 12
// bytes per value. Unlike a map, it frees memory when values are removed.
type sortedSet struct {
	chunks [][]uint64 // ascending and never empty
	bytes  int        // allocated memory
}

// search returns the position of the first value that is at least v. The chunk is len(s.chunks) if
// there is no such value.
func (s *sortedSet) search(v uint64) (chunk, i int) {
	chunk = sort.Search(len(s.chunks), func(j int) bool {
		values := s.chunks[j]
		return values[len(values)-1] >= v
	})
	if chunk < len(s.chunks) {
		i, _ = slices.BinarySearch(s.chunks[chunk], v)
	}
	return chunk, i
}

// from returns the values that are at least v, in ascending order.
func (s *sortedSet) from(v uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		chunk, start := s.search(v)
		for ; chunk < len(s.chunks); chunk++ {
			for _, x := range s.chunks[chunk][start:] {
				if !yield(x) {
					return
				}
			}
			start = 0
		}
	}
}

// insert adds a value that is not in the set.
func (s *sortedSet) insert(v uint64) {
	chunk, i := s.search(v)
	if chunk == len(s.chunks) { // v is greater than all values
		last := len(s.chunks) - 1
		lastHasRoom := last >= 0 && len(s.chunks[last]) != chunkMax
		if !lastHasRoom {
			s.insertChunk(chunk, []uint64{v})
			return
		}
		chunk = last
		i = len(s.chunks[chunk])
	}

	if values := s.chunks[chunk]; len(values) == chunkMax { // split a full chunk
		const half = chunkMax / 2
		s.insertChunk(chunk+1, values[half:])
		s.chunks[chunk] = values[:half]
		if i > half { // v belongs to the new chunk
			chunk++
			i -= half
		}
	}
	if values := s.chunks[chunk]; len(values) == cap(values) {
		s.resizeChunk(chunk, 2*cap(values))
	}
	s.chunks[chunk] = slices.Insert(s.chunks[chunk], i, v)
}

// remove removes a value that is in the set. It frees an empty chunk, and halves the capacity of a chunk that
// is at most a quarter full.
func (s *sortedSet) remove(v uint64) {
	chunk, i := s.search(v)
	values := slices.Delete(s.chunks[chunk], i, i+1)
	s.chunks[chunk] = values
	switch {
	case len(values) == 0:
		s.bytes -= valueBytes*cap(values) + chunkOverhead
		s.chunks = slices.Delete(s.chunks, chunk, chunk+1)
		isMostlyUnused := len(s.chunks) < cap(s.chunks)/2-1
		if isMostlyUnused {
			s.chunks = slices.Clone(s.chunks) // frees the unused capacity
		}
	case len(values) <= cap(values)/4:
		s.resizeChunk(chunk, cap(values)/2)
	}
}

// insertChunk inserts a copy of values as chunk j.
func (s *sortedSet) insertChunk(j int, values []uint64) {
	chunk := make([]uint64, len(values)) // s.bytes counts the capacity, which slices.Clone could round up
	copy(chunk, values)
	s.chunks = slices.Insert(s.chunks, j, chunk)
	s.bytes += valueBytes*len(values) + chunkOverhead
}

// resizeChunk reallocates chunk j with a new capacity, and updates s.bytes.
func (s *sortedSet) resizeChunk(j, capacity int) {
	s.bytes += valueBytes * (capacity - cap(s.chunks[j]))
	s.chunks[j] = append(make([]uint64, 0, capacity), s.chunks[j]...)
}
