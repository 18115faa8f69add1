package index

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/iterator"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/util"

	"baton/store/record"
)

// dedupEntry is a retained deduplication ID.
type dedupEntry struct {
	at   record.Position // position of the record that introduced or moved the ID
	time int64           // time of the send's batch in Unix milliseconds
	// sends is the value of state.sends after the send. Only its difference from the current value is
	// the same on all nodes.
	sends sendCounters
	id    string
}

// sendCounters counts the traffic that ages deduplication IDs. A send counts once, regardless of its
// number of copies. The counters may wrap around.
type sendCounters struct {
	ids   uint64 // deduplication IDs
	bytes uint64 // size of the enqueue records and shared bodies
}

func (c sendCounters) minus(d sendCounters) sendCounters {
	return sendCounters{c.ids - d.ids, c.bytes - d.bytes}
}

// idKey returns the database key for looking up a deduplication ID by value.
func idKey(id string) []byte {
	key := make([]byte, 0, 1+len(id))
	key = append(key, prefixID)
	return append(key, id...)
}

// orderKey returns the database key that orders deduplication IDs by log position.
func orderKey(at record.Position) []byte {
	return binary.BigEndian.AppendUint64([]byte{prefixIDOrder}, uint64(at))
}

func (entry dedupEntry) encode() []byte {
	b := binary.AppendVarint(make([]byte, 0, 24+len(entry.id)), entry.time)
	b = appendUvarints(b, entry.sends.ids, entry.sends.bytes)
	return append(b, entry.id...)
}

func decodeDedupEntry(key, value []byte) (dedupEntry, error) {
	if len(key) != positionKeySize {
		return dedupEntry{}, fmt.Errorf("%w: invalid deduplication key of %d bytes", ErrCorrupt, len(key))
	}
	d := fieldReader{b: value}
	entry := dedupEntry{at: record.Position(binary.BigEndian.Uint64(key[1:])), time: d.nextSigned()}
	entry.sends = sendCounters{d.nextUvarint(), d.nextUvarint()}
	entry.id = string(d.b) // the ID takes the rest of the value
	d.b = nil
	return entry, d.finishValue("id")
}

// unwrittenIDs holds the deduplication IDs that are not yet in the database. IDs below
// Index.mu.forgotten have expired, even if they are still stored here or in the database.
type unwrittenIDs struct {
	list []dedupEntry               // ascending by position; readers keep subslices of it
	at   map[string]record.Position // position of each ID
}

// deduplicateSend reports whether the send in the given enqueue record or shared body is a duplicate. If
// not, it retains the deduplication ID of the send. It also advances c.sends.
func (c *changeSet) deduplicateSend(at record.Position, size int, m *record.Message) (duplicate bool, err error) {
	c.sends.bytes += uint64(size)
	if !m.Deduplicates() {
		return false, nil
	}
	c.sends.ids++
	duplicate, err = c.retainID(dedupEntry{
		at:    at,
		time:  c.time,
		sends: c.sends,
		id:    m.DedupID,
	})
	if duplicate { // a duplicate adds no ID
		c.sends.ids--
	}
	return duplicate, err
}

// applyMoveID retains an ID at its new position and with its old age.
func (c *changeSet) applyMoveID(r record.Record) error {
	m, err := record.ParseMoveID(r.Body)
	if err != nil {
		return err
	}
	age := sendCounters{ids: m.IDs, bytes: m.Bytes}
	_, err = c.retainID(dedupEntry{
		at:    r.Position,
		time:  m.Time,
		sends: c.sends.minus(age),
		id:    m.ID,
	})
	return err
}

// retainID adds an ID, or marks its record as a no-op if the ID is known. During a replay of a trimmed
// log, it also consults Trim.NoOps, because the first record with the ID may have been trimmed.
func (c *changeSet) retainID(entry dedupEntry) (known bool, err error) {
	existing, err := c.idPosition(entry.id)
	if err != nil {
		return false, err
	}
	isRetained := existing != 0
	if isRetained || c.ix.trim.isNoOp(entry.at) {
		c.markNoOp(entry.at, existing)
		return true, nil
	}
	c.idPositions[entry.id] = entry.at
	c.newIDs = append(c.newIDs, entry)
	c.state.ids++
	c.state.idBytes += uint64(len(entry.id))
	return false, nil
}

