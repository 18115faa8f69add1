package corruption

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"baton/store/record"
	"baton/store/wal"
)

// tailBatches is the number of batches that count as the tail of the log.
const tailBatches = 32

// minSegments is the number of segments that most faults require.
const minSegments = 1

// segment is one segment file of the write-ahead log.
type segment struct {
	path string
	base record.Position
}

// listSegments returns the segments of a data directory, oldest first. It returns ErrNoTarget if
// there are fewer segments than the given minimum.
func listSegments(dir string, atLeast int) ([]segment, error) {
	entries, err := os.ReadDir(filepath.Join(dir, logDir))
	if err != nil {
		return nil, err
	}
	var segments []segment
	for _, e := range entries { // ReadDir sorts by name, and therefore by base position
		if base, ok := wal.ParseSegmentName(e.Name()); ok && !e.IsDir() {
			segments = append(segments, segment{path: filepath.Join(dir, logDir, e.Name()), base: base})
		}
	}
	if len(segments) < atLeast {
		return nil, fmt.Errorf("%w: the log has %d segments, but the fault requires %d", ErrNoTarget, len(segments), atLeast)
	}
	return segments, nil
}

// readBatches returns the byte ranges of the valid batches in the segment. It stops at the first
// invalid data, such as preallocated space, recycled content or a torn write.
func (s segment) readBatches() ([]byteRange, error) {
	f, err := os.Open(s.path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	const unlimited = 1 << 62
	data, err := io.ReadAll(io.NewSectionReader(f, wal.SegmentHeaderSize, unlimited))
	if err != nil {
		return nil, err
	}
	var batches []byteRange
	for offset := int64(0); ; {
		header, err := record.Verify(data[offset:])
		if err != nil || header.Position != s.base+record.Position(offset) {
			return batches, nil
		}
		start := wal.SegmentHeaderSize + offset
		batches = append(batches, byteRange{start, start + int64(header.Length)})
		offset += int64(header.Length)
	}
}

// pickTail returns a random batch near the end of the log, preferring the newest batches.
func pickTail(batches []byteRange, rng *rand.Rand) byteRange {
	candidates := 1 + rng.IntN(min(len(batches), tailBatches))
	fromEnd := rng.IntN(candidates)
	return batches[len(batches)-1-fromEnd]
}

// flipBatch flips one bit in the first non-empty segment, in the batch that the callback selects.
// The bit is in the batch header in about a quarter of the calls.
func flipBatch(segments []segment, rng *rand.Rand, pick func([]byteRange, *rand.Rand) byteRange) (Damage, error) {
	for _, s := range segments {
		batches, err := s.readBatches()
		if err != nil && !errors.Is(err, os.ErrNotExist) { // retention may have removed the segment
			return Damage{}, err
		}
		if len(batches) == 0 {
			continue
		}
		batch := pick(batches, rng)
		target := batch
		if rng.IntN(4) == 0 {
			target.to = target.from + record.HeaderSize
		}
		return flipBit(s.path, batch, target.randomOffset(rng), rng.IntN(8))
	}
	return Damage{}, fmt.Errorf("%w: the log has no batches", ErrNoTarget)
}

// FlipLog flips one bit in a random batch of a random segment.
func FlipLog(dir string, rng *rand.Rand) (Damage, error) {
	segments, err := listSegments(dir, minSegments)
	if err != nil {
		return Damage{}, err
	}
	rng.Shuffle(len(segments), func(i, j int) { segments[i], segments[j] = segments[j], segments[i] })
	return flipBatch(segments, rng, func(batches []byteRange, rng *rand.Rand) byteRange {
		return batches[rng.IntN(len(batches))]
	})
}

// FlipTail flips one bit in one of the last batches of the log, where damage
// resembles a torn write.
func FlipTail(dir string, rng *rand.Rand) (Damage, error) {
	segments, err := listSegments(dir, minSegments)
	if err != nil {
		return Damage{}, err
	}
	slices.Reverse(segments)
	return flipBatch(segments, rng, pickTail)
}

// FlipHeader flips one bit in the header of a random segment. In half of the calls it targets the
// fixed fields, because most of a header is padding.
func FlipHeader(dir string, rng *rand.Rand) (Damage, error) {
	const fixedFieldsSize = 32
	segments, err := listSegments(dir, minSegments)
	if err != nil {
		return Damage{}, err
	}
	header := byteRange{0, wal.ChecksummedHeaderSize}
	target := header
	if rng.IntN(2) == 0 {
		target.to = fixedFieldsSize
	}
	path := segments[rng.IntN(len(segments))].path
	damage, err := flipBit(path, header, target.randomOffset(rng), rng.IntN(8))
	damage.StartupOnly = true
	return damage, err
}

// RemoveNewestSegment removes the last segment, even if it is the only one.
func RemoveNewestSegment(dir string, _ *rand.Rand) (Damage, error) {
	return removeSegment(dir, minSegments, func(n int) int { return n - 1 })
}

// RemoveOldestSegment removes the first segment, even if it is the only one.
func RemoveOldestSegment(dir string, _ *rand.Rand) (Damage, error) {
	return removeSegment(dir, minSegments, func(int) int { return 0 })
}

// RemoveMiddleSegment removes a segment that is neither the first nor the last.
func RemoveMiddleSegment(dir string, rng *rand.Rand) (Damage, error) {
	const firstMiddleAndLast = 3
	return removeSegment(dir, firstMiddleAndLast, func(n int) int { return 1 + rng.IntN(n-2) })
}

// removeSegment removes the segment whose index pick returns, given the number of segments. It returns
// ErrNoTarget if the log has fewer than atLeast segments.
func removeSegment(dir string, atLeast int, pick func(n int) int) (Damage, error) {
	segments, err := listSegments(dir, atLeast)
	if err != nil {
		return Damage{}, err
	}
	i := pick(len(segments))
	path := segments[i].path
	text := fmt.Sprintf("removed %s, segment %d of %d", filepath.Base(path), i+1, len(segments))
	return Damage{Text: text}, os.Remove(path)
}

// TruncateSegment truncates the newest segment at a random offset. The offset is at a batch
// boundary, inside a batch, or inside the segment header.
func TruncateSegment(dir string, rng *rand.Rand) (Damage, error) {
	segments, err := listSegments(dir, minSegments)
	if err != nil {
		return Damage{}, err
	}
	newest := segments[len(segments)-1]
	batches, err := newest.readBatches()
	if err != nil {
		return Damage{}, err
	}
	var size int64
	switch n := rng.IntN(8); {
	case n == 0 || len(batches) == 0: // inside the segment header
		size = rng.Int64N(wal.SegmentHeaderSize)
	case n < 3: // at the start of any batch
		size = batches[rng.IntN(len(batches))].from
	case n < 5: // at the start of a recent batch
		size = pickTail(batches, rng).from
	default: // inside a recent batch
		size = pickTail(batches, rng).randomOffset(rng)
	}
	text := fmt.Sprintf("truncated %s to %d bytes", filepath.Base(newest.path), size)
	return Damage{Text: text}, os.Truncate(newest.path, size)
}
