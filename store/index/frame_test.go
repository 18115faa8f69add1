package index_test

import (
	"encoding/binary"
	"hash/crc32"
)

// withFrame adds the magic, version and checksum to fuzzer input, so that it reaches the field
// decoder.
func withFrame(magic string, version uint32, body []byte) []byte {
	b := binary.LittleEndian.AppendUint32([]byte(magic), version)
	b = append(b, body...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}
