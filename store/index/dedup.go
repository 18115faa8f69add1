package index

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/iterator"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/util"

	"baton/store/record"
)

// dedupEntry is a retained deduplication ID.
type dedupEntry struct {
	at        record.Position // position of the record that introduced the ID
	time      int64           // time of that record's batch in Unix milliseconds
	queue, id string
}

// key returns the database key for looking up the ID by queue and value.
func (r dedupEntry) key() []byte { return idKey(r.queue, r.id) }

func idKey(queue, id string) []byte {
	b := make([]byte, 0, 4+len(queue)+len(id))
	b = binary.AppendUvarint(append(b, 'u'), uint64(len(queue)))
	return append(append(b, queue...), id...)
}

// orderKey returns the database key that orders deduplication IDs by log position.
func orderKey(at record.Position) []byte {
	return binary.BigEndian.AppendUint64([]byte{'o'}, uint64(at))
}

func (r dedupEntry) encode() []byte {
	b := binary.AppendVarint(make([]byte, 0, 16+len(r.queue)+len(r.id)), r.time)
	b = binary.AppendUvarint(b, uint64(len(r.queue)))
	return append(append(b, r.queue...), r.id...)
}

func decodeDedupEntry(key, value []byte) (dedupEntry, error) {
	if len(key) != 9 {
		return dedupEntry{}, fmt.Errorf("%w: invalid deduplication key of %d bytes", ErrCorrupt, len(key))
	}
	d := fieldReader{b: value}
	r := dedupEntry{at: record.Position(binary.BigEndian.Uint64(key[1:])), time: d.nextSigned()}
	r.queue = string(d.nextBytes(d.nextUvarint()))
	r.id, d.b = string(d.b), nil
	return r, d.finishValue("id")
}

// unwrittenIDs holds the deduplication IDs that are not yet in the database. IDs below
// Index.mu.forgotten have expired, even if they are still stored here or in the database.
type unwrittenIDs struct {
	list []dedupEntry               // ascending by position; readers keep subslices of it
	at   map[string]record.Position // position of each ID, by database key
}

// checkDuplicate reports whether the queue has already seen the message's deduplication ID. If not,
// it records the ID. During a replay of a trimmed log, it also consults Trim.NoOps, because the
// original message may have been trimmed.
func (c *changeSet) checkDuplicate(at record.Position, e record.Enqueue) (bool, error) {
	r := dedupEntry{at: at, time: c.time, queue: e.Queue, id: e.Message.DedupID}
	key := r.key()
	first, err := c.idPosition(key)
	if err != nil {
		return false, err
	}
	if first == 0 && !c.ix.trim.isNoOp(at) {
		c.idPositions[string(key)] = at
		c.newIDs = append(c.newIDs, r)
		c.state.ids++
		return false, nil
	}
	c.markNoOp(at, first)
	if q := c.editQueue(e.Queue); q != nil {
		q.Duplicates++
	}
	if c.sink != nil {
		e := e // copy, so that only this branch causes a heap allocation
		c.events = append(c.events, func(s Sink) { s.Duplicate(e.Queue, &e) })
	}
	return true, nil
}

// idPosition returns the position of the record that introduced a deduplication ID, or 0 if the ID
// is not retained.
func (c *changeSet) idPosition(key []byte) (record.Position, error) {
	if at := c.idPositions[string(key)]; at > 0 && at >= c.forgotten {
		return at, nil
	}
	return c.ix.publishedID(key, c.forgotten)
}

// publishedID is like changeSet.idPosition, but ignores the batch that is being applied.
func (ix *Index) publishedID(key []byte, forgotten record.Position) (record.Position, error) {
	if at := ix.mu.newIDs.at[string(key)]; at > 0 && at >= forgotten {
		return at, nil
	}
	if !ix.filter.mayContain(key) {
		return 0, nil
	}
	at, err := writtenID(ix.mu.db, key)
	if at < forgotten {
		return 0, err
	}
	return at, err
}

// writtenID returns the position that the database stores for a deduplication ID, or 0.
func writtenID(db *leveldb.DB, key []byte) (record.Position, error) {
	value, err := db.Get(key, nil)
	if errors.Is(err, leveldb.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, classifyError(err)
	}
	d := fieldReader{b: value}
	at := record.Position(d.nextUvarint())
	return at, d.finishValue("position of a deduplication ID")
}

// applyForget expires the deduplication IDs below the position in a Forget record.
func (c *changeSet) applyForget(r record.Record) error {
	f, err := record.ParseForget(r.Body)
	if err != nil {
		return err
	}
	below := min(f.Below, r.Position)
	if below <= c.forgotten {
		return nil
	}
	goneFrom := func(ids []dedupEntry) {
		for _, r := range ids {
			if r.at >= c.forgotten && r.at < below {
				c.state.ids--
			}
		}
	}
	goneFrom(c.newIDs)
	goneFrom(c.ix.mu.newIDs.list)
	err = c.ix.writtenIDs(nil, c.forgotten, func(r dedupEntry) bool {
		if r.at >= below {
			return false
		}
		c.expiredIDs.Delete(r.key())
		c.expiredIDs.Delete(orderKey(r.at))
		c.state.ids--
		return true
	})
	c.forgotten = below
	return err
}

func (ix *Index) loadFilter() error {
	ix.filter.seed = maphash.MakeSeed()
	return ix.idsFrom(0, func(r dedupEntry) bool {
		ix.filter.add(r.key(), r.at)
		return true
	})
}

