package index

import (
	"hash/maphash"
	"slices"

	"baton/store/record"
)

const (
	generationIDs  = 1 << 16
	generationBits = 16 * generationIDs
	filterProbes   = 5
)

// idFilter is a Bloom filter of deduplication IDs, which avoids a database lookup for almost every
// new ID. It uses two bytes per ID. IDs expire in insertion order, so it drops whole generations at
// a time. It is owned by Apply.
type idFilter struct {
	seed        maphash.Seed
	generations []*generation
}

type generation struct {
	last  record.Position // highest log position of an ID in this generation
	count int             // number of IDs
	bits  [generationBits / 64]uint64
}

// hashKey returns the first probe position and the step between probes.
func (f *idFilter) hashKey(key string) (first, step uint64) {
	h := maphash.String(f.seed, key)
	return h, h>>32 | 1 // an odd step reaches every bit, because generationBits is a power of two
}

// add inserts a deduplication ID that was introduced at the given log position.
func (f *idFilter) add(key string, at record.Position) {
	n := len(f.generations)
	if n == 0 || f.generations[n-1].count == generationIDs {
		f.generations = append(f.generations, &generation{})
		n++
	}
	g := f.generations[n-1]
	g.count++
	g.last = max(g.last, at)
	h, step := f.hashKey(key)
	for range filterProbes {
		bit := h % generationBits
		g.bits[bit/64] |= 1 << (bit % 64)
		h += step
	}
}

// mayContain reports whether an ID may be in the filter. It has no false negatives.
func (f *idFilter) mayContain(key string) bool {
	h, step := f.hashKey(key)
	return slices.ContainsFunc(f.generations, func(g *generation) bool { return g.has(h, step) })
}

// has reports whether all probed bits of a key are set. h and step are the results of hashKey.
func (g *generation) has(h, step uint64) bool {
	for range filterProbes {
		bit := h % generationBits
		if g.bits[bit/64]&(1<<(bit%64)) == 0 {
			return false
		}
		h += step
	}
	return true
}

// dropBelow removes the generations whose IDs have all expired.
func (f *idFilter) dropBelow(below record.Position) {
	expired := 0
	for expired < len(f.generations) && f.generations[expired].last < below {
		expired++
	}
	f.generations = f.generations[expired:]
}
