package index

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"

	"baton/store/record"
)

// Thresholds for writing the accumulated changes to the database. Higher values avoid more writes
// for short-lived messages, but lengthen the replay after a crash.
const (
	writeLogBytes   record.Position = 8 << 20  // bytes of log applied since the last write
	writeBlocks                     = 1024     // number of new or deleted blocks, not counting one per queue
	writeRewrites                   = 1 << 14  // number of stored blocks that have changed
	writeQueues                     = 1 << 14  // number of changed queues
	rewriteLogBytes                 = 8 << 10  // log bytes per changed queue or block; used if the total exceeds writeLogBytes
	writePending                    = 1 << 20  // bytes of pending keys and values
	rewritePending                  = 512      // pending bytes per changed block; used if the total exceeds writePending
	writeIDs                        = 1 << 14  // number of new deduplication IDs
	writeExpiredIDs                 = 1 << 15  // number of expired deduplication IDs
	writeBodies                     = 1 << 14  // number of shared bodies with a changed reference count
	syncLogBytes    record.Position = 64 << 20 // bytes of log between database syncs
)

// newBatch returns a database batch with an initial capacity in bytes. Its buffer doubles when it is
// full. By default, goleveldb grows a large batch in constant steps, which takes quadratic time.
func newBatch(capacity int) *leveldb.Batch {
	return leveldb.MakeBatchWithConfig(&leveldb.BatchConfig{InitialCapacity: capacity, GrowLimit: math.MaxInt})
}

// writeIfDue writes the accumulated changes to the database if they have reached a threshold.
func (ix *Index) writeIfDue() error {
	if !ix.writeDue() {
		return nil
	}
	return ix.writeChanges()
}

// writeDue reports whether the unwritten changes have reached one of the write thresholds.
func (ix *Index) writeDue() bool {
	// Each write stores every changed queue and block again, so many of them allow more changes between writes.
	// Otherwise a removal in random order would rewrite a whole block for each message.
	changedQueues := len(ix.changed.queues)
	logLimit := max(writeLogBytes, record.Position(max(changedQueues, ix.rewrites))*rewriteLogBytes)
	logLimit = min(logLimit, syncLogBytes)
	unwrittenLog := ix.mu.applied - ix.written
	extraBlocks := ix.unwritten - max(len(ix.mu.unwritten), ix.rewrites) // one block per queue is not counted
	pendingLimit := max(writePending, ix.rewrites*rewritePending)
	newIDs := len(ix.mu.newIDs)
	expiredIDs := ix.changed.expiredIDs
	changedBodies := len(ix.mu.bodies)

	return unwrittenLog >= logLimit ||
		extraBlocks >= writeBlocks ||
		ix.rewrites >= writeRewrites ||
		changedQueues >= writeQueues ||
		ix.mu.pending.Size() >= pendingLimit ||
		newIDs >= writeIDs ||
		expiredIDs >= writeExpiredIDs ||
		changedBodies >= writeBodies
}

// writeChanges atomically writes all unwritten changes to the database. After an error the index
// stays readable, but needs Reopen before the next write.
func (ix *Index) writeChanges() error {
	if ix.failed != nil {
		return ix.failed
	}
	// No lock is needed, because only Apply modifies these fields.
	unchanged := ix.mu.applied == ix.written && ix.mu.pending.Len() == 0 && len(ix.changed.spans) == 0
	if unchanged {
		return nil
	}

	kv := newBatch(ix.estimateWriteSize())
	ix.mu.pending.addTo(kv)
	if err := ix.putIDs(kv); err != nil {
		return fmt.Errorf("delete expired deduplication IDs: %w", classifyError(err))
	}
	ix.putBodies(kv)
	ix.putBlocks(kv)
	ix.putQueues(kv)
	ix.putSpans(kv)
	kv.Put(stateKey, ix.mu.state.encode())

	sync := ix.mu.applied-ix.synced >= syncLogBytes
	if err := ix.writeBatch(kv, &opt.WriteOptions{Sync: sync}); err != nil {
		ix.failed = fmt.Errorf("write index: %w", classifyError(err))
		return ix.failed
	}
	ix.written = ix.mu.applied
	ix.deletedBelow = ix.mu.forgotten
	if sync {
		ix.synced = ix.written
	}
	ix.markWritten()
	return nil
}

// estimateWriteSize returns the approximate size in bytes of the next database write.
func (ix *Index) estimateWriteSize() int {
	const bytesPerBlock, bytesPerQueue, bytesPerID = 160, 64, 80
	blocks := bytesPerBlock * ix.unwritten
	queues := bytesPerQueue * len(ix.changed.queues)
	ids := bytesPerID * len(ix.mu.newIDs)
	return blocks + queues + ids + ix.mu.pending.Size()
}

// putQueues adds the changed and the deleted queues to a database write.
func (ix *Index) putQueues(kv *leveldb.Batch) {
	names := slices.Sorted(maps.Keys(ix.changed.queues)) // goleveldb inserts sorted keys twice as fast
	for _, name := range names {
		if q := ix.changed.queues[name]; q.exists() {
			kv.Put(queueKey(name), q.encode())
		} else {
			kv.Delete(queueKey(name))
		}
	}
}

// putBlocks adds the unwritten blocks to a database write. It deletes the empty ones.
func (ix *Index) putBlocks(kv *leveldb.Batch) {
	var key, value []byte
	for _, queue := range slices.Sorted(maps.Keys(ix.mu.unwritten)) {
		for _, b := range ix.mu.unwritten[queue] {
			key = appendBlockKey(key[:0], b.blockID)
			if b.present == 0 {
				kv.Delete(key)
				continue
			}
			value = b.appendTo(value[:0])
			kv.Put(key, value) // Put copies the key and value
		}
	}
}

// markWritten clears the record of unwritten changes after a successful database write. It also evicts
// the written blocks that are full or empty.
func (ix *Index) markWritten() {
	ix.mu.Lock()
	defer ix.mu.Unlock()
	for _, list := range ix.mu.unwritten {
		for _, b := range list {
			b.unwritten = false
			empty := b.present == 0
			b.stored = !empty
			if len(b.list) == blockSize || empty {
				ix.blocks.drop(b) // a full or empty block is unlikely to be needed soon
			}
		}
	}
	for _, q := range ix.changed.queues {
		q.unwritten = false
	}
	ix.blocks.busy = len(ix.mu.unwritten)
	ix.blocks.kept = 0
	ix.unwritten = 0
	ix.rewrites = 0
	ix.mu.unwritten = make(map[uint64][]*block, ix.blocks.busy)
	ix.mu.reads = &readCache{}
	ix.mu.pending = newPendingWrites()
	ix.mu.bodies = map[record.Position]bodyUsage{}
	ix.mu.newIDs = nil
	ix.changed.queues = make(map[string]*queue, ix.blocks.busy)
	ix.changed.spans = map[record.Position]struct{}{}
	ix.changed.expiredIDs = 0
}
