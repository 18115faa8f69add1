package index

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/syndtr/goleveldb/leveldb"
	ldberrors "github.com/syndtr/goleveldb/leveldb/errors"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/storage"
	"github.com/syndtr/goleveldb/leveldb/util"

	"baton/store/record"
	"baton/store/vfs"
)

// Errors returned by this package. Test for them with errors.Is.
var (
	// ErrCorrupt means that the index is corrupt. Wipe it and apply the log again.
	ErrCorrupt = errors.New("the index is corrupt")
	// ErrGap means that the batches do not start at the applied position.
	ErrGap = errors.New("cannot apply a non-contiguous batch")
	// ErrRecord means that a record cannot be decoded or applied. No later record may be applied.
	ErrRecord = errors.New("cannot apply record")
)

// QueueInfo describes a queue as of the applied position.
type QueueInfo struct {
	Name string
	ID   uint64          // identifies the queue in database keys; assigned from 1 upwards
	Next record.Sequence // sequence of the next enqueued message
	// Head is a lower bound for the sequence number of the oldest message in the queue.
	Head     record.Sequence
	Depth    uint64 // number of messages in the queue
	Bytes    uint64 // total size of the queued messages; see Entry.Size
	Enqueued uint64 // total number of messages enqueued
	Acked    uint64 // total number of messages acknowledged
	// Duplicates is the number of copies for this queue that were dropped because their send was a
	// duplicate.
	Duplicates uint64
}

// exists reports whether the queue has an ID. A queue that is deleted or not yet published has none.
func (q *QueueInfo) exists() bool { return q.ID != 0 }

// mayHold reports whether a sequence number is in the range of the queued messages. That message may
// already be acknowledged.
func (q *QueueInfo) mayHold(seq record.Sequence) bool { return seq >= q.Head && seq < q.Next }

// Entry describes a queued message and the location of its log record.
type Entry struct {
	Sequence     record.Sequence
	Position     record.Position
	Size         int   // size of the message's record in bytes, plus that of its shared body
	Stored       int64 // time of the batch that added the message to its queue, in Unix milliseconds
	Deadline     int64 // message deadline in Unix milliseconds; 0 means none
	Redeliveries uint32
	// BodyDistance is Position minus the position of the shared body, or 0 for a plain record.
	BodyDistance uint32
}

// BodyPosition returns the position of the entry's shared body, or 0 for a plain record.
func (e Entry) BodyPosition() record.Position {
	if e.BodyDistance == 0 {
		return 0
	}
	return e.Position - record.Position(e.BodyDistance)
}

// Point is the running hash of the log (record.Chain) at a position.
type Point struct {
	Position record.Position
	Chain    uint64
}

// state holds the global counters that are saved with every database write.
type state struct {
	applied record.Position
	epoch   record.Epoch // epoch of the last applied batch
	chain   uint64
	queues  uint64          // number of queue IDs assigned
	deleted uint64          // number of deleted queues
	floor   record.Sequence // first sequence number of a new queue; above those of all deleted queues
	ids     uint64          // number of retained deduplication IDs
	idBytes uint64          // total length of those IDs
	ignored uint64          // number of acknowledgements for messages that did not exist
	sends   sendCounters
	// forgotten is the position below which all deduplication IDs have expired. The database may still hold some.
	forgotten record.Position
}

type epochStart struct {
	record.EpochStart
	epoch record.Epoch
}

