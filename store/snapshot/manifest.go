package snapshot

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"baton/store/record"
)

// Size limits. The decoder checks them before allocating memory.
const (
	MaxManifest   = fixedSize + maxClusterID + 16*MaxBoundaries + 4
	MaxBoundaries = 4096
	MaxTrimSize   = 1 << 30
	maxClusterID  = 1 << 10
)

const (
	magic       = "BTNSNAP\n"
	version     = 3
	fixedSize   = 112
	maxPosition = 1 << 62 // low enough that position arithmetic cannot overflow
)

// Errors returned by this package. Test for them with errors.Is.
var (
	// ErrManifest means that a manifest is corrupt or inconsistent.
	ErrManifest = errors.New("snapshot manifest is corrupt")
	// ErrVersion means that the manifest has a format version that this version cannot read.
	ErrVersion = errors.New("another version of Baton wrote the backup or snapshot")
	// ErrChunk means that a chunk is corrupt or is not the requested one.
	ErrChunk = errors.New("invalid snapshot data")
	// ErrDiffers means that the received data does not match the hashes in the manifest.
	ErrDiffers = errors.New("the snapshot does not match its source log")
	// ErrForeign means that the snapshot belongs to another cluster.
	ErrForeign = errors.New("the snapshot belongs to another cluster")
	// ErrIncomplete means that the snapshot has not been fully received.
	ErrIncomplete = errors.New("the snapshot is incomplete")
	// ErrReleased means that the snapshot was read after Release.
	ErrReleased = errors.New("the snapshot is already closed")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Manifest describes the extent and checksums of a snapshot.
type Manifest struct {
	ClusterID  string
	Start, End record.Position
	Epoch      record.Epoch // epoch of the last batch before End
	StartChain uint64       // running hash (record.Chain) of the log at Start
	// Check is the sender's applied position when it created the snapshot. Chain is the running
	// hash of the log at that position.
	Check    record.Position
	Chain    uint64
	TrimSize int64 // size of the trim metadata in bytes; 0 if the log is untrimmed
	TrimSum  [sha256.Size]byte
	// Boundaries lists the most recent epochs that began before End, in ascending order.
	Boundaries []record.EpochBoundary
}

// Encode returns the manifest in the format described in the package comment.
func (m Manifest) Encode() []byte {
	id, bounds := m.ClusterID, m.Boundaries
	if extra := len(bounds) - MaxBoundaries; extra > 0 {
		bounds = bounds[extra:]
	}
	b := make([]byte, 0, fixedSize+len(id)+16*len(bounds)+4)
	b = append(b, magic...)
	b = binary.LittleEndian.AppendUint32(b, version)
	b = binary.LittleEndian.AppendUint32(b, uint32(cap(b)))
	for _, v := range []uint64{
		uint64(m.Start),
		uint64(m.End),
		uint64(m.Epoch),
		m.StartChain,
		uint64(m.Check),
		m.Chain,
		uint64(m.TrimSize),
	} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	b = append(b, m.TrimSum[:]...)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(id)))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(bounds)))
	b = append(b, id...)
	for _, e := range bounds {
		b = binary.LittleEndian.AppendUint64(b, uint64(e.Epoch))
		b = binary.LittleEndian.AppendUint64(b, uint64(e.Start))
	}
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// Decode parses and validates an encoded manifest. It rejects trailing bytes. Errors: ErrManifest,
// ErrVersion.
func Decode(b []byte) (Manifest, error) {
	bad := func(format string, args ...any) (Manifest, error) {
		return Manifest{}, fmt.Errorf("%w: %s", ErrManifest, fmt.Sprintf(format, args...))
	}
	u32 := binary.LittleEndian.Uint32
	u64 := binary.LittleEndian.Uint64
	switch {
	case len(b) < fixedSize+4:
		return bad("truncated after %d bytes", len(b))
	case len(b) > MaxManifest:
		return bad("size of %d bytes exceeds the limit of %d", len(b), MaxManifest)
	case string(b[:8]) != magic:
		return bad("invalid magic number %q", b[:8])
	case u32(b[8:]) != version:
		return Manifest{}, fmt.Errorf("%w: it has format version %d, but this version reads only version %d; use the version of Baton that wrote it", ErrVersion, u32(b[8:]), version)
	case int(u32(b[12:])) != len(b):
		return bad("size is %d bytes, expected %d", len(b), u32(b[12:]))
	}
	if want, got := u32(b[len(b)-4:]), crc32.Checksum(b[:len(b)-4], castagnoli); want != got {
		return bad("checksum is %#x, expected %#x", got, want)
	}
	idLen := int(u32(b[104:]))
	n := int(u32(b[108:]))
	if idLen > maxClusterID || n > MaxBoundaries || fixedSize+idLen+16*n+4 != len(b) {
		return bad("a cluster ID of %d bytes and %d epochs do not match the size of %d bytes", idLen, n, len(b))
	}
	m := Manifest{
		Start:      record.Position(u64(b[16:])),
		End:        record.Position(u64(b[24:])),
		Epoch:      record.Epoch(u64(b[32:])),
		StartChain: u64(b[40:]),
		Check:      record.Position(u64(b[48:])),
		Chain:      u64(b[56:]),
		TrimSize:   int64(u64(b[64:])),
		TrimSum:    [sha256.Size]byte(b[72:104]),
		ClusterID:  string(b[fixedSize : fixedSize+idLen]),
	}
	for at := fixedSize + idLen; at < len(b)-4; at += 16 {
		m.Boundaries = append(m.Boundaries, record.EpochBoundary{
			Epoch: record.Epoch(u64(b[at:])),
			Start: record.Position(u64(b[at+8:])),
		})
	}
	if why := m.findInconsistency(); why != "" {
		return bad("%s", why)
	}
	return m, nil
}

// findInconsistency describes the first inconsistency in the manifest, or returns "".
func (m Manifest) findInconsistency() string {
	switch {
	case m.End > maxPosition || m.Start >= m.End:
		return fmt.Sprintf("invalid log range %d to %d", m.Start, m.End)
	case m.Check < m.Start || m.Check > m.End:
		return fmt.Sprintf("check position %d is outside the log range %d to %d", m.Check, m.Start, m.End)
	case m.TrimSize < 0 || m.TrimSize > MaxTrimSize:
		return fmt.Sprintf("invalid trim metadata size of %d bytes", m.TrimSize)
	case m.Start == 0 && (m.TrimSize != 0 || m.StartChain != 0):
		return "a log that starts at position 0 must not have trim metadata"
	case len(m.Boundaries) == 0 || m.Boundaries[len(m.Boundaries)-1].Epoch != m.Epoch:
		return fmt.Sprintf("the snapshot's epoch %d does not match the last of its %d epoch boundaries", m.Epoch, len(m.Boundaries))
	}
	var prev record.EpochBoundary
	for i, e := range m.Boundaries {
		if e.Epoch <= prev.Epoch || i > 0 && e.Start <= prev.Start || e.Start >= m.End {
			return fmt.Sprintf("epoch %d at position %d is out of order", e.Epoch, e.Start)
		}
		prev = e
	}
	return ""
}

func (m Manifest) boundariesBefore(p record.Position) []record.EpochBoundary {
	for i, b := range m.Boundaries {
		if b.Start >= p {
			return m.Boundaries[:i]
		}
	}
	return m.Boundaries
}
