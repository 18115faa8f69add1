package queue

import (
	"iter"
	"slices"
	"sort"
)

const (
	chunkMax      = 128 // maximum number of values in a chunk
	chunkOverhead = 64  // bytes charged per chunk for its slot in sortedSet.chunks, including spare slots
	// insertBytesMax is an upper bound for the bytes that one insertion adds to a sortedSet.
	insertBytesMax = 8*chunkMax + chunkOverhead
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
	chunk = sort.Search(len(s.chunks), func(j int) bool { return s.chunks[j][len(s.chunks[j])-1] >= v })
	if chunk < len(s.chunks) {
		i, _ = slices.BinarySearch(s.chunks[chunk], v)
	}
	return chunk, i
}

// from returns the values that are at least v, in ascending order.
func (s *sortedSet) from(v uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for j, i := s.search(v); j < len(s.chunks); j, i = j+1, 0 {
			for _, x := range s.chunks[j][i:] {
				if !yield(x) {
					return
				}
			}
		}
	}
}

// insert adds a value that is not in the set.
func (s *sortedSet) insert(v uint64) {
	chunk, i := s.search(v)
	if chunk == len(s.chunks) { // v is greater than all values
		if chunk == 0 || len(s.chunks[chunk-1]) == chunkMax {
			s.insertChunk(chunk, []uint64{v})
			return
		}
		chunk--
		i = len(s.chunks[chunk])
	}

	if values := s.chunks[chunk]; len(values) == chunkMax { // split a full chunk
		const half = chunkMax / 2
		s.insertChunk(chunk+1, values[half:])
		s.chunks[chunk] = values[:half]
		if i > half {
			chunk++
			i -= half
		}
	}
	if values := s.chunks[chunk]; len(values) == cap(values) {
		s.resizeChunk(chunk, 2*cap(values))
	}
	s.chunks[chunk] = slices.Insert(s.chunks[chunk], i, v)
}

// remove removes a value that is in the set.
func (s *sortedSet) remove(v uint64) {
	j, i := s.search(v)
	c := slices.Delete(s.chunks[j], i, i+1)
	s.chunks[j] = c
	switch {
	case len(c) == 0:
		s.bytes -= 8*cap(c) + chunkOverhead
		s.chunks = slices.Delete(s.chunks, j, j+1)
		if len(s.chunks) < cap(s.chunks)/2-1 {
			s.chunks = slices.Clone(s.chunks)
		}
	case len(c) <= cap(c)/4:
		s.resizeChunk(j, cap(c)/2)
	}
}

// insertChunk inserts a copy of values as chunk j.
func (s *sortedSet) insertChunk(j int, values []uint64) {
	s.chunks = slices.Insert(s.chunks, j, append(make([]uint64, 0, len(values)), values...))
	s.bytes += 8*len(values) + chunkOverhead
}

func (s *sortedSet) resizeChunk(j, capacity int) {
	s.bytes += 8 * (capacity - cap(s.chunks[j]))
	s.chunks[j] = append(make([]uint64, 0, capacity), s.chunks[j]...)
}
