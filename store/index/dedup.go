package index

import (
	"cmp"
	"fmt"
	"slices"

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
	if at := c.idPositions[id]; at != 0 && at >= c.forgotten {
		return at, nil
	}
	for at := range c.ix.mu.idTable.candidates(id) {
		if at < c.forgotten { // the table keeps the IDs that this change set has expired
			continue
		}
		found, err := c.ix.idAt(at)
		if err != nil {
			return 0, err
		}
		if found == id {
			return at, nil
		}
	}
	return 0, nil
}

// readAheadIDs is the number of deduplication IDs that a lookup reads from the database. Duplicates usually arrive in
// the order of their first sends.
const readAheadIDs = 32

// idAt returns the retained deduplication ID at a position. Only Apply may call it.
func (ix *Index) idAt(at record.Position) (string, error) {
	for _, ids := range [][]dedupEntry{ix.mu.newIDs, ix.readIDs} {
		if i, found := searchIDs(ids, at); found {
			return ids[i].id, nil
		}
	}
	ix.readIDs = ix.readIDs[:0]
	err := writtenIDs(ix.mu.db, at, func(entry dedupEntry) bool {
		ix.readIDs = append(ix.readIDs, entry)
		return len(ix.readIDs) < readAheadIDs
	})
	if err != nil {
		return "", err
	}
	if len(ix.readIDs) == 0 || ix.readIDs[0].at != at {
		return "", fmt.Errorf("%w: the deduplication ID at position %d is missing", ErrCorrupt, at)
	}
	return ix.readIDs[0].id, nil
}

// searchIDs returns the index of the first ID at or above a position, and reports whether it is at that position.
func searchIDs(ids []dedupEntry, at record.Position) (int, bool) {
	return slices.BinarySearchFunc(ids, at, func(entry dedupEntry, at record.Position) int { return cmp.Compare(entry.at, at) })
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

	expire := func(entry dedupEntry) bool {
		if entry.at >= below {
			return false
		}
		c.expiredIDs = append(c.expiredIDs, entry)
		c.state.ids--
		c.state.idBytes -= uint64(len(entry.id))
		return true
	}
	if err := c.ix.idsFrom(c.forgotten, expire); err != nil {
		return err
	}
	first, _ := searchIDs(c.newIDs, below)
	for _, entry := range c.newIDs[:first] {
		c.state.ids--
		c.state.idBytes -= uint64(len(entry.id))
	}
	c.newIDs = c.newIDs[first:]
	c.forgotten = below
	return nil
}

// loadIDs fills the table with all retained deduplication IDs.
func (ix *Index) loadIDs() error {
	published := &ix.mu
	published.idTable = newIDTable(int(published.ids))
	return ix.idsFrom(0, func(entry dedupEntry) bool {
		if published.idTable.count == 0 {
			published.forgotten = entry.at // format 10 does not store this bound, which lets scans skip deleted keys
			ix.deletedBelow = entry.at
		}
		published.idTable.add(entry)
		return true
	})
}

// publishIDs publishes the new and expired deduplication IDs. The caller holds Index.mu.
func (c *changeSet) publishIDs() {
	published := &c.ix.mu
	for _, entry := range c.expiredIDs {
		published.idTable.remove(entry)
	}
	for _, entry := range c.newIDs {
		published.idTable.add(entry)
	}
	first, _ := searchIDs(published.newIDs, c.forgotten)
	published.newIDs = append(published.newIDs[first:], c.newIDs...)
	c.ix.changed.expiredIDs += len(c.expiredIDs)
}

// idsFrom calls yield for each retained deduplication ID, in log order from the given position. It
// stops when yield returns false.
func (ix *Index) idsFrom(from record.Position, yield func(dedupEntry) bool) error {
	ix.mu.RLock()
	from = max(from, ix.mu.forgotten)
	unwritten := ix.mu.newIDs
	snap, err := ix.mu.db.GetSnapshot() // taken under the lock, so no ID is missed
	ix.mu.RUnlock()
	if err != nil {
		return fmt.Errorf("scan deduplication IDs: %w", err)
	}
	defer snap.Release()
	more := true
	err = writtenIDs(snap, from, func(entry dedupEntry) bool {
		from = entry.at + 1 // during a database write, an ID can be both written and unwritten
		more = yield(entry)
		return more
	})
	if err != nil || !more {
		return err
	}
	first, _ := searchIDs(unwritten, from)
	for _, entry := range unwritten[first:] {
		if !yield(entry) {
			break
		}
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
// is none.
func (ix *Index) OldestDedupID() (at record.Position, ok bool, err error) {
	if ix.DedupIDs() == 0 {
		return 0, false, nil
	}
	err = ix.idsFrom(0, func(entry dedupEntry) bool {
		at = entry.at
		ok = true
		return false
	})
	return at, ok, err
}