// publishIDs publishes the new and expired deduplication IDs. The caller holds Index.mu.
func (c *changeSet) publishIDs() {
	m := &c.ix.mu
	if m.forgotten < c.forgotten {
		m.forgotten = c.forgotten
		c.ix.filter.dropBelow(c.forgotten)
		kept := m.newIDs.list
		for len(kept) > 0 && kept[0].at < c.forgotten {
			kept = kept[1:]
		}
		m.newIDs.list = kept
		if err := c.expiredIDs.Replay(&c.ix.changed.ids); err != nil {
			panic("index: cannot decode an in-memory batch: " + err.Error())
		}
	}
	for _, r := range c.newIDs {
		if r.at >= c.forgotten {
			key := r.key()
			c.ix.filter.add(key, r.at)
			m.newIDs.list = append(m.newIDs.list, r)
			m.newIDs.at[string(key)] = r.at
		}
	}
}

// putIDs adds the unwritten changes to deduplication IDs to a database batch.
func (ix *Index) putIDs(kv *leveldb.Batch) {
	if err := ix.changed.ids.Replay(kv); err != nil {
		panic("index: cannot decode an in-memory batch: " + err.Error())
	}
	for _, r := range ix.mu.newIDs.list {
		kv.Put(r.key(), binary.AppendUvarint(nil, uint64(r.at)))
		kv.Put(orderKey(r.at), r.encode())
	}
}

// idsFrom calls yield for each retained deduplication ID, in log order from the given position. It
// stops when yield returns false.
func (ix *Index) idsFrom(from record.Position, yield func(dedupEntry) bool) error {
	ix.mu.RLock()
	from = max(from, ix.mu.forgotten, record.Position(ix.oldestID.Load()))
	unwritten := ix.mu.newIDs.list
	snap, err := ix.mu.db.GetSnapshot() // taken under the lock, so no ID is missed or repeated
	ix.mu.RUnlock()
	if err != nil {
		return fmt.Errorf("scan deduplication IDs: %w", err)
	}
	defer snap.Release()
	more := true
	err = ix.writtenIDs(snap, from, func(r dedupEntry) bool {
		more = yield(r)
		return more
	})
	if err != nil {
		return err
	}
	for i := 0; more && i < len(unwritten); i++ {
		if unwritten[i].at >= from {
			more = yield(unwritten[i])
		}
	}
	return nil
}

// writtenIDs is like idsFrom, but reads only the database. A nil snap reads the current state.
func (ix *Index) writtenIDs(snap *leveldb.Snapshot, from record.Position, yield func(dedupEntry) bool) error {
	keys := &util.Range{Start: orderKey(from), Limit: prefixEnd('o')}
	var it iterator.Iterator
	if snap != nil {
		it = snap.NewIterator(keys, &opt.ReadOptions{DontFillCache: true})
	} else {
		it = ix.mu.db.NewIterator(keys, &opt.ReadOptions{DontFillCache: true})
	}
	defer it.Release()
	for it.Next() {
		r, err := decodeDedupEntry(it.Key(), it.Value())
		if err != nil {
			return err
		}
		if !yield(r) {
			return nil
		}
	}
	if err := it.Error(); err != nil {
		return fmt.Errorf("scan deduplication IDs: %w", classifyError(err))
	}
	return nil
}

// DedupIDs returns the number of retained deduplication IDs.
func (ix *Index) DedupIDs() uint64 {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.mu.ids
}

// OldestDedupID returns the position of the oldest retained deduplication ID. ok is false if there
// is none. The result never decreases, so each call resumes from the previous result.
func (ix *Index) OldestDedupID() (at record.Position, ok bool, err error) {
	if ix.DedupIDs() == 0 {
		return 0, false, nil
	}
	err = ix.idsFrom(0, func(r dedupEntry) bool {
		at, ok = r.at, true
		return false
	})
	if ok {
		ix.raiseOldestID(at)
	}
	return at, ok, err
}

// raiseOldestID raises the lower bound for the position of the oldest deduplication ID, so that
// later scans skip the database's tombstones.
func (ix *Index) raiseOldestID(at record.Position) {
	for {
		was := ix.oldestID.Load()
		if was >= uint64(at) || ix.oldestID.CompareAndSwap(was, uint64(at)) {
			return
		}
	}
}

// DedupWindow limits the retained deduplication IDs. An ID expires when it exceeds any of the
// limits.
type DedupWindow struct {
	Count uint64          // maximum number of IDs
	Bytes record.Position // maximum distance from the oldest ID to the applied position, in bytes
	Since time.Time       // IDs from batches before this time expire
}

// DedupCutoff returns the position below which deduplication IDs fall outside the window, or 0 if
// all are inside it. It examines at most `limit` IDs, to keep the resulting [record.Forget] cheap.
func (ix *Index) DedupCutoff(w DedupWindow, limit int) (below record.Position, err error) {
	ix.mu.RLock()
	applied, n := ix.mu.applied, ix.mu.ids
	ix.mu.RUnlock()
	if n == 0 {
		return 0, nil
	}
	since := w.Since.UnixMilli()
	err = ix.idsFrom(0, func(r dedupEntry) bool {
		if n <= w.Count && applied-r.at <= w.Bytes && r.time >= since {
			return false
		}
		below = r.at + 1
		n--
		limit--
		return limit > 0
	})
	return below, err
}
