package store

import (
	"context"
	"time"

	"baton/store/record"
)

// CommitTime returns the time at which a leader wrote the last applied batch. It returns the zero time if the log
// no longer has that batch. It reads up to one segment, and returns read errors and errors from ctx.
func (s *Store) CommitTime(ctx context.Context) (written time.Time, err error) {
	const readBytes = 1 << 20
	applied, _ := s.Applied()
	log := s.Log()
	at := applied
	for _, base := range log.Bases() {
		if base < applied {
			at = base
		}
	}
	for at < applied {
		raw, err := log.Read(at, readBytes)
		if err != nil || len(raw) == 0 {
			return written, err
		}
		for h := range record.Batches(raw) {
			if h.End() <= applied {
				written = h.Time
			}
			at = h.End()
		}
		if err := ctx.Err(); err != nil {
			return written, err
		}
	}
	return written, nil
}

// A commitClock finds the time of the last batch that a later batch of the same log shows to be committed.
type commitClock struct {
	committed time.Time
	pending   []record.Header // oldest first
}

// pendingMax limits commitClock.pending. A batch beyond the limit can only make the result earlier.
const pendingMax = 4096

// add records the next batch of the log.
func (c *commitClock) add(h record.Header) {
	for len(c.pending) > 0 && c.pending[0].End() <= h.Commit {
		c.committed = c.pending[0].Time
		c.pending = c.pending[1:]
	}
	if len(c.pending) < pendingMax {
		c.pending = append(c.pending, h)
	}
}

// NewerMessages describes the messages that a log has stored after the end of another log.
type NewerMessages struct {
	Count       uint64    // one for each queue of a message; includes acknowledged messages
	First, Last time.Time // zero if Count is 0
	Trimmed     bool      // the log has deleted some of the newer batches, so Count can be too low
}

// SurveyNewer counts the messages in the intact part of a log that were stored after end. The other arguments and
// the errors are as for [SurveyLog].
func SurveyNewer(ctx context.Context, cfg Config, name string, end record.LogEnd) (found NewerMessages, err error) {
	src, err := openSalvageSource(cfg.withDefaults(), name)
	if err != nil || !src.hasStart {
		return found, err
	}
	_, err = src.log.ReadIntact(func(batch []byte) error {
		for h := range record.Batches(batch) {
			if end.Before(record.LogEnd{Epoch: h.Epoch, Position: h.End()}) {
				followsGap := h.Position > 0 && h.Position == src.start.Trim.Base
				found.Trimmed = found.Trimmed || followsGap
				found.add(h, batch)
			}
		}
		return ctx.Err()
	})
	return found, err
}

// add counts the new messages of a batch. The moves of a compaction are not new.
func (m *NewerMessages) add(h record.Header, batch []byte) {
	for r := range record.Records(batch) {
		if r.Type != record.TypeEnqueue && r.Type != record.TypeReference {
			continue
		}
		if m.Count == 0 {
			m.First = h.Time
		}
		m.Count++
		m.Last = h.Time
	}
}
