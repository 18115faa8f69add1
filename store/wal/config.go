package wal

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"baton/store/record"
	"baton/store/vfs"
)

// DefaultSegmentSize is the segment size in bytes if Config.SegmentSize is 0.
const DefaultSegmentSize = 64 << 20

// Size limits and tuning parameters.
const (
	minSegmentSize = 4 << 10
	maxSegmentSize = 1 << 40
	allocChunk     = 1 << 20  // bytes preallocated at a time
	allocFraction  = 16       // the preallocator wakes after each 1/16 of a chunk is used
	aheadMax       = 8 << 20  // maximum bytes preallocated in addition to the reserve
	smallSync      = 32 << 10 // pad writes with zeros if the average sync is smaller than this
	largeWrite     = 64 << 10 // appends of this size are written without being copied
	padBytes       = 256 << 10
	readChunk      = 1 << 20
	markFraction   = 64                   // a flush mark is written every 1/64 of a segment
	maxOpenFiles   = 64                   // maximum sealed segments kept open for readers
	shrinkStep     = 2 << 20              // bytes of a trimmed segment that are freed at a time
	shrinkPauseMax = 4 * time.Millisecond // maximum pause after each shrink step
	// fullPauseMin and fullPauseMax bound the exponential backoff while the disk is full.
	fullPauseMin = 50 * time.Millisecond
	fullPauseMax = time.Second
)

// Errors returned by this package. Test for them with errors.Is. See also [CorruptionError].
var (
	// ErrFailed means that an earlier I/O error has permanently stopped appends and flushes. The
	// returned error also wraps that I/O error.
	ErrFailed = errors.New("the write-ahead log stopped after an I/O error")
	// ErrFull means that an append was rejected because the disk is full. Appends succeed again
	// once space is available.
	ErrFull = record.ErrFull
	// ErrClosed means that the log has been closed.
	ErrClosed = errors.New("the write-ahead log is closed")
	// ErrBelowStart means that the position has been trimmed from the log.
	ErrBelowStart = errors.New("the position is before the start of the log")
	// ErrPosition means that the position is beyond the end of the log or is not a batch boundary.
	ErrPosition = errors.New("invalid log position")
	// ErrGap means that batches passed to AppendRaw do not start at the end of the log.
	ErrGap = errors.New("the batch does not start at the end of the log")
	// ErrEpoch means that a batch passed to AppendRaw has a lower epoch than the preceding batch.
	ErrEpoch = errors.New("the batch is from an older epoch")
	// ErrTruncated means that the log was truncated below the position that WaitFlushed was waiting
	// for.
	ErrTruncated = errors.New("the log was truncated")
	// ErrVersion means that a segment has a format version that this version cannot read.
	ErrVersion = errors.New("unsupported segment version")
)

// CorruptionError reports that stored log data is corrupt or missing. The log never truncates or
// skips such data by itself.
type CorruptionError struct {
	File     string
	Position record.Position
	Expected string
	Found    string
	Remedy   string // what the operator should do
	Err      error  // underlying error; may be nil
}

func (e *CorruptionError) Error() string {
	return fmt.Sprintf("%s is corrupt at position %d: expected %s, found %s; %s",
		e.File, e.Position, e.Expected, e.Found, e.Remedy)
}

func (e *CorruptionError) Unwrap() error { return e.Err }

// RemedyRepair is the remedy for a corrupt log. It never suggests restoring a copy of the
// files, because an older copy lacks messages that the node has acknowledged.
const RemedyRepair = "a running cluster member repairs its log from the leader automatically; " +
	"for a single node, restore a backup into a new directory (baton backup restore) or keep the intact part (baton store repair DIR)"

// RemedyVersion is the remedy for a file with an unsupported format version, such as a file of a later release.
const RemedyVersion = "use the version of Baton that wrote the file, or a later one"

// Config configures a Log. Dir is required.
type Config struct {
	Dir string // data directory, which contains the log's directory
	FS  vfs.FS // file system; nil means the operating system's
	// Name is the log's subdirectory in Dir. The default is "log". Incoming snapshots and
	// quarantined logs use other names.
	Name string

	// SegmentSize is the number of bytes of batches per segment. The default is 64 MiB.
	SegmentSize int64
	// FlushInterval is the minimum time between two syncs. Zero syncs after every write. The
	// in-memory sync modes use a longer interval.
	FlushInterval time.Duration
	// QueueBytes limits the data that is appended but not yet written. Append blocks at the limit,
	// but a single larger batch is still accepted. The default is 64 MiB.
	QueueBytes int64
	// ReserveBytes is the preallocated space that is kept for urgent batches on a full disk; see
	// [Log.Append]. The default is 4 MiB. It is capped at a quarter of SegmentSize.
	ReserveBytes int64
	// StartHeld makes the log allocate no space until the caller calls [Log.HoldSpace] with false.
	StartHeld bool
	// Start is the base position of the log's first segment. Open removes the segments below it. If
	// no segment starts there, the log is corrupt.
	Start record.Position
	// Boundaries lists the epochs that began before Start. It is used only for the first segment
	// header of a new log.
	Boundaries []record.EpochBoundary
	// Flushed is a position that the caller knows to have been flushed. A log that ends below it is
	// corrupt.
	Flushed record.Position
	// MarkFile is the path of the file in which the log records its exact flush position. An empty
	// path disables the file. The caller must remove the file when it removes the log.
	MarkFile string
	// BeforeSuspectCut, if not nil, is called before Open removes an invalid tail that may hold
	// acknowledged batches. An error makes Open fail and leaves the segment unchanged.
	BeforeSuspectCut func(segment string, t Tail) error

	Logger *slog.Logger     // a nil Logger disables logging
	Now    func() time.Time // clock for batch timestamps; nil means time.Now
}

func (c Config) withDefaults() Config {
	if c.FS == nil {
		c.FS = vfs.OS{}
	}
	c.Name = cmp.Or(c.Name, logDir)
	c.SegmentSize = cmp.Or(c.SegmentSize, DefaultSegmentSize)
	c.QueueBytes = cmp.Or(c.QueueBytes, 64<<20)
	c.ReserveBytes = cmp.Or(c.ReserveBytes, 4<<20)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Now == nil {
		c.Now = time.Now
	}
	return c
}

// Validate returns an error for the first invalid setting.
func (c Config) Validate() error {
	if c.Dir == "" {
		return errors.New("a log directory is required")
	}
	sizeInRange := c.SegmentSize >= minSegmentSize && c.SegmentSize <= maxSegmentSize
	usesDefault := c.SegmentSize == 0
	if !usesDefault && !sizeInRange {
		return fmt.Errorf("segment size %d is out of range: it must be between %d and %d bytes",
			c.SegmentSize, minSegmentSize, int64(maxSegmentSize))
	}
	if c.FlushInterval < 0 {
		return fmt.Errorf("flush interval %s must not be negative", c.FlushInterval)
	}
	if c.ReserveBytes < 0 {
		return fmt.Errorf("disk reserve of %d bytes must not be negative", c.ReserveBytes)
	}
	if c.QueueBytes < 0 {
		return fmt.Errorf("write queue limit %d must not be negative", c.QueueBytes)
	}
	return nil
}
