package data

import (
	"fmt"
	"sync"

	"baton/repl/election/forecast"
)

// forecastCache caches election simulations, which are too expensive to repeat for every frame. The
// snapshots of a Source share one cache. A nil cache is valid and stores nothing.
type plays struct {
	mu    sync.Mutex
	known map[string]played
}

type played struct {
	out  []forecast.Outcome
	ways [][]forecast.Remedy
}

// forecastCacheSize is the maximum number of cached simulations. The action menu needs one per
// verb.
const playsKept = 200

// simulate returns the possible outcomes of sit. If no node can lead, the result includes the
// recovery options.
func (p *plays) end(sit forecast.Situation) played {
	key := ""
	if p != nil {
		key = fmt.Sprintf("%+v", sit)
		p.mu.Lock()
		r, ok := p.known[key]
		p.mu.Unlock()
		if ok {
			return r
		}
	}
	r := played{out: forecast.Candidates(sit)}
	if r.out[0].Leader == "" {
		r.ways = forecast.RecoveryPlans(sit)
	}
	if p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.known == nil || len(p.known) >= playsKept {
			p.known = map[string]played{}
		}
		p.known[key] = r
	}
	return r
}
