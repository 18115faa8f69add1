package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync/atomic"

	"baton/store/record"
)

// Version is the protocol version that this package implements.
const Version = 8

// Size limits, in bytes unless noted.
const (
	HeaderSize   = 20
	MaxHandshake = 8 << 10                          // maximum frame size before authentication
	MaxFrame     = record.MaxBatchSize + (64 << 10) // maximum frame size after authentication
	MaxString    = 1 << 10
	MaxEpochs    = 1 << 20 // maximum number of epoch boundaries in an Attach
)

// Offsets of the header fields, in bytes. The frame length is at offset 0.
const (
	typeOffset     = 4
	versionOffset  = 5
	reservedOffset = 6
	epochOffset    = 8
	checksumOffset = 16
)

// allocStep is the reader's first allocation for a frame body. Larger bodies double the buffer as
// data arrives.
const allocStep = 1 << 20

// Decoding errors. An unsupported version is reported as a *VersionError.
var (
	// ErrCorrupt means that a frame has an invalid header or checksum.
	ErrCorrupt = errors.New("corrupt replication frame")
	// ErrTooLarge means that a length is above its limit.
	ErrTooLarge = errors.New("size exceeds the limit")
	// ErrBody means that a body does not have the fields of its type.
	ErrBody = errors.New("malformed frame body")
)

// VersionError reports a frame with an unsupported protocol version.
type VersionError struct{ Theirs uint8 }

func (e *VersionError) Error() string {
	return fmt.Sprintf(
		"the peer uses replication protocol version %d, but this node uses version %d; run the same version of Baton on both nodes",
		e.Theirs, Version)
}

type Type uint8

// Frame types. A number is never reused.
const (
	TypeHello        Type = 1
	TypeChallenge    Type = 2
	TypeProof        Type = 3
	TypeWelcome      Type = 4
	TypeRefuse       Type = 5
	TypeAttach       Type = 6
	TypePosition     Type = 7
	TypeAppend       Type = 8
	TypeAck          Type = 9
	TypeHeartbeat    Type = 10
	TypeHeartbeatAck Type = 11
	TypeSnapshot     Type = 12
	TypeWant         Type = 13
	TypeChunk        Type = 14
	TypeProbe        Type = 15
)

var typeNames = [...]string{"", "hello", "challenge", "proof", "welcome", "refuse", "attach",
	"position", "append", "ack", "heartbeat", "heartbeat-ack",
	"snapshot", "want", "chunk", "probe"}

func (t Type) String() string {
	if int(t) < len(typeNames) && t != 0 {
		return typeNames[t]
	}
	return fmt.Sprintf("type-%d", uint8(t))
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Frame is one decoded frame. The caller owns the body of a Chunk. Any other body is valid only
// until the next read.
type Frame struct {
	Type  Type
	Epoch record.Epoch
	Body  []byte
}

// Body is the typed content of a frame.
type Body interface {
	Type() Type
	appendTo([]byte) []byte
}

// AppendFrame appends the header and the encoded body to dst. It panics if the frame exceeds MaxFrame.
func AppendFrame(dst []byte, epoch record.Epoch, body Body) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	dst = body.appendTo(dst)
	putHeader(dst[start:], body.Type(), epoch, nil)
	return dst
}

// AppendHead appends an Append frame without its batches, which avoids copying them. The caller
// must write the unchanged batches immediately after the result.
func AppendHead(dst []byte, epoch record.Epoch, commit record.Position, batches []byte) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(commit))
	putHeader(dst[start:], TypeAppend, epoch, batches)
	return dst
}

// putHeader fills in the header at the start of frame. The length and checksum also cover the tail,
// which is sent separately.
func putHeader(frame []byte, t Type, epoch record.Epoch, tail []byte) {
	if len(frame)+len(tail) > MaxFrame {
		panic(fmt.Sprintf("wire: %s frame of %d bytes, at most %d", t, len(frame)+len(tail), MaxFrame))
	}
	binary.LittleEndian.PutUint32(frame, uint32(len(frame)+len(tail)))
	frame[typeOffset] = byte(t)
	frame[versionOffset] = Version
	clear(frame[reservedOffset:epochOffset])
	binary.LittleEndian.PutUint64(frame[epochOffset:], uint64(epoch))
	binary.LittleEndian.PutUint32(frame[checksumOffset:], checksum(frame, tail))
}