// Index is an open index. Calls of Apply, InitFromBase, StartSegment, ForgetBelow and Close must be
// serialized. All other methods are safe for concurrent use.
type Index struct {
	// OnCorruption, if not nil, is called once, by the goroutine that marks the index as corrupt. It
	// must not block. Set it before the first use of the index.
	OnCorruption func(error)
	// Interrupted, if not nil, is called between the change sets of one [Index.Apply]. If it returns true, Apply returns
	// nil without applying the remaining batches. Set it before the first use of the index.
	Interrupted func() bool

	reading    sync.RWMutex          // held by Read, and exclusively to close the database; acquire before mu
	corruption atomic.Pointer[error] // nil unless the index is marked as corrupt
	lastWrite  []byte                // marker of the last database write; owned by Apply

	storage *fileStorage
	blocks  *blockCache   // only Apply uses the block cache
	lists   scratchLists  // slices that Apply reuses between change sets
	readIDs []dedupEntry  // the deduplication IDs that idAt has read last; owned by Apply
	trim    *Trim         // last trim, set by InitFromBase; nil if built from an untrimmed log
	steps   atomic.Uint64 // see Steps

	// The following fields track how far the database lags behind the applied position. They are
	// owned by Apply.
	written      record.Position // applied position as of the last database write
	synced       record.Position // applied position as of the last database sync
	deletedBelow record.Position // the database has no page of deduplication IDs that ends below this position
	unwritten    int             // number of unwritten blocks
	rewrites     int             // number of blocks for which needsRewrite is true
	changed      struct {        // there are unwritten changes outside blocks and mu.pending
		queues     map[string]*queue // changed queues by name; ID 0 marks a deletion
		spans      map[record.Position]struct{}
		expiredIDs int // number of deduplication IDs that have expired
	}
	failed error // write error; the database is unusable until Reopen

	mu struct {
		sync.RWMutex
		db *leveldb.DB // Reopen replaces the database handle
		state
		queues  map[string]*queue
		names   map[uint64]string // queue names by ID
		totals  queueTotals
		start   *epochStart // last applied epoch-start record, or nil
		subs    map[subscriptionID]Subscription
		skips   []Skipped // skipped batches; copy-on-write
		paused  []string  // sorted names of paused queues; copy-on-write
		spans   []span    // live data per segment, in ascending order
		points  hashSamples
		idTable idTable // all retained deduplication IDs

		registrations map[string]record.Record // by database key; see registration.go

		snapshots []*QueueSnapshot // snapshots that have not been released

		unwritten map[uint64][]*block           // unwritten blocks by queue ID, sorted by block number
		reads     *readCache                    // stored blocks; replaced after each database write
		pending   *pendingWrites                // unwritten keys; replaced after each database write
		newIDs    []dedupEntry                  // unwritten deduplication IDs in log order; readers keep subslices
		bodies    map[record.Position]bodyUsage // unwritten reference counts of shared bodies
	}
}

// Open opens or creates the index in a directory. The caller must close it. After [ErrCorrupt],
// call [Wipe] and open it again.
func Open(fsys vfs.FS, dir string) (*Index, error) {
	if err := vfs.MkdirAll(fsys, dir); err != nil {
		return nil, fmt.Errorf("create index directory: %w", err)
	}
	return openStorage(&fileStorage{fs: fsys, dir: dir})
}

// openStorage opens the database and loads the in-memory state from it. It returns ErrCorrupt as Open does.
func openStorage(storage *fileStorage) (*Index, error) {
	db, err := openDB(storage)
	if err != nil {
		return nil, fmt.Errorf("open index: %w", err)
	}
	ix := &Index{storage: storage, blocks: newBlockCache()}
	ix.mu.db = db
	ix.markWritten() // creates the empty maps of unwritten changes
	err = ix.loadWriteMarkers()
	if err == nil {
		err = ix.loadState()
	}
	if err == nil {
		err = ix.loadIDs()
	}
	if err != nil {
		db.Close()
		return nil, fmt.Errorf("load index: %w", err)
	}
	return ix, nil
}

// openDB opens goleveldb. It returns vfs.ErrFull if the disk has no space for the manifest, and ErrCorrupt
// for a damaged database.
func openDB(storage *fileStorage) (*leveldb.DB, error) {
	storage.manifestFull.Store(false)
	db, err := leveldb.Open(storage, &opt.Options{
		Strict:                 opt.StrictAll, // verifies every checksum, and skips no invalid data
		ReadOnly:               storage.readOnly,
		WriteBuffer:            8 << 20,
		BlockCacheCapacity:     4 << 20, // small, because the page cache and blockCache also hold the data
		OpenFilesCacheCapacity: 128,
		DisableSeeksCompaction: true,
		// Keep the number of goleveldb levels low, because each level adds a compaction step to
		// every deletion. Level 2 (300 MiB) holds about 60 million messages. Level 1 is small,
		// because every level-0 compaction rewrites all of it.
		CompactionTotalSize:           3 << 20,
		CompactionTotalSizeMultiplier: 100,
	})
	if err != nil && storage.manifestFull.Load() {
		return nil, fmt.Errorf("write the manifest: %w", vfs.ErrFull)
	}
	return db, classifyError(err)
}

