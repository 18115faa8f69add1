package snapshots

import (
	"sync"
	"time"

	"baton/store/snapshot"
)

// gracePeriod is how long a snapshot still prevents log deletion after its transfer has ended. A
// follower that reconnects within this time can resume the transfer, or fetch the records after the
// snapshot.
const gracePeriod = 2 * time.Minute

// pinSet tracks the snapshots that prevent log segments from being deleted.
type pinSet struct {
	mu     sync.Mutex
	timers map[*snapshot.Snapshot]*time.Timer // grace period timers; nil during a transfer
}

func (p *pinSet) add(s *snapshot.Snapshot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timers[s] = nil
}

// startGrace starts the grace period of a snapshot, and releases the snapshots that were already in
// theirs. One snapshot is enough, because it retains the whole log from its start position.
func (p *pinSet) startGrace(s *snapshot.Snapshot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.releaseFinished()
	p.timers[s] = time.AfterFunc(gracePeriod, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if _, pinned := p.timers[s]; pinned {
			delete(p.timers, s)
			s.Release()
		}
	})
}

// remove releases a snapshot without a grace period.
func (p *pinSet) remove(s *snapshot.Snapshot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.timers, s)
	s.Release()
}

// releaseFinished releases the snapshots that are in their grace period. The caller must hold mu.
func (p *pinSet) releaseFinished() {
	for s, grace := range p.timers {
		finished := grace != nil
		if finished {
			grace.Stop()
			delete(p.timers, s)
			s.Release()
		}
	}
}
