package index

import (
	"slices"

	"baton/store/record"
)

func pausedKey(queue string) []byte { return append([]byte{prefixPaused}, queue...) }

// Paused returns the sorted names of the paused queues. The caller must not modify the result.
func (ix *Index) Paused() []string {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return ix.mu.paused
}

// applyPause pauses or resumes a queue. It does nothing if the queue is already in that state.
func (c *changeSet) applyPause(r record.Record) error {
	p, err := record.ParsePause(r.Body)
	if err != nil {
		return err
	}
	i, wasPaused := slices.BinarySearch(c.paused, p.Queue)
	if wasPaused == p.Paused {
		return nil
	}
	c.paused = slices.Clone(c.paused) // readers share the published list
	if wasPaused {
		c.paused = slices.Delete(c.paused, i, i+1)
		if len(c.paused) == 0 {
			c.paused = nil
		}
		c.kv.Delete(pausedKey(p.Queue))
	} else {
		c.paused = slices.Insert(c.paused, i, p.Queue)
		c.kv.Put(pausedKey(p.Queue), nil)
	}
	if c.sink != nil {
		c.events = append(c.events, func(s Sink) { s.Paused(p.Queue, p.Paused) })
	}
	return nil
}

func (ix *Index) loadPaused() error {
	return ix.loadEach(prefixPaused, func(key, _ []byte) error {
		ix.mu.paused = append(ix.mu.paused, string(key[1:]))
		return nil
	})
}
