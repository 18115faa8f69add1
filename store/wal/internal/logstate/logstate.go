// Package logstate is the state machine that coordinates the goroutines of a write-ahead log. It
// says which operations are in progress, and which may start. It performs no I/O and has no lock;
// the log calls it with its own mutex held.
//
// A [State] has four parts, because a write, a sync and a truncation can overlap. [State.Next]
// performs all transitions:
//
//	Part       Event           From                To          Also requires
//	lifecycle  BeginTruncate   open                truncating
//	           BeginRemove     truncating          removing    no write
//	           EndTruncate     truncating          open
//	                           removing            open
//	           Close           open                closed      (also uncorks)
//	write      BeginWrite      none                writing     not removing, not corked
//	           BeginRoll       writing             rolling
//	           EndRoll         rolling             writing
//	           EndWrite        writing             none
//	flusher    BeginSync       idle                syncing     not rolling, not removing
//	           EndSync         syncing             idle
//	           BeginPause      idle                paused
//	           EndPause        paused              idle
//	cork       Cork            uncorked            corked      (ignored if closed)
//	           CorkAfterWrite  uncorked            corking     (ignored if closed)
//	           BeginWrite      corking             corked
//	           Uncork          any                 uncorked
//
// A fatal error is not a state. It can occur in every state, and the operations in progress must
// still end before the log can close its files.
package logstate

// State is the state of a log. The zero State is an open log with no operation in progress.
type State struct {
	lifecycle lifecycle
	write     write
	flusher   flusher
	cork      cork
}

type lifecycle uint8

const (
	open       lifecycle = iota
	truncating           // appends are blocked; the queue is written and the tail is copied
	removing             // the truncation removes the tail from the segments
	closed               // appends are rejected; the flusher writes and syncs the remaining batches
)

type write uint8

const (
	noWrite write = iota
	writing       // one goroutine writes a group of batches
	rolling       // that goroutine replaces the active segment
)

type flusher uint8

const (
	idle    flusher = iota // the flusher waits for work, or writes
	syncing                // the flusher syncs the active segment
	paused                 // the flusher waits for the flush interval
)

type cork uint8

const (
	uncorked cork = iota
	corking       // batches from before the cork are queued, so one more write may start
	corked        // no write may start
)

// Event is an input of the state machine. The package comment lists its transitions.
type Event uint8

// The events.
const (
	BeginTruncate Event = iota
	BeginRemove
	EndTruncate
	Close
	BeginWrite
	BeginRoll
	EndRoll
	EndWrite
	BeginSync
	EndSync
	BeginPause
	EndPause
	Cork           // the log is corked while its queue is empty
	CorkAfterWrite // the log is corked while batches are queued
	Uncork
)

// Next returns the state after an event, and reports whether the event is allowed. If it is not,
// Next returns s.
func (s State) Next(e Event) (next State, allowed bool) {
	next = s
	switch e {
	case BeginTruncate:
		allowed = s.lifecycle == open
		next.lifecycle = truncating
	case BeginRemove:
		allowed = s.lifecycle == truncating && s.write == noWrite
		next.lifecycle = removing
	case EndTruncate:
		allowed = s.Truncating()
		next.lifecycle = open
	case Close:
		allowed = s.lifecycle == open
		next.lifecycle = closed
		next.cork = uncorked

	case BeginWrite:
		allowed = s.write == noWrite && s.lifecycle != removing && s.cork != corked
		next.write = writing
		if s.cork == corking {
			next.cork = corked
		}
	case BeginRoll:
		allowed = s.write == writing
		next.write = rolling
	case EndRoll:
		allowed = s.write == rolling
		next.write = writing
	case EndWrite:
		allowed = s.write == writing
		next.write = noWrite

	case BeginSync:
		allowed = s.flusher == idle && !s.Exclusive()
		next.flusher = syncing
	case EndSync:
		allowed = s.flusher == syncing
		next.flusher = idle
	case BeginPause:
		allowed = s.flusher == idle
		next.flusher = paused
	case EndPause:
		allowed = s.flusher == paused
		next.flusher = idle

	case Cork:
		allowed = true
		next.cork = s.nextCork(corked)
	case CorkAfterWrite:
		allowed = true
		next.cork = s.nextCork(corking)
	case Uncork:
		allowed = true
		next.cork = uncorked
	}
	if !allowed {
		return s, false
	}
	return next, true
}

// nextCork returns the cork state after a request to delay writes (see wal.Log.Cork). The request has no
// effect if the log is closed or an earlier request still applies.
func (s State) nextCork(requested cork) cork {
	if s.lifecycle == closed || s.cork != uncorked {
		return s.cork
	}
	return requested
}

// Closed reports whether the log is closing or closed.
func (s State) Closed() bool { return s.lifecycle == closed }

// Truncating reports whether a truncation is in progress. Appends, trims, other truncations and
// Close wait for its end.
func (s State) Truncating() bool { return s.lifecycle == truncating || s.lifecycle == removing }

// Exclusive reports whether a segment roll or a truncation has claimed the active segment. No sync
// or preallocation of that segment may start, but one that started earlier may still be running.
func (s State) Exclusive() bool { return s.write == rolling || s.lifecycle == removing }

// Writing reports whether a write is in progress, including its segment rolls.
func (s State) Writing() bool { return s.write != noWrite }

// Syncing reports whether the flusher is syncing the active segment.
func (s State) Syncing() bool { return s.flusher == syncing }

// FlusherBusy reports whether the flusher is syncing or paused, and therefore cannot write.
func (s State) FlusherBusy() bool { return s.flusher != idle }

// Corked reports whether the queued batches must not be written yet.
func (s State) Corked() bool { return s.cork == corked }
