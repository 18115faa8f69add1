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

// simulate returns the result of simulateElection, from the cache if possible. A full cache is emptied. A nil
// cache stores nothing.
func (c *forecastCache) simulate(sit forecast.Situation) simulation {
	if c == nil {
		return simulateElection(sit)
	}
	key := fmt.Sprintf("%+v", sit)
	c.mu.Lock()
	result, ok := c.results[key]
	c.mu.Unlock()
	if ok {
		return result
	}

	result = simulateElection(sit)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.results == nil || len(c.results) >= forecastCacheSize {
		c.results = map[string]simulation{}
	}
	c.results[key] = result
	return result
}

// serves reports whether a leader can confirm sends at the end of the simulation.
func (c *forecastCache) serves(sit forecast.Situation) bool {
	return c.simulate(sit).outcomes[0].Leader != ""
}

// simulateElection returns the possible election outcomes. If no leader can be elected, the result includes
// the recovery options.
func simulateElection(sit forecast.Situation) simulation {
	result := simulation{outcomes: forecast.Candidates(sit)}
	unelectable := result.outcomes[0].Leader == ""
	if unelectable {
		result.recoveries = forecast.RecoveryPlans(sit)
	}
	return result
}
