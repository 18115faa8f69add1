// Package events keeps a node's most recent events and log lines for any number of readers. A slow
// reader never blocks the node. It loses the oldest events instead, and receives [ErrMissed].
package events

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"baton/node/adminapi"
)

// ErrMissed means that events were overwritten before the reader fetched them.
var ErrMissed = errors.New("older events were dropped because the reader was too slow")

// Ring is a bounded event log that is safe for concurrent use. Create it with [New].
type Ring struct {
	// Observer, if not nil, is called with every event. Set it before the first call of Add.
	Observer func(adminapi.Event)

	node string
	log  *slog.Logger

	mu struct {
		sync.Mutex
		buf   []adminapi.Event // ring buffer; the event with number seq is at index (seq-1) % len(buf)
		next  uint64           // sequence number of the next event
		added chan struct{}    // closed and replaced whenever an event is added
	}
}

// New returns a ring with the given capacity for the events of one node. [Ring.Add] derives its
// loggers from `log`, which may be nil.
func New(node string, size int, log *slog.Logger) *Ring {
	r := &Ring{node: node, log: cmp.Or(log, slog.New(slog.DiscardHandler))}
	r.mu.buf = make([]adminapi.Event, max(size, 1))
	r.mu.next = 1
	r.mu.added = make(chan struct{})
	return r
}

// NoEpoch is the epoch of an event that concerns no particular leadership.
const NoEpoch = 0

// Add records an event with the current time. The text is a sentence for the console. The fields
// alternate between name and value.
//
// Add does not log the event. The caller can log it with the returned logger, which includes the
// epoch and the fields.
func (r *Ring) Add(kind string, epoch uint64, text string, fields ...string) *slog.Logger {
	e := adminapi.Event{At: time.Now(), Node: r.node, Kind: kind, Epoch: epoch, Text: text}
	var args []any
	if epoch != NoEpoch {
		args = append(args, "epoch", epoch)
	}
	for i := 0; i+1 < len(fields); i += 2 {
		if e.Fields == nil {
			e.Fields = map[string]string{}
		}
		e.Fields[fields[i]] = fields[i+1]
		args = append(args, fields[i], fields[i+1])
	}
	r.mu.Lock()
	e.Seq = r.mu.next
	r.mu.buf[r.indexOf(e.Seq)] = e
	r.mu.next++
	close(r.mu.added) // wakes the callers of After
	r.mu.added = make(chan struct{})
	r.mu.Unlock()
	if r.Observer != nil {
		r.Observer(e)
	}
	return r.log.With(args...)
}

// Last returns the sequence number of the newest event, or 0 if there is none.
func (r *Ring) Last() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.next - 1
}

// indexOf returns the index of an event in the buffer. Sequence numbers start at 1. The caller holds r.mu.
func (r *Ring) indexOf(seq uint64) uint64 {
	return (seq - 1) % uint64(len(r.mu.buf))
}

// After returns the retained events with a sequence number greater than seq, oldest first. It waits
// for at least one event, or returns the error of ctx. If some of the requested events were
// overwritten, it returns the rest together with [ErrMissed].
func (r *Ring) After(ctx context.Context, seq uint64) ([]adminapi.Event, error) {
	for {
		r.mu.Lock()
		size := uint64(len(r.mu.buf))
		added, next := r.mu.added, r.mu.next
		if seq >= next { // the reader's sequence number is from before a restart
			seq = 0
		}
		oldestRetained := next - min(next, size)
		from := max(seq+1, oldestRetained)
		var out []adminapi.Event
		for s := from; s < next; s++ {
			out = append(out, r.mu.buf[r.indexOf(s)])
		}
		r.mu.Unlock()

		if len(out) > 0 {
			overwritten := from > seq+1
			if overwritten {
				return out, ErrMissed
			}
			return out, nil
		}
		select {
		case <-added:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
