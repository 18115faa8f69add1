package node

import "baton/node/sleep"

// runPeriodically calls round every Config.RetentionInterval, from the epoch's first commit until
// the leadership ends. It logs errors with the name of the task, and suppresses repetitions of the
// same error.
func (l *leadership) runPeriodically(task string, round func() error) {
	select {
	case <-l.leader.Ready():
	case <-l.ctx.Done():
		return
	}
	logged := ""
	for sleep.For(l.ctx, l.n.cfg.RetentionInterval) {
		err := round()
		if err == nil {
			logged = ""
		} else if l.ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			l.n.cfg.Logger.Warn("background task failed; retrying", "task", task, "error", err)
		}
	}
}
