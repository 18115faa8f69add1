package data

import (
	"fmt"
	"sync"

	"baton/repl/election/forecast"
)

// forecastCache caches election simulations, which are too expensive to repeat for every frame. The
// snapshots of a Source share one cache. A nil cache is valid and stores nothing.
type forecastCache struct {
	mu      sync.Mutex
	results map[string]simulation
}

type simulation struct {
	outcomes   []forecast.Outcome
	recoveries [][]forecast.Remedy
}

// forecastCacheSize limits the number of cached simulations. The menu needs one per action.
const forecastCacheSize = 200

// simulate returns the possible election outcomes. If no leader can be elected, the result includes
// the recovery options.
func (p *forecastCache) simulate(sit forecast.Situation) simulation {
	key := ""
	if p != nil {
		key = fmt.Sprintf("%+v", sit)
		p.mu.Lock()
		r, ok := p.results[key]
		p.mu.Unlock()
		if ok {
			return r
		}
	}
	r := simulation{outcomes: forecast.Candidates(sit)}
	if r.outcomes[0].Leader == "" {
		r.recoveries = forecast.RecoveryPlans(sit)
	}
	if p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.results == nil || len(p.results) >= forecastCacheSize {
			p.results = map[string]simulation{}
		}
		p.results[key] = r
	}
	return r
}
