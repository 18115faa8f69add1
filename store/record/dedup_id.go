package record

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
)

// Message.DedupID has the form ID, idSeparator, user name, userSeparator, destination. Only the
// producer's ID can contain a separator.
const (
	idSeparator   = "\x1f"
	userSeparator = "\x1e"
)

// scopeDestinationMax is the length in bytes above which a destination is replaced by its digest.
const scopeDestinationMax = 128

// ScopeDedupID returns the value of [Message.DedupID] for a send. id is the producer's ID, user is ""
// if authentication is disabled, and destination is the destination that the producer named. The
// results for two sends are equal only if all three arguments are equal. An empty ID stays empty.
func ScopeDedupID(id, user, destination string) string {
	if id == "" {
		return ""
	}
	needsDigest := len(destination) > scopeDestinationMax || strings.ContainsAny(destination, idSeparator+userSeparator)
	if needsDigest {
		sum := sha256.Sum256([]byte(destination))
		destination = fmt.Sprintf("%x", sum[:16])
	}
	return id + idSeparator + user + userSeparator + destination
}

// SplitDedupID reverses [ScopeDedupID]. A long destination is returned as its digest.
func SplitDedupID(stored string) (id, user, destination string) {
	id, scope, _ := strings.CutLast(stored, idSeparator)
	user, destination, _ = strings.Cut(scope, userSeparator)
	return id, user, destination
}

// CheckedDedupID returns the value of [Message.DedupID] for a message whose send has already passed
// deduplication. Consumers still receive the producer's ID, but the index ignores the result.
func CheckedDedupID(stored string) string {
	id, _, _ := SplitDedupID(stored)
	if id == "" {
		return ""
	}
	return id + idSeparator // Message.Deduplicates recognizes this suffix
}

// Deduplicates reports whether the index checks and retains the message's DedupID.
func (m *Message) Deduplicates() bool {
	return m.DedupID != "" && !strings.HasSuffix(m.DedupID, idSeparator) // the suffix marks a result of CheckedDedupID
}

// MoveID rewrites a retained deduplication ID at the end of the log, so that its old segment can be
// deleted. It follows the [Forget] of the ID in the same batch, and has no effect if the ID is
// retained. The last three fields preserve the age of the ID.
type MoveID struct {
	ID    string // see Message.DedupID
	Time  int64  // time of the send in Unix milliseconds; never negative
	IDs   uint64 // number of newer IDs
	Bytes uint64 // size of the newer messages, each counted once
}

// AppendTo appends the encoded body: the fields in order.
func (m MoveID) AppendTo(b []byte) []byte {
	b = appendString(b, m.ID)
	b = binary.AppendUvarint(b, uint64(m.Time))
	b = binary.AppendUvarint(b, m.IDs)
	return binary.AppendUvarint(b, m.Bytes)
}

// ParseMoveID decodes a body of TypeMoveID.
func ParseMoveID(b []byte) (MoveID, error) { return (&decoder{b: b}).readMoveID() }

func (d *decoder) readMoveID() (MoveID, error) {
	m := MoveID{
		ID:    d.readString(),
		Time:  int64(d.readUvarint(math.MaxInt64)),
		IDs:   d.readUvarint(maxCounter),
		Bytes: d.readUvarint(maxCounter),
	}
	return m, d.finishRecord("move-id")
}
