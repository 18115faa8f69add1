package clustercmd

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"baton/node/auth/revocation"
	"baton/store/record"
)

// The backup of a cluster with revocations starts with this section, and continues with the snapshot.
// The section comes first, so that no truncated backup is a valid backup without revocations.
// Integers are little-endian.
//
//	offset size field
//	     0    8 magic "BTNREVO\n"
//	     8    4 version (1)
//	    12    4 length of the list
//	    16      list, as a JSON array of revocation.Entry
//	          4 CRC-32C of all preceding bytes
const (
	revocationsMagic      = "BTNREVO\n"
	revocationsVersion    = 1
	revocationsHeaderSize = 16
	maxRevocationsSize    = 4 << 20 // bytes of JSON; ZooKeeper limits the list to 1 MiB
)

var errCorruptRevocations = errors.New("the revocation list in the backup is corrupt; use another copy of the backup")

// encodeRevocations returns the section that precedes the snapshot. Without entries, the backup has no such section.
func encodeRevocations(entries []revocation.Entry) ([]byte, error) {
	if len(entries) == 0 {
		return nil, nil
	}
	list, err := json.Marshal(entries)
	if err != nil {
		return nil, err
	}
	b := binary.LittleEndian.AppendUint32([]byte(revocationsMagic), revocationsVersion)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(list)))
	return record.AppendChecksum(append(b, list...)), nil
}

// splitBackup reads the revocations of a backup, if it has any, and returns a reader for its snapshot.
// It returns [io.ErrUnexpectedEOF] if the backup ends within the list or directly after it.
func splitBackup(from io.Reader) (entries []revocation.Entry, snapshot io.Reader, err error) {
	var section bytes.Buffer
	read := func(n int64) error {
		_, err := io.CopyN(&section, from, n)
		if errors.Is(err, io.EOF) {
			return io.ErrUnexpectedEOF
		}
		return err
	}
	err = read(revocationsHeaderSize)
	if !bytes.HasPrefix(section.Bytes(), []byte(revocationsMagic)) && (err == nil || errors.Is(err, io.ErrUnexpectedEOF)) {
		return nil, io.MultiReader(&section, from), nil
	}
	if err != nil {
		return nil, nil, err
	}

	version := binary.LittleEndian.Uint32(section.Bytes()[8:])
	size := int64(binary.LittleEndian.Uint32(section.Bytes()[12:]))
	if size > maxRevocationsSize {
		return nil, nil, errCorruptRevocations
	}
	// The start of the snapshot is read too, because its reader reports a missing magic number as a file of another kind.
	if err := read(size + record.ChecksumSize + revocationsHeaderSize); err != nil {
		return nil, nil, err
	}
	stored := section.Next(revocationsHeaderSize + int(size) + record.ChecksumSize)
	content := stored[:len(stored)-record.ChecksumSize]
	if !bytes.Equal(stored, record.AppendChecksum(bytes.Clone(content))) {
		return nil, nil, errCorruptRevocations
	}
	if version != revocationsVersion {
		return nil, nil, fmt.Errorf("the revocation list in the backup has the unknown format version %d; "+
			"use the version of Baton that wrote it", version)
	}
	if err := json.Unmarshal(content[revocationsHeaderSize:], &entries); err != nil {
		return nil, nil, errCorruptRevocations
	}
	return entries, io.MultiReader(&section, from), nil
}
