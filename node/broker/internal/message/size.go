package message

import (
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/queue"
	"baton/node/broker/limit"
	"baton/store/record"
)

// BodyMax is the maximum size of a message body in bytes. One log batch can hold a body of this
// size, its headers, and the frames batched before it.
const BodyMax = 100 << 20

// HeadersMax is the maximum number of headers in a message. It leaves room for the headers that the
// broker adds, for example to dead letters.
const HeadersMax = record.MaxHeaders - 16

// RecordSize returns an upper bound for the size of m's log record, excluding the queue name.
func RecordSize(m *record.Message) int {
	const fixedFieldBytes = 64  // numeric fields and length prefixes
	const headerPrefixBytes = 6 // length prefixes of a header's name and value
	size := record.RecordHeaderSize + fixedFieldBytes + len(m.ID) + len(m.DedupID) + len(m.Body)
	for i := range m.Headers {
		size += len(m.Headers[i].Name) + len(m.Headers[i].Value) + headerPrefixBytes
	}
	return size
}

// CheckSize returns ErrMessageSize if the body or the headers of m exceed a limit of the log.
func CheckSize(m *record.Message) error {
	if len(m.Headers) > HeadersMax {
		return limit.Errorf(limit.Fixed, "%w (%d headers, limit %d)", brokererr.ErrMessageSize, len(m.Headers), HeadersMax)
	}
	for i := range m.Headers {
		longest := max(len(m.Headers[i].Name), len(m.Headers[i].Value))
		if longest > record.MaxStringSize {
			return limit.Errorf(limit.Fixed, "%w (a header has %d bytes, limit %d)",
				brokererr.ErrMessageSize, longest, record.MaxStringSize)
		}
	}
	if len(m.Body) > BodyMax {
		return limit.Errorf(limit.Fixed, "%w (the body has %d bytes, limit %d)", brokererr.ErrMessageSize, len(m.Body), BodyMax)
	}
	return nil
}

// MemorySize returns the number of bytes charged for a message in an in-memory queue.
func MemorySize(m *record.Message) int {
	const overhead = 256
	const ordinaryIDs = 64 // the part of the overhead that is for the IDs
	extraIDBytes := max(len(m.ID)+len(m.DedupID)-ordinaryIDs, 0)
	return overhead + extraIDBytes + len(m.Body) + headerBytes(m.Headers)
}

// headerBytes returns the memory that decoded headers take.
func headerBytes(headers []record.HeaderField) (size int) {
	for i := range headers {
		size += len(headers[i].Name) + len(headers[i].Value) + queue.HeaderOverhead
	}
	return size
}

// CopiesMax is the maximum number of copies of one message. It bounds the memory and the time that a
// node needs to apply one send.
const CopiesMax = 200_000

// ReuseHeaders empties a header buffer of a connection, so that an idle connection keeps no header text.
// It returns nil for a large buffer.
func ReuseHeaders(headers []record.HeaderField) []record.HeaderField {
	const reusedMax = 64
	if cap(headers) > reusedMax {
		return nil
	}
	clear(headers)
	return headers[:0]
}
