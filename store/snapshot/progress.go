package snapshot

import (
	"crypto/sha256"
	"fmt"

	"baton/store/record"
)

// progress tracks how much of a snapshot has arrived, and verifies it against the manifest.
type progress struct {
	manifest     Manifest
	trimData     []byte // trim metadata received so far
	trimReceived int64
	end          record.Position
	chain        uint64
}

// Next returns the part and position of the next chunk to write.
func (p *progress) Next() (Part, record.Position) {
	if p.trimReceived < p.manifest.TrimSize {
		return PartTrim, record.Position(p.trimReceived)
	}
	return PartLog, p.end
}

// Complete reports whether all chunks have been written.
func (p *progress) Complete() bool {
	return p.trimReceived == p.manifest.TrimSize && p.end == p.manifest.End
}

// checkChunk returns ErrChunk if a chunk is corrupt or is not the one that Next requested.
func (p *progress) checkChunk(part Part, at record.Position, b []byte, sum [sha256.Size]byte) error {
	wantPart, wantAt := p.Next()
	if part != wantPart || at != wantAt {
		return fmt.Errorf("%w: received part %d at position %d, expected part %d at position %d", ErrChunk, part, at, wantPart, wantAt)
	}
	if len(b) == 0 || sha256.Sum256(b) != sum {
		return fmt.Errorf("%w: checksum mismatch in %d bytes at position %d", ErrChunk, len(b), at)
	}
	if part == PartTrim {
		if p.trimReceived+int64(len(b)) > p.manifest.TrimSize {
			return fmt.Errorf("%w: the trim metadata is longer than %d bytes", ErrChunk, p.manifest.TrimSize)
		}
		return nil
	}

	for off := 0; off < len(b); {
		h, err := record.Verify(b[off:])
		if err != nil {
			return fmt.Errorf("%w: %w", ErrChunk, err)
		}
		if h.End() > p.manifest.End || h.Epoch > p.manifest.Epoch {
			return fmt.Errorf("%w: a batch of epoch %d ends at position %d, but the snapshot ends at %d in epoch %d",
				ErrChunk, h.Epoch, h.End(), p.manifest.End, p.manifest.Epoch)
		}
		off += int(h.Length)
	}
	return nil
}

// addTrimChunk buffers a chunk of the trim metadata. After the last chunk, it returns the decoded
// files, or an error that wraps ErrDiffers or ErrChunk. For an earlier chunk, it returns nil and no error.
func (p *progress) addTrimChunk(b []byte) (*TrimFiles, error) {
	p.trimData = append(p.trimData, b...)
	p.trimReceived += int64(len(b))
	if p.trimReceived < p.manifest.TrimSize {
		return nil, nil
	}
	whole := p.trimData
	p.trimData = nil
	if sha256.Sum256(whole) != p.manifest.TrimSum {
		return nil, fmt.Errorf("%w: checksum mismatch in the trim metadata", ErrDiffers)
	}
	files, err := DecodeTrimFiles(whole)
	return &files, err
}

// hashBatches adds batches to the running hash and advances the end position. It returns ErrDiffers
// if the hash at Manifest.Check differs from the sender's.
func (p *progress) hashBatches(b []byte) error {
	for h, batch := range record.Batches(b) {
		p.end = h.End()
		p.chain = record.Chain(p.chain, batch)
		if p.end == p.manifest.Check && p.chain != p.manifest.Chain {
			return fmt.Errorf("%w: at position %d, the log hash should be %016x but is %016x",
				ErrDiffers, p.end, p.manifest.Chain, p.chain)
		}
	}
	return nil
}
