package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
)

// MaxFrame is the longest packet accepted, in bytes: the default of ZooKeeper's
// jute.maxbuffer.
const MaxFrame = 0xfffff

// FrameLengthError reports an invalid length prefix. The four bytes may be a four-letter command.
type FrameLengthError struct {
	Prefix [4]byte
}

func (e *FrameLengthError) Error() string {
	return fmt.Sprintf("frame length %d is outside the range 0 to %d", int32(binary.BigEndian.Uint32(e.Prefix[:])), MaxFrame)
}

// ReadFrame reads one packet and returns it without its length prefix. It returns io.EOF between
// packets, io.ErrUnexpectedEOF within a packet, and a *[FrameLengthError] for an invalid length.
func ReadFrame(r io.Reader) ([]byte, error) {
	var prefix [4]byte
	if _, err := io.ReadFull(r, prefix[:]); err != nil {
		return nil, err
	}
	n := int32(binary.BigEndian.Uint32(prefix[:]))
	if n < 0 || n > MaxFrame {
		return nil, &FrameLengthError{Prefix: prefix}
	}
	var buf bytes.Buffer // grows as data arrives, so that a length prefix alone allocates little memory
	_, err := io.CopyN(&buf, r, int64(n))
	if err == io.EOF {
		return nil, io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, err
	}
	return buf.Bytes(), nil
}

// Frame returns packet with its length prefix.
func Frame(packet []byte) []byte {
	framed := make([]byte, 4, 4+len(packet))
	binary.BigEndian.PutUint32(framed, uint32(len(packet)))
	return append(framed, packet...)
}