// Reopen reopens the database after a failed write, for example once a full disk has space again.
// Unwritten changes are still in memory, so the content of the index is unchanged. It returns
// [ErrCorrupt] as Open does. After any error, reads fail until a later Reopen succeeds.
func (ix *Index) Reopen() error {
	ix.reading.Lock()
	defer ix.reading.Unlock()
	ix.mu.Lock() // block readers instead of letting them fail
	defer ix.mu.Unlock()
	ix.mu.db.Close() // ignore the error, because the database has already failed
	db, err := openDB(ix.storage)
	if err != nil {
		return fmt.Errorf("reopen index: %w", err)
	}
	ix.mu.db = db
	markersErr := ix.loadWriteMarkers()
	writtenErr := ix.checkWritten()
	if err := cmp.Or(markersErr, writtenErr); err != nil {
		return fmt.Errorf("reopen index: %w", err)
	}
	ix.failed = nil
	return nil
}

// readStoredState returns the state in the database, or the zero state if the database has none.
func (ix *Index) readStoredState() (state, error) {
	value, err := ix.mu.db.Get(stateKey, nil)
	if errors.Is(err, leveldb.ErrNotFound) {
		return state{}, nil
	}
	if err != nil {
		return state{}, err
	}
	return decodeState(value)
}

// checkWritten verifies that the reopened database contains all successful writes. It may also
// contain the failed write.
func (ix *Index) checkWritten() error {
	stored, err := ix.readStoredState()
	if err != nil {
		return classifyError(err)
	}
	endsAtLastWrite := stored.applied == ix.written
	hasFailedWrite := stored.applied == ix.mu.applied
	if !endsAtLastWrite && !hasFailedWrite {
		return fmt.Errorf("%w: the stored position is %d, expected %d (applied: %d)", ErrCorrupt, stored.applied, ix.written, ix.mu.applied)
	}
	return nil
}

// IsMissing reports whether a directory holds no index, or does not exist. It returns false after an I/O error.
func IsMissing(fsys vfs.FS, dir string) bool {
	_, err := fsys.Stat(filepath.Join(dir, currentFile))
	return errors.Is(err, fs.ErrNotExist)
}

// Wipe durably removes the index in a directory.
func Wipe(fsys vfs.FS, dir string) error {
	infos, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("list index: %w", err)
	}
	// Remove CURRENT first, so that the remaining files are never opened as an index.
	slices.SortStableFunc(infos, func(a, b vfs.Info) int {
		return cmp.Compare(wipeOrder(a.Name), wipeOrder(b.Name))
	})
	for _, info := range infos {
		if info.Dir {
			continue // subdirectories are not part of the index
		}
		if err := fsys.Remove(filepath.Join(dir, info.Name)); err != nil {
			return fmt.Errorf("delete index: %w", err)
		}
		if info.Name == currentFile {
			if err := fsys.SyncDir(dir); err != nil {
				return fmt.Errorf("delete index: %w", err)
			}
		}
	}
	if err := fsys.SyncDir(dir); err != nil {
		return fmt.Errorf("delete index: %w", err)
	}
	return nil
}

// wipeOrder returns a sort key that puts CURRENT before all other files.
func wipeOrder(name string) int {
	if name == currentFile {
		return 0
	}
	return 1
}

// classifyError wraps goleveldb's corruption errors and missing files in ErrCorrupt.
func classifyError(err error) error {
	if err == nil {
		return nil
	}
	var databaseErr *ldberrors.ErrCorrupted
	var storageErr *storage.ErrCorrupted
	corrupt := errors.As(err, &databaseErr) || errors.As(err, &storageErr)
	if corrupt || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return err
}

// loadState loads the counters, queues and other in-memory tables from the database. A database
// without a state key is an empty index.
func (ix *Index) loadState() error {
	published := &ix.mu
	published.queues = map[string]*queue{}
	published.names = map[uint64]string{}
	published.subs = map[subscriptionID]Subscription{}
	published.registrations = map[string]record.Record{}

	value, err := ix.mu.db.Get(stateKey, nil)
	if errors.Is(err, leveldb.ErrNotFound) {
		return nil
	}
	if err != nil {
		return classifyError(err)
	}
	published.state, err = decodeState(value)
	if err != nil {
		return err
	}
	ix.written = published.applied
	ix.synced = published.applied
	published.points.add(published.applied, published.chain)

	loaders := []func() error{
		ix.loadEpochStart,
		ix.loadTrim,
		ix.loadSubscriptions,
		ix.loadRegistrations,
		ix.loadSpans,
		ix.loadSkips,
		ix.loadPaused,
		ix.loadQueues,
	}
	for _, load := range loaders {
		if err := load(); err != nil {
			return err
		}
	}
	return nil
}

