package stompws

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/coder/websocket"
)

// These constants are from RFC 6455, section 5.2.
const (
	finalBit        = 0x80
	opcodeText      = 0x1
	opcodeBinary    = 0x2
	opcodeClose     = 0x8
	shortLengthMax  = 125
	length16Marker  = 126
	length64Marker  = 127
	headerMax       = 10
	controlFrameMax = 2 + shortLengthMax
)

// frameEnd ends every frame that package stomp encodes.
var frameEnd = []byte{0, '\n'}

// WrapFrame converts the STOMP frame or heartbeat in b[from:] to one WebSocket message. The message
// ends with the frame's NUL. It is a text message if it is valid UTF-8, and otherwise binary.
//
// detached is the frame's body if b does not contain it, and otherwise nil. The WebSocket header
// moves the position of that body by headerSize bytes.
func WrapFrame(b []byte, from int, detached []byte) (wrapped []byte, headerSize int) {
	if bytes.HasSuffix(b[from:], frameEnd) {
		b = b[:len(b)-1] // remove the line end after the NUL
	}
	opcode := byte(opcodeBinary)
	if utf8.Valid(b[from:]) && utf8.Valid(detached) {
		opcode = opcodeText
	}
	header := appendHeader(make([]byte, 0, headerMax), opcode, len(b)-from+len(detached))
	return slices.Insert(b, from, header...), len(header)
}

// WrapFrames applies [WrapFrame] to each frame in b[from:]. No header or body may contain a NUL.
func WrapFrames(b []byte, from int) []byte {
	frames := slices.Clone(b[from:])
	b = b[:from]
	for frame := range bytes.SplitAfterSeq(frames, frameEnd) {
		if len(frame) > 0 {
			start := len(b)
			b = append(b, frame...)
			b, _ = WrapFrame(b, start, nil)
		}
	}
	return b
}

func encodeCloseFrame(status websocket.StatusCode) []byte {
	const statusSize = 2
	header := appendHeader(nil, opcodeClose, statusSize)
	return binary.BigEndian.AppendUint16(header, uint16(status))
}

// appendHeader appends the header of an unfragmented, unmasked message with n bytes of payload.
func appendHeader(b []byte, opcode byte, n int) []byte {
	b = append(b, finalBit|opcode)
	switch {
	case n <= shortLengthMax:
		return append(b, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, length16Marker), uint16(n))
	}
	return binary.BigEndian.AppendUint64(append(b, length64Marker), uint64(n))
}
