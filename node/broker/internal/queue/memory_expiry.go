package queue

import "slices"

const (
	// One call of DropExpired drops at most sweepMin messages and a sixteenth of the backlog, because a publisher waits for it.
	sweepMin = 1024
	// sweptPerMillisecond limits the rate at which repeated calls of DropExpired examine unexpired messages.
	sweptPerMillisecond = 10_000
)

// DropExpired drops undelivered messages of an in-memory queue that have expired at now, in Unix milliseconds. It reports
// whether it has dropped any, and a further call can then drop more. It does nothing if it has just examined all
// messages of a long backlog.
func (q *Queue) DropExpired(now int64) bool {
	backlog := q.countUndelivered()
	elapsed := now - q.sweptAt
	if elapsed >= 0 && elapsed < int64(backlog/sweptPerMillisecond) {
		return false
	}
	dropsMax := sweepMin + backlog/16
	drops := 0
	for _, l := range q.levels {
		l.waiting = slices.DeleteFunc(l.waiting, func(m *Message) bool {
			if drops == dropsMax || m.Deadline == 0 || now < m.Deadline {
				return false
			}
			drops++
			l.forgetReturn(m)
			q.dropMessage(m, expiredCause)
			return true
		})
		if len(l.waiting) == 0 {
			l.waiting = nil // frees the array
		}
	}
	if drops < dropsMax {
		q.sweptAt = now
	}
	return drops > 0
}
