package index

import (
	"encoding/binary"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/util"

	"baton/store/record"
)

// This file stores deduplication IDs in the database. A page holds consecutive IDs under one key, because the cost of
// goleveldb depends mostly on the number of keys.

// pageBytes is the size at which a page is full.
const pageBytes = 4 << 10

// orderKey returns the lowest key of a page whose last ID is at the given position.
func orderKey(at record.Position) []byte {
	return binary.BigEndian.AppendUint64([]byte{prefixIDOrder}, uint64(at))
}

// encodePage encodes the first page of a list of IDs that is not empty. It returns the remaining IDs.
func encodePage(ids []dedupEntry) (key, value []byte, rest []dedupEntry) {
	value = make([]byte, 0, pageBytes+pageBytes/8)
	var previous dedupEntry
	for len(ids) > 0 && len(value) < pageBytes {
		entry := ids[0]
		sends := entry.sends.minus(previous.sends)
		value = binary.AppendVarint(value, entry.time-previous.time)
		value = appendUvarints(value, sends.ids, sends.bytes, uint64(entry.at-previous.at), uint64(len(entry.id)))
		value = append(value, entry.id...)
		previous = entry
		ids = ids[1:]
	}
	return append(orderKey(previous.at), 0), value, ids
}

// isSingleID reports whether a key with prefixIDOrder is that of one ID in format 10.
func isSingleID(key []byte) bool { return len(key) == positionKeySize }

// decodePage appends the IDs of a page to ids.
func decodePage(ids []dedupEntry, key, value []byte) ([]dedupEntry, error) {
	d := fieldReader{b: value}
	text := string(value) // the IDs share one allocation
	var entry dedupEntry
	for len(d.b) > 0 {
		entry.time += d.nextSigned()
		entry.sends.ids += d.nextUvarint()
		entry.sends.bytes += d.nextUvarint()
		size := uint64(len(d.b))
		if isSingleID(key) {
			entry.at = record.Position(binary.BigEndian.Uint64(key[1:]))
		} else {
			entry.at += record.Position(d.nextUvarint())
			size = d.nextUvarint()
		}
		start := len(value) - len(d.b)
		entry.id = text[start : start+len(d.nextBytes(size))]
		ids = append(ids, entry)
	}
	return ids, d.finishValue("page of deduplication IDs")
}

// writtenIDs calls yield for each deduplication ID in a database or snapshot, in log order from the given position.
// It stops when yield returns false.
func writtenIDs(db leveldb.Reader, from record.Position, yield func(dedupEntry) bool) error {
	it := db.NewIterator(&util.Range{Start: orderKey(from), Limit: prefixEnd(prefixIDOrder)}, &opt.ReadOptions{DontFillCache: true})
	defer it.Release()
	var page []dedupEntry
	for it.Next() {
		var err error
		if page, err = decodePage(page[:0], it.Key(), it.Value()); err != nil {
			return err
		}
		for _, entry := range page {
			if entry.at >= from && !yield(entry) {
				return nil
			}
		}
	}
	if err := it.Error(); err != nil {
		return fmt.Errorf("scan deduplication IDs: %w", classifyError(err))
	}
	return nil
}

// putIDs adds the unwritten deduplication IDs to a database batch, and deletes the pages whose IDs have all expired.
func (ix *Index) putIDs(kv *leveldb.Batch) error {
	for ids := ix.mu.newIDs; len(ids) > 0; {
		var key, value []byte
		key, value, ids = encodePage(ids)
		kv.Put(key, value)
	}

	expired := &util.Range{Start: orderKey(ix.deletedBelow), Limit: orderKey(ix.mu.forgotten)}
	it := ix.mu.db.NewIterator(expired, &opt.ReadOptions{DontFillCache: true})
	defer it.Release()
	for it.Next() {
		kv.Delete(it.Key())
		if !isSingleID(it.Key()) {
			continue
		}
		ids, err := decodePage(nil, it.Key(), it.Value())
		if err != nil {
			return err
		}
		for _, entry := range ids {
			kv.Delete(append([]byte{prefixID}, entry.id...))
		}
	}
	return it.Error()
}
