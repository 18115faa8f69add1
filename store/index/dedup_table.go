package index

import (
	"hash/maphash"
	"iter"

	"baton/store/record"
)

// IDMemory is the memory that the index needs for each retained deduplication ID while their number peaks, in bytes.
const IDMemory = 24

// minIDSlots is the smallest size of an idTable.
const minIDSlots = 64

var idSeed = maphash.MakeSeed()

// hashID returns the hash of a deduplication ID. Tests replace it to force collisions.
var hashID = func(id string) uint32 { return uint32(maphash.String(idSeed, id)) }

// idTable maps the hashes of deduplication IDs to their positions, with linear probing. A hash can occur several times.
// The table stays between 1/4 and 4/5 full. A Go map with such a turnover needs up to 56 bytes per ID, and never shrinks.
type idTable struct {
	hashes    []uint32 // 0 marks a free slot
	positions []record.Position
	count     int
}

// newIDTable returns an empty table that a number of IDs fills by half.
func newIDTable(ids int) idTable {
	slots := max(2*ids, minIDSlots)
	return idTable{hashes: make([]uint32, slots), positions: make([]record.Position, slots)}
}

func slotHash(id string) uint32 { return max(hashID(id), 1) }

// home returns the first slot in which a hash can be.
func (t *idTable) home(hash uint32) int { return int(uint64(hash) * uint64(len(t.hashes)) >> 32) }

func (t *idTable) next(slot int) int {
	if slot+1 == len(t.hashes) {
		return 0
	}
	return slot + 1
}

// distance returns the number of steps from one slot to another.
func (t *idTable) distance(from, to int) int {
	if to < from {
		to += len(t.hashes)
	}
	return to - from
}

// candidates yields the positions of the IDs that have the same hash as id. The caller must compare the IDs.
func (t *idTable) candidates(id string) iter.Seq[record.Position] {
	return func(yield func(record.Position) bool) {
		hash := slotHash(id)
		for slot := t.home(hash); t.hashes[slot] != 0; slot = t.next(slot) {
			if t.hashes[slot] == hash && !yield(t.positions[slot]) {
				return
			}
		}
	}
}

// add inserts an ID that is not in the table.
func (t *idTable) add(entry dedupEntry) {
	t.insert(slotHash(entry.id), entry.at)
	if t.count*5 > len(t.hashes)*4 {
		t.resize()
	}
}

func (t *idTable) insert(hash uint32, at record.Position) {
	slot := t.home(hash)
	for t.hashes[slot] != 0 {
		slot = t.next(slot)
	}
	t.hashes[slot] = hash
	t.positions[slot] = at
	t.count++
}

// remove deletes an ID. It does nothing if the ID is not in the table.
func (t *idTable) remove(entry dedupEntry) {
	hash := slotHash(entry.id)
	free := t.home(hash)
	for t.hashes[free] != hash || t.positions[free] != entry.at {
		if t.hashes[free] == 0 {
			return
		}
		free = t.next(free)
	}
	// A search ends at a free slot, so each later hash whose search passes that slot moves into it.
	for slot := t.next(free); t.hashes[slot] != 0; slot = t.next(slot) {
		if t.distance(t.home(t.hashes[slot]), slot) >= t.distance(free, slot) {
			t.hashes[free] = t.hashes[slot]
			t.positions[free] = t.positions[slot]
			free = slot
		}
	}
	t.hashes[free] = 0
	t.count--
	if t.count*4 < len(t.hashes) && len(t.hashes) > minIDSlots {
		t.resize()
	}
}

func (t *idTable) resize() {
	old := *t
	*t = newIDTable(old.count)
	for slot, hash := range old.hashes {
		if hash != 0 {
			t.insert(hash, old.positions[slot])
		}
	}
}
