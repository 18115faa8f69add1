package data

import (
	"fmt"
	"sync"

	"baton/repl/election/forecast"
)

// plays remembers how situations end. A screen is drawn many times while nothing
// changes, and seven nodes of which five are down can be helped in many ways. It is
// shared by the snapshots of a Source; nil remembers nothing.
type plays struct {
	mu    sync.Mutex
	known map[string]played
}

type played struct {
	out  []forecast.Outcome
	ways [][]forecast.Remedy
}

// playsKept is how many situations are remembered: a menu asks for each verb.
const playsKept = 200

// end plays a situation, and looks for the ways out if nobody leads.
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
