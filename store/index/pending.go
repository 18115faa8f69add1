package index

import (
	"bytes"
	"errors"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/comparer"
	"github.com/syndtr/goleveldb/leveldb/iterator"
	"github.com/syndtr/goleveldb/leveldb/memdb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/util"
)

// pendingWrites buffers the unwritten keys that have no dedicated in-memory structure. The first
// byte of each value is keyPut or keyDeleted.
type pendingWrites struct {
	*memdb.DB
	value []byte // reusable buffer for encoding a value
}

const (
	keyDeleted = 0
	keyPut     = 1
)

func newPendingWrites() *pendingWrites {
	return &pendingWrites{DB: memdb.New(comparer.DefaultComparer, 4<<10)}
}

// Put buffers a write. Put and Delete implement leveldb.BatchReplay.
func (p *pendingWrites) Put(key, value []byte) {
	p.value = append(p.value[:0], keyPut) // the first byte distinguishes a write from a deletion
	p.value = append(p.value, value...)
	p.set(key)
}

func (p *pendingWrites) Delete(key []byte) {
	p.value = append(p.value[:0], keyDeleted)
	p.set(key)
}

// set stores p.value under a key.
func (p *pendingWrites) set(key []byte) {
	if err := p.DB.Put(key, p.value); err != nil {
		panic("index: write to the in-memory table: " + err.Error()) // unreachable: memdb.Put never fails
	}
}

// addTo adds the buffered writes and deletions to a database batch.
func (p *pendingWrites) addTo(kv *leveldb.Batch) {
	it := p.NewIterator(nil)
	defer it.Release()
	for it.Next() {
		if v := it.Value(); v[0] == keyPut {
			kv.Put(it.Key(), v[1:])
		} else {
			kv.Delete(it.Key())
		}
	}
}

// getValue returns the value of a key, including unwritten changes. ok is false if the key does not
// exist.
func (ix *Index) getValue(key []byte) (value []byte, ok bool, err error) {
	ix.mu.RLock()
	pending, db := ix.mu.pending, ix.mu.db
	ix.mu.RUnlock()
	write, err := pending.Get(key)
	if err == nil {
		isPut := write[0] == keyPut // the first byte distinguishes a write from a deletion
		return write[1:], isPut, nil
	}

	// The key has no pending write, so the database has its current value. This holds even if the
	// pending writes were flushed concurrently.
	value, err = db.Get(key, nil)
	if errors.Is(err, leveldb.ErrNotFound) {
		return nil, false, nil
	}
	return value, err == nil, classifyError(err)
}

// cursor iterates over the database merged with the pending writes. It sees the state at its
// creation, and possibly later pending writes. The caller must release it.
type cursor struct {
	mem, db           iterator.Iterator
	memValid, dbValid bool // the iterator is positioned at a key that is not yet consumed
	began             bool // Next has been called
	useMem            bool // the current key comes from mem
	snap              *leveldb.Snapshot
	err               error
}

// newCursor returns a cursor over the keys in [start, limit).
func (ix *Index) newCursor(start, limit []byte) *cursor {
	ix.mu.RLock()
	p := ix.mu.pending
	snap, err := ix.mu.db.GetSnapshot() // taken under the lock, so that it is consistent with the pending writes
	ix.mu.RUnlock()
	if err != nil {
		return &cursor{err: err}
	}
	keys := &util.Range{Start: start, Limit: limit}
	return &cursor{
		snap: snap,
		mem:  p.NewIterator(keys),
		db:   snap.NewIterator(keys, &opt.ReadOptions{DontFillCache: true}),
	}
}

// prefixEnd returns the lowest key above all keys with the given prefix.
func prefixEnd(prefix byte) []byte { return []byte{prefix + 1} }

// Next advances to the next key. It returns false at the end or after an error.
func (c *cursor) Next() bool {
	if c.err != nil {
		return false
	}

	// Advance the iterator that supplied the previous key, or both on the first call.
	if !c.began {
		c.began = true
		c.memValid = c.mem.Next()
		c.dbValid = c.db.Next()
	} else if c.useMem {
		c.memValid = c.mem.Next()
	} else {
		c.dbValid = c.db.Next()
	}

	// Choose the lower of the two keys.
	for c.memValid {
		order := -1 // the pending key comes first if the database has no more keys
		if c.dbValid {
			order = bytes.Compare(c.mem.Key(), c.db.Key())
		}
		if order > 0 {
			break
		}
		if order == 0 {
			c.dbValid = c.db.Next() // a pending write overrides the database
		}
		if c.mem.Value()[0] == keyPut {
			c.useMem = true
			return true
		}
		c.memValid = c.mem.Next() // skip a deleted key
	}
	c.useMem = false
	return c.dbValid
}

// Key returns the current key. The results of Key and Value are valid until the next call of Next.
func (c *cursor) Key() []byte {
	if c.useMem {
		return c.mem.Key()
	}
	return c.db.Key()
}

func (c *cursor) Value() []byte {
	if c.useMem {
		return c.mem.Value()[1:] // omits the keyPut byte
	}
	return c.db.Value()
}

func (c *cursor) Error() error {
	if c.err != nil {
		return c.err
	}
	return classifyError(c.db.Error())
}

func (c *cursor) Release() {
	if c.snap == nil {
		return
	}
	c.mem.Release()
	c.db.Release()
	c.snap.Release()
}
