package store

import (
	"runtime"
	"sync"
	"unsafe"
	"weak"

	"baton/store/record"
	"baton/store/wal"
)

// bodyCache lets all readers of a shared body use one copy of it, which is read and verified once.
// The cache holds only weak pointers to the bodies. It needs no size limit, because the garbage
// collector frees each body that no reader uses.
//
// A cache is valid until its log is truncated or replaced.
type bodyCache struct {
	log     *wal.Log
	entries sync.Map // record.Position to *cachedBody
}

type cachedBody struct {
	sync.Mutex                    // held during the read, so that concurrent readers wait for its result
	shared     record.SharedBody  // without Message.Body
	data       weak.Pointer[byte] // first byte of the record's body
	from, to   int                // range of Message.Body in the record's body
}

// set caches shared, which was decoded from recordBody. The message body is the end of recordBody,
// and the entry refers to it only through a weak pointer. The caller holds the lock of b.
func (b *cachedBody) set(shared record.SharedBody, recordBody []byte) {
	b.shared = shared
	b.shared.Message.Body = nil
	b.data = weak.Make(&recordBody[0])
	b.from = len(recordBody) - len(shared.Message.Body)
	b.to = len(recordBody)
}

// get returns the cached value. It reports false if none was set, or if the garbage collector has
// freed the body. The caller holds the lock of b.
func (b *cachedBody) get() (record.SharedBody, bool) {
	data := b.data.Value()
	if data == nil {
		return record.SharedBody{}, false
	}
	// The weak pointer refers only to the first byte of the record's body, so rebuild the slice.
	recordBody := unsafe.Slice(data, b.to)
	shared := b.shared
	shared.Message.Body = recordBody[b.from:]
	return shared, true
}

// readBody returns the shared body at a position. The result is read-only.
// It reads the log only if no other reader still holds the body in memory.
func (c *bodyCache) readBody(at record.Position) (record.SharedBody, error) {
	found, ok := c.entries.Load(at)
	if !ok {
		found, _ = c.entries.LoadOrStore(at, new(cachedBody))
	}
	entry := found.(*cachedBody)
	entry.Lock()
	defer entry.Unlock()
	shared, ok := entry.get()
	if ok {
		return shared, nil
	}

	r, err := c.log.ReadRecord(at)
	if err == nil {
		shared, err = record.DecodeSharedBody(r)
	}
	if err != nil {
		c.entries.CompareAndDelete(at, entry)
		return shared, err
	}
	entry.set(shared, r.Body)
	runtime.AddCleanup(&r.Body[0], c.removeIfFreed, at)
	return shared, nil
}

// removeIfFreed removes the entry of a freed body, unless a reader has loaded the body again.
func (c *bodyCache) removeIfFreed(at record.Position) {
	found, ok := c.entries.Load(at)
	if !ok {
		return
	}
	// If the lock is held, the reader either removes the entry or has a body with a pending cleanup.
	entry := found.(*cachedBody)
	if !entry.TryLock() {
		return
	}
	defer entry.Unlock()
	if entry.data.Value() == nil {
		c.entries.CompareAndDelete(at, entry)
	}
}
