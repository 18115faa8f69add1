package index

import (
	"errors"
	"slices"

	"github.com/syndtr/goleveldb/leveldb"
)

// block is a block of entries in memory. Apply alone changes it: the places and
// flags with Index.mu held, since readers look into those that are unwritten.
type block struct {
	blockID
	places
	stored    bool   // the key-value store has a state of it
	unwritten bool   // that is not this one
	edited    bool   // Apply's: by the change that is being made
	young     bool   // Apply's: it is in that generation of the cache
	draft     places // Apply's: what that change turns it into
}

// cacheBlocks is how many blocks a generation of the cache holds, of 2 KiB each
// at the most, beside one for each busy queue.
const cacheBlocks = 512

// blockCache holds the blocks that Apply used last, and all that are unwritten.
// It is Apply's. There are two generations: when the younger one is full, what
// was not used since the last time goes.
type blockCache struct {
	young, old map[blockID]*block
	entered    int // into young, since it began
	busy       int // queues whose blocks changed between the last two writes
}

func newBlockCache() *blockCache {
	return &blockCache{young: map[blockID]*block{}, old: map[blockID]*block{}}
}

func (c *blockCache) get(id blockID) *block {
	if b := c.young[id]; b != nil {
		return b
	}
	b := c.old[id]
	if b != nil {
		delete(c.old, id)
		c.put(b)
	}
	return b
}

func (c *blockCache) put(b *block) {
	if c.entered++; c.entered > cacheBlocks+c.busy {
		for _, b := range c.young {
			b.young = false
		}
		gone := c.old
		c.old, c.young, c.entered = c.young, make(map[blockID]*block, cacheBlocks), 0
		for id, b := range gone {
			if b.unwritten || b.edited {
				c.young[id], b.young = b, true
			} else {
				b.list = nil // a queue may still point at b
			}
		}
	}
	c.young[b.blockID], b.young = b, true
}

func (c *blockCache) drop(b *block) {
	delete(c.young, b.blockID)
	delete(c.old, b.blockID)
	b.young, b.list = false, nil
}

// edit returns the draft of a block, which it makes if there is none.
func (c *change) edit(b *block) *places {
	if !b.edited {
		b.edited, b.draft = true, places{b.present, b.list, len(b.list)}
		c.editedBlocks = append(c.editedBlocks, b)
	}
	return &b.draft
}

// block returns a block, empty if none of its messages is there.
func (c *change) block(id blockID) (*block, error) {
	if b := c.last; b != nil && b.blockID == id {
		return b, nil
	}
	b := c.ix.blocks.get(id)
	if b == nil {
		b = &block{blockID: id}
		value, err := c.ix.mu.db.Get(appendBlockKey(c.key[:0], id), nil)
		if err == nil {
			err, b.stored = b.decode(value), true
		} else if errors.Is(err, leveldb.ErrNotFound) {
			err = nil
		}
		if err != nil {
			return nil, classify(err)
		}
		c.ix.blocks.put(b)
	}
	c.last = b
	return b, nil
}

// tail is block for the next sequence of a queue.
func (c *change) tail(q *queueDraft) (b *block, err error) {
	switch m := (message{q.ID, q.Next}); {
	case m.offset() == 0: // no entry can be there
		b = &block{blockID: m.block()}
		if q.tail != nil && q.tail.edited { // it is going to be full soon
			b.list = make([]place, 0, blockSize)
		}
		c.ix.blocks.put(b)
	case q.tail != nil && q.tail.young && q.tail.blockID == m.block():
		b = q.tail
	default:
		b, err = c.block(m.block())
	}
	q.tail, c.last = b, b
	return b, err
}

// place returns where an entry is, and its block, to be edited before another is
// looked at; the zero place if it is not there.
func (c *change) place(m message) (*block, place, error) {
	b, err := c.block(m.block())
	if err != nil {
		return nil, place{}, err
	}
	if b.edited {
		return b, b.draft.get(m.offset()), nil
	}
	return b, b.get(m.offset()), nil
}

// publishBlocks is a part of publish.
func (c *change) publishBlocks() {
	ix := c.ix
	for _, b := range c.editedBlocks {
		b.present, b.list = b.draft.present, b.draft.list
		switch has := b.present != 0 || b.stored; {
		case has && !b.unwritten:
			ix.addUnwritten(b)
		case !has && b.unwritten:
			ix.removeUnwritten(b)
		}
		// A block that has come and gone in memory is not heard of any more, once
		// all of its sequences were given.
		if b.present == 0 && !b.stored && len(b.list) == blockSize {
			ix.blocks.drop(b)
		} else if b.present == 0 && b.stored {
			b.list = nil // it waits to be deleted
		}
	}
}

// findUnwritten looks for a block among those of its queue that are unwritten.
func (ix *Index) findUnwritten(id blockID) (i int, found bool) {
	list := ix.mu.unwritten[id.queue]
	// Most are behind all others.
	if n := len(list); n == 0 || list[n-1].number < id.number {
		return n, false
	}
	return slices.BinarySearchFunc(list, id.number, func(b *block, number uint64) int {
		if b.number < number {
			return -1
		} else if b.number > number {
			return 1
		}
		return 0
	})
}

func (ix *Index) addUnwritten(b *block) {
	i, _ := ix.findUnwritten(b.blockID)
	ix.mu.unwritten[b.queue] = slices.Insert(ix.mu.unwritten[b.queue], i, b)
	b.unwritten = true
	ix.unwritten++
}

func (ix *Index) removeUnwritten(b *block) {
	i, _ := ix.findUnwritten(b.blockID)
	ix.mu.unwritten[b.queue] = slices.Delete(ix.mu.unwritten[b.queue], i, i+1)
	b.unwritten = false
	ix.unwritten--
}

// entry returns an entry; false if it is not there. For readers.
func (ix *Index) entry(m message) (e Entry, ok bool, err error) {
	ix.mu.RLock()
	db := ix.mu.db
	i, found := ix.findUnwritten(m.block())
	var p place
	if found {
		p = ix.mu.unwritten[m.queue][i].get(m.offset())
	}
	ix.mu.RUnlock()
	if !found {
		value, err := db.Get(blockKey(m.block()), nil)
		if errors.Is(err, leveldb.ErrNotFound) {
			return e, false, nil
		}
		var s places
		if err == nil {
			err = s.decode(value)
		}
		if err != nil {
			return e, false, classify(err)
		}
		p = s.get(m.offset())
	}
	return p.entry(m.seq), p.size > 0, nil
}
