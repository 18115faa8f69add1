package record

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
)

// ChecksumSize is the size in bytes of the checksum that [AppendChecksum] appends.
const ChecksumSize = 4

// AppendChecksum appends the CRC-32C of b to b, in little-endian order. Batch headers and the small
// files of a data directory end with this checksum.
func AppendChecksum(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// CorrectChecksummed verifies a result of [AppendChecksum], and reverts a single flipped bit in
// place. It returns the offset of the corrected byte, or -1 if it changed nothing. ok reports
// whether the checksum is valid afterwards.
//
// Two flipped bits are always detected. Larger damage to n bytes is mistaken for a single flipped
// bit with a probability of about n/2^29.
func CorrectChecksummed(b []byte) (corrected int, ok bool) {
	n := len(b) - ChecksumSize
	if n < 0 {
		return -1, false
	}
	got := crc32.Checksum(b[:n], castagnoli)
	syndrome := got ^ binary.LittleEndian.Uint32(b[n:])
	if syndrome == 0 { // the checksum matches
		return -1, true
	}
	if bits.OnesCount32(syndrome) == 1 { // the flipped bit is in the stored checksum
		binary.LittleEndian.PutUint32(b[n:], got)
		return n + bits.TrailingZeros32(syndrome)/8, true
	}
	corrected = correctBit(b[:n], syndrome)
	return corrected, corrected >= 0
}

// CorrectHeader reverts a single flipped bit in the batch header at the start of
// b, in place. It reports whether the header is valid afterwards.
func CorrectHeader(b []byte) bool {
	if len(b) < HeaderSize {
		return false
	}
	CorrectChecksummed(b[:HeaderSize])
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
// is the XOR of the expected and the computed checksum. correctBit returns the offset of the
// repaired byte, or -1.
//
// A CRC is linear. The syndrome of the last bit is the generator polynomial, and each step toward
// the first bit multiplies it by x. The syndromes are distinct for data shorter than 256 MiB.
func correctBit(data []byte, syndrome uint32) int {
	if syndrome == 0 { // the checksum matches
		return -1
	}
	bitSyndrome := uint32(crc32.Castagnoli)
	for bit := 8*len(data) - 1; bit >= 0; bit-- {
		if bitSyndrome == syndrome {
			data[bit/8] ^= 1 << (bit % 8)
			return bit / 8
		}
		// Multiply by x modulo the polynomial. CRC-32C stores the highest power in the lowest bit.
		carry := bitSyndrome & 1
		bitSyndrome = (bitSyndrome >> 1) ^ (carry * crc32.Castagnoli)
	}
	return -1
}
