package jms

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"baton/node/broker/limit"
)

// lengthSize is the size in bytes of the big-endian length that precedes a text or a compressed
// BytesMessage.
const lengthSize = 4

var errShortBody = errors.New("the body is shorter than its declared length")

// decodeBody decompresses a stored body and removes its length prefix. bodyMax limits the size of
// the decompressed body in bytes. The result may alias body.
//
// Clients compress with zlib. The length of a text is part of the compressed data, but the length
// of a BytesMessage precedes that data.
func decodeBody(body []byte, e Envelope, bodyMax int) (_ []byte, err error) {
	switch {
	case len(body) == 0:
		return nil, nil
	case e.Kind == BytesMessage && e.Compressed:
		return decompressBytes(body, bodyMax)
	case e.Kind == TextMessage:
		if e.Compressed {
			body, err = decompress(body, lengthSize+bodyMax)
			if err != nil {
				return nil, err
			}
		}
		size, text := cutLength(body)
		if size > len(text) {
			return nil, errShortBody
		}
		return text[:size], nil
	case e.Compressed:
		return decompress(body, bodyMax)
	}
	return body, nil
}

// cutLength returns the length at the start of b and the bytes that follow. The length of a null
// text is 0. If b is too short to hold a length, cutLength returns a positive size and no bytes, so that the
// body appears truncated.
func cutLength(b []byte) (size int, rest []byte) {
	if len(b) < lengthSize {
		return lengthSize, nil
	}
	declared := int32(binary.BigEndian.Uint32(b)) // negative for a null text
	return max(int(declared), 0), b[lengthSize:]
}

// decompressBytes decompresses a BytesMessage up to its declared length. The Java client compresses
// its whole buffer, which is usually longer than the body. NMS writes no data for an empty body.
func decompressBytes(body []byte, bodyMax int) ([]byte, error) {
	size, data := cutLength(body)
	if size == 0 {
		return nil, nil
	}
	if size > bodyMax {
		return nil, errTooLarge
	}
	plain, err := inflate(data, size)
	if err != nil {
		return nil, err
	}
	if len(plain) < size {
		return nil, errShortBody
	}
	return plain, nil
}

var errTooLarge = limit.Errorf("--max-body", "the decompressed body exceeds the maximum body size")

// decompress decompresses all data. It fails if the result has more than sizeMax bytes.
func decompress(data []byte, sizeMax int) ([]byte, error) {
	plain, err := inflate(data, sizeMax+1) // one more byte shows whether the limit is exceeded
	if err != nil {
		return nil, err
	}
	if len(plain) > sizeMax {
		return nil, errTooLarge
	}
	return plain, nil
}

// inflate returns at most the first n bytes of a zlib stream.
func inflate(data []byte, n int) (plain []byte, err error) {
	r, err := zlib.NewReader(bytes.NewReader(data))
	if err == nil {
		plain, err = io.ReadAll(io.LimitReader(r, int64(n)))
	}
	if err != nil {
		return nil, fmt.Errorf("cannot decompress the body: %w", err)
	}
	return plain, nil
}
