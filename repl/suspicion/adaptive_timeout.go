package suspicion

import "time"

const (
	// margin is how many times later than the latest one a frame may be.
	margin = 4
	// memory is the time in which patience that nothing tries falls from the most to the
	// least.
	memory = time.Minute
)

// Patience is how long a leader may be silent: briefly where its frames are always on
// time, longer where machine or network have been seen to hold them up. It is an accrual
// failure detector (Hayashibara et al., 2004) that goes by the recent worst in place of a
// distribution, for stalls are rare and come in company. It has one owner at a time.
type Patience struct {
	Least, Most time.Duration // 0 < Least <= Most
	Heartbeat   time.Duration // the silence that is not late

	extra time.Duration // beyond Least, as of at; at most Most-Least
	at    time.Time
}

// Limit is the silence after which the leader is suspected now.
func (p *Patience) Limit(now time.Time) time.Duration {
	forgotten := float64(p.Most-p.Least) * min(max(now.Sub(p.at).Seconds()/memory.Seconds(), 0), 1)
	return p.Least + max(p.extra-time.Duration(forgotten), 0)
}

// Heard notes a silence of a leader that was alive.
func (p *Patience) Heard(silence time.Duration, now time.Time) {
	if extra := min(margin*(silence-p.Heartbeat), p.Most-p.Least); extra > 0 && p.Least+extra > p.Limit(now) {
		p.extra, p.at = extra, now
	}
}