// checksum returns the CRC-32C of frame and tail, without the checksum field.
func checksum(frame, tail []byte) uint32 {
	crc := crc32.Update(0, castagnoli, frame[:checksumOffset])
	crc = crc32.Update(crc, castagnoli, frame[HeaderSize:])
	return crc32.Update(crc, castagnoli, tail)
}

// Reader reads frames. It is not safe for concurrent use.
type Reader struct {
	r     io.Reader
	limit int
	head  [HeaderSize]byte
	buf   []byte
	body  countingReader // reads the body of the current frame from r
}

// A countingReader counts the bytes that it reads.
type countingReader struct {
	r     io.Reader
	bytes atomic.Uint64
}

func (c *countingReader) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.bytes.Add(uint64(n))
	return n, err
}

// NewReader returns a Reader for r, which should be buffered. The frame size limit is
// initially MaxHandshake.
func NewReader(r io.Reader) *Reader {
	return &Reader{r: r, limit: MaxHandshake, body: countingReader{r: r}}
}

// Partial returns the number of body bytes that Next has read of a frame that is still incomplete. It may be
// called while Next is running.
func (r *Reader) Partial() uint64 { return r.body.bytes.Load() }

// SetAuthenticated raises the frame size limit to MaxFrame.
func (r *Reader) SetAuthenticated() { r.limit = MaxFrame }

// Next reads one frame. It returns io.EOF at a frame boundary and io.ErrUnexpectedEOF inside a
// frame. The Reader is unusable after any error.
func (r *Reader) Next() (Frame, error) {
	header := r.head[:]
	if _, err := io.ReadFull(r.r, header); err != nil {
		return Frame{}, err
	}
	size := int64(binary.LittleEndian.Uint32(header))
	if err := r.checkHeader(header, size); err != nil {
		return Frame{}, err
	}

	f := Frame{Type: Type(header[typeOffset]), Epoch: record.Epoch(binary.LittleEndian.Uint64(header[epochOffset:]))}

	// Read the body. Only a Chunk gets its own buffer; the other frames reuse r.buf.
	var buf []byte
	callerOwnsBody := f.Type == TypeChunk
	if !callerOwnsBody {
		buf = r.buf[:0]
	}
	body, err := readBody(&r.body, buf, int(size)-HeaderSize)
	r.body.bytes.Store(0)
	if err != nil {
		return Frame{}, err
	}
	const maxReusedBuffer = 2 * allocStep
	if !callerOwnsBody && cap(body) <= maxReusedBuffer {
		r.buf = body
	}

	want := binary.LittleEndian.Uint32(header[checksumOffset:])
	got := checksum(header, body)
	if want != got {
		return Frame{}, fmt.Errorf("%w: %s frame of %d bytes has checksum %#x, expected %#x", ErrCorrupt, f.Type, size, got, want)
	}
	f.Body = body
	return f, nil
}

// checkHeader validates the version and the reserved bytes of a frame header, and the frame's size in bytes.
func (r *Reader) checkHeader(header []byte, size int64) error {
	switch {
	case size < HeaderSize:
		return fmt.Errorf("%w: invalid length %d", ErrCorrupt, size)
	case header[versionOffset] != Version:
		return &VersionError{Theirs: header[versionOffset]}
	case size > int64(r.limit):
		return fmt.Errorf("%w: frame of %d bytes (limit: %d)", ErrTooLarge, size, r.limit)
	case header[reservedOffset] != 0 || header[reservedOffset+1] != 0:
		return fmt.Errorf("%w: reserved bytes are not zero (%#x)", ErrCorrupt, header[reservedOffset:epochOffset])
	}
	return nil
}

// readBody reads n bytes into b. It grows b as data arrives, so that a peer cannot force a large
// allocation just by announcing a length.
func readBody(r io.Reader, b []byte, n int) ([]byte, error) {
	for len(b) < n {
		filled := len(b)
		growth := max(allocStep, filled) // at least doubles the buffer
		size := min(n, filled+growth)
		if size <= cap(b) {
			b = b[:size]
		} else {
			grown := make([]byte, size)
			copy(grown, b)
			b = grown
		}
		if _, err := io.ReadFull(r, b[filled:]); err != nil {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
	return b, nil
}
