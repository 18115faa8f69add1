package index

import (
	"time"

	"baton/store/record"
)

// DedupWindow limits the retained deduplication IDs. An ID expires when it exceeds any of the
// limits. The number of copies of a message affects none of them.
type DedupWindow struct {
	Since time.Time // IDs of sends before this time expire
	Count uint64    // an ID expires when it has this many newer IDs
	// Bytes is the maximum distance from the oldest ID to the applied position. An ID beyond it
	// expires if the newer messages, each counted once, take at least half as many bytes. Otherwise
	// references or acknowledgements have filled the log, and the ID is moved.
	Bytes record.Position
	// MoveBelow is a position below which each ID that does not expire is moved.
	MoveBelow record.Position
}

// DedupLimit identifies a limit of a DedupWindow that expires IDs before their time.
type DedupLimit uint8

// Values of DedupLimit.
const (
	ByCount DedupLimit = iota + 1
	ByBytes
)

// DedupStep is one step in enforcing a DedupWindow.
type DedupStep struct {
	Below record.Position // position for a [record.Forget]; 0 if all IDs are inside the window
	Moves []record.MoveID // the IDs below that position that have not expired
	// Early is the limit that expired an ID that is newer than DedupWindow.Since, or 0. Sent is the time
	// of the newest such send.
	Early DedupLimit
	Sent  time.Time
}

// dedupStepBytes is the approximate maximum size of the IDs in one DedupStep.
const dedupStepBytes = 1 << 20

// NextDedupStep returns the next step that enforces a window. It examines at most `limit` IDs, to keep
// the resulting batch cheap.
//
// IDs expire in log order. A moved ID follows some newer ones, so it can stay for up to twice the
// window. No ID expires before it exceeds a limit.
func (ix *Index) NextDedupStep(w DedupWindow, limit int) (step DedupStep, err error) {
	ix.mu.RLock()
	current := ix.mu.state
	ix.mu.RUnlock()
	if current.ids == 0 {
		return step, nil
	}

	since := w.Since.UnixMilli()
	stepBytes := 0
	err = ix.idsFrom(0, func(entry dedupEntry) bool {
		newer := current.sends.minus(entry.sends)
		beyondBytes := current.applied-entry.at > w.Bytes
		mostlyMessages := newer.bytes >= uint64(w.Bytes/2) // see DedupWindow.Bytes
		switch {
		case entry.at >= current.applied: // the ID was applied after the state was read
			return false
		case entry.time < since:
			// The ID has expired by age.
		case newer.ids >= w.Count:
			step.Early = ByCount
			step.Sent = time.UnixMilli(entry.time)
		case beyondBytes && mostlyMessages:
			step.Early = ByBytes
			step.Sent = time.UnixMilli(entry.time)
		case beyondBytes || entry.at < w.MoveBelow:
			step.Moves = append(step.Moves, record.MoveID{ID: entry.id, Time: entry.time, IDs: newer.ids, Bytes: newer.bytes})
		default: // the ID is within the window
			return false
		}
		step.Below = entry.at + 1 // Below is exclusive
		limit--
		stepBytes += len(entry.id)
		return limit > 0 && stepBytes < dedupStepBytes
	})
	return step, err
}