// idPosition returns the position of a deduplication ID, or 0 if the ID is not retained.
func (c *changeSet) idPosition(id string) (record.Position, error) {
	ix := c.ix
	unwrittenAt := max(c.idPositions[id], ix.mu.newIDs.at[id]) // 0 if neither map has the ID
	if unwrittenAt > 0 && unwrittenAt >= c.forgotten {
		return unwrittenAt, nil
	}
	if !ix.filter.mayContain(id) {
		return 0, nil
	}
	at, err := writtenID(ix.mu.db, idKey(id))
	if err != nil {
		return 0, err
	}
	if at < c.forgotten { // the database may still hold an expired ID
		return 0, nil
	}
	return at, nil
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
	forget, err := record.ParseForget(r.Body)
	if err != nil {
		return err
	}
	below := min(forget.Below, r.Position)
	if below <= c.forgotten {
		return nil
	}

	// Subtract the expired IDs that are not yet written to the database.
	subtractExpired := func(ids []dedupEntry) {
		for _, entry := range ids {
			if entry.at >= c.forgotten && entry.at < below {
				c.state.ids--
				c.state.idBytes -= uint64(len(entry.id))
			}
		}
	}
	subtractExpired(c.newIDs)
	subtractExpired(c.ix.mu.newIDs.list)

	// Subtract the expired IDs in the database, and collect them for deletion.
	err = c.ix.writtenIDs(nil, c.forgotten, func(entry dedupEntry) bool { // nil reads the database without a snapshot
		if entry.at >= below {
			return false
		}
		c.expiredIDs = append(c.expiredIDs, entry)
		c.state.ids--
		c.state.idBytes -= uint64(len(entry.id))
		return true
	})
	c.forgotten = below
	return err
}

// loadFilter fills the Bloom filter with all retained deduplication IDs.
func (ix *Index) loadFilter() error {
	ix.filter.seed = maphash.MakeSeed()
	return ix.idsFrom(0, func(entry dedupEntry) bool {
		ix.filter.add(entry.id, entry.at)
		return true
	})
}

// publishIDs publishes the new and expired deduplication IDs. The caller holds Index.mu.
func (c *changeSet) publishIDs() {
	published := &c.ix.mu
	if published.forgotten < c.forgotten {
		published.forgotten = c.forgotten
		c.ix.filter.dropBelow(c.forgotten)
		kept := published.newIDs.list
		for len(kept) > 0 && kept[0].at < c.forgotten {
			kept = kept[1:]
		}
		published.newIDs.list = kept
		c.ix.changed.ids = append(c.ix.changed.ids, c.expiredIDs...)
	}
	for _, entry := range c.newIDs {
		if entry.at >= c.forgotten {
			c.ix.filter.add(entry.id, entry.at)
			published.newIDs.list = append(published.newIDs.list, entry)
			published.newIDs.at[entry.id] = entry.at
		}
	}
}

// putIDs adds the unwritten changes to deduplication IDs to a database batch.
func (ix *Index) putIDs(kv *leveldb.Batch) {
	for _, entry := range ix.changed.ids {
		kv.Delete(idKey(entry.id))
		kv.Delete(orderKey(entry.at))
	}
	for _, entry := range ix.mu.newIDs.list {
		kv.Put(idKey(entry.id), binary.AppendUvarint(nil, uint64(entry.at)))
		kv.Put(orderKey(entry.at), entry.encode())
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
	err = ix.writtenIDs(snap, from, func(entry dedupEntry) bool {
		more = yield(entry)
		return more
	})
	if err != nil {
		return err
	}
	if !more {
		return nil
	}
	for _, entry := range unwritten {
		if entry.at >= from && !yield(entry) {
			break
		}
	}
	return nil
}

// writtenIDs is like idsFrom, but reads only the database. A nil snap reads the current state.
func (ix *Index) writtenIDs(snap *leveldb.Snapshot, from record.Position, yield func(dedupEntry) bool) error {
	keys := &util.Range{Start: orderKey(from), Limit: prefixEnd(prefixIDOrder)}
	var it iterator.Iterator
	if snap != nil {
		it = snap.NewIterator(keys, &opt.ReadOptions{DontFillCache: true})
	} else {
		it = ix.mu.db.NewIterator(keys, &opt.ReadOptions{DontFillCache: true})
	}
	defer it.Release()
	for it.Next() {
		entry, err := decodeDedupEntry(it.Key(), it.Value())
		if err != nil {
			return err
		}
		if !yield(entry) {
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

// MoveIDOverhead is the usual size in bytes of a [record.MoveID] record without its ID.
const MoveIDOverhead = record.RecordHeaderSize + 16

// DedupBytes returns about how many bytes of log it takes to move all retained deduplication IDs.
func (ix *Index) DedupBytes() uint64 {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.mu.idBytes + ix.mu.ids*MoveIDOverhead
}

// OldestDedupID returns the position of the oldest retained deduplication ID. ok is false if there
// is none. The result never decreases, so each call resumes from the previous result.
func (ix *Index) OldestDedupID() (at record.Position, ok bool, err error) {
	if ix.DedupIDs() == 0 {
		return 0, false, nil
	}
	err = ix.idsFrom(0, func(entry dedupEntry) bool {
		at = entry.at
		ok = true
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
		current := ix.oldestID.Load()
		if current >= uint64(at) || ix.oldestID.CompareAndSwap(current, uint64(at)) {
			return
		}
	}
}
