package node

import "time"

// runPeriodically calls round every Config.RetentionInterval, from the epoch's first commit until
// the leadership ends. It logs errors with the message complaint, and suppresses repetitions of the
// same error.
func (l *leadership) runPeriodically(complaint string, round func() error) {
	select {
	case <-l.leader.Ready():
	case <-l.ctx.Done():
		return
	}
	tick := time.NewTicker(l.n.cfg.RetentionInterval)
	defer tick.Stop()
	said := ""
	for {
		select {
		case <-tick.C:
		case <-l.ctx.Done():
			return
		}
		err := round()
		if err == nil {
			said = ""
		} else if l.ctx.Err() == nil && err.Error() != said {
			said = err.Error()
			l.n.cfg.Logger.Warn(complaint, "err", err)
		}
	}
}
