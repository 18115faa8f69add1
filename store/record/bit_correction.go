package record

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
)

// CorrectHeader reverts a single flipped bit in the batch header at the start of
// b, in place. It reports whether the header is valid afterwards.
func CorrectHeader(b []byte) bool {
	if len(b) < HeaderSize {
		return false
	}
	const crcAt = HeaderSize - 4
	want, got := binary.LittleEndian.Uint32(b[crcAt:]), crc32.Checksum(b[:crcAt], castagnoli)
	if bits.OnesCount32(want^got) == 1 {
		binary.LittleEndian.PutUint32(b[crcAt:], got)
	} else {
		correctBit(b[:crcAt], want^got)
	}
	_, err := ParseHeader(b)
	return err == nil
}

// CorrectBody reverts a single flipped bit in the body of the batch at the start
// of b, in place. It reports whether the batch is valid afterwards. Each record
// has its own checksum, which independently confirms the correction.
func CorrectBody(b []byte) bool {
	h, err := ParseHeader(b)
	if err != nil || len(b) < int(h.Length) {
		return false
	}
	body := b[HeaderSize:h.Length]
	correctBit(body, h.BodyCRC^crc32.Checksum(body, castagnoli))
	_, err = Verify(b)
	return err == nil
}

// correctBit repairs a single-bit error in data, if one matches the CRC-32C syndrome. The syndrome
// is the XOR of the expected and the computed checksum.
//
// A CRC is linear. The syndrome of the last bit is the generator polynomial, and each step toward
// the first bit multiplies it by x. The syndromes are distinct for data shorter than 256 MiB.
func correctBit(data []byte, syndrome uint32) {
	s := uint32(crc32.Castagnoli)
	for bit := 8*len(data) - 1; bit >= 0 && syndrome != 0; bit-- {
		if s == syndrome {
			data[bit/8] ^= 1 << (bit % 8)
			return
		}
		s = s>>1 ^ crc32.Castagnoli*(s&1)
	}
}