// loadEpochStart loads the last epoch-start record, if the database has one.
func (ix *Index) loadEpochStart() error {
	value, err := ix.mu.db.Get(epochStartKey, nil)
	if errors.Is(err, leveldb.ErrNotFound) {
		return nil
	}
	if err != nil {
		return classifyError(err)
	}
	ix.mu.start, err = decodeEpochStart(value)
	return classifyError(err)
}

// loadEach calls load for each database key with a prefix. It ignores unwritten changes.
func (ix *Index) loadEach(prefix byte, load func(key, value []byte) error) error {
	it := ix.mu.db.NewIterator(util.BytesPrefix([]byte{prefix}), &opt.ReadOptions{DontFillCache: true})
	defer it.Release()
	for it.Next() {
		if err := load(it.Key(), it.Value()); err != nil {
			return err
		}
	}
	return classifyError(it.Error())
}

// loadQueues loads all queues and checks their IDs and their number against the index state.
func (ix *Index) loadQueues() error {
	highestID := ix.mu.state.queues
	err := ix.loadEach(prefixQueue, func(key, value []byte) error {
		q, err := decodeQueue(string(key[1:]), value)
		if err != nil {
			return err
		}
		if q.ID == 0 || q.ID > highestID {
			return fmt.Errorf("%w: queue %q has invalid ID %d (highest ID: %d)", ErrCorrupt, q.Name, q.ID, highestID)
		}
		ix.addQueue(&queue{QueueInfo: *q})
		return nil
	})
	if err != nil {
		return err
	}

	want := highestID - ix.mu.state.deleted
	queues, ids := len(ix.mu.queues), len(ix.mu.names)
	if uint64(queues) != want || ids != queues {
		return fmt.Errorf("%w: found %d queues with %d IDs, expected %d", ErrCorrupt, queues, ids, want)
	}
	return nil
}

// Close writes the unwritten changes and closes the database. It does not sync.
func (ix *Index) Close() error {
	err := ix.writeChanges()
	ix.reading.Lock()
	defer ix.reading.Unlock()
	return errors.Join(err, ix.mu.db.Close())
}

// Applied returns the applied position and the running hash of the log at that position.
func (ix *Index) Applied() (record.Position, uint64) {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.mu.applied, ix.mu.chain
}

// AppliedEpoch returns the epoch of the last applied batch, 0 if none.
func (ix *Index) AppliedEpoch() record.Epoch {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.mu.epoch
}

// Points returns up to 256 recent samples of the running hash in ascending order. Recent samples
// are one batch apart, and older ones about 1 MiB. Nodes with the same log sample the same
// positions, so they can compare hashes.
func (ix *Index) Points() []Point {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.mu.points.all()
}

// LastEpochStart returns the most recently applied epoch-start record and its epoch. The last
// result is false if there is none.
func (ix *Index) LastEpochStart() (record.EpochStart, record.Epoch, bool) {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	s := ix.mu.start
	if s == nil {
		return record.EpochStart{}, 0, false
	}
	e := s.EpochStart
	e.Members = maps.Clone(e.Members)
	return e, s.epoch, true
}

// Queues returns all queues, sorted by name.
func (ix *Index) Queues() []QueueInfo {
	out := ix.UnsortedQueues()
	slices.SortFunc(out, func(a, b QueueInfo) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// UnsortedQueues returns all queues in any order. It is much faster than [Index.Queues].
func (ix *Index) UnsortedQueues() []QueueInfo {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	out := make([]QueueInfo, 0, len(ix.mu.queues))
	for _, q := range ix.mu.queues {
		out = append(out, q.QueueInfo)
	}
	return out
}

// Queue returns the named queue and reports whether it exists.
func (ix *Index) Queue(name string) (QueueInfo, bool) {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	q := ix.mu.queues[name]
	if q == nil {
		return QueueInfo{}, false
	}
	return q.QueueInfo, true
}
