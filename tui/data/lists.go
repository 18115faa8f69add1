package data

import (
	"context"
	"time"

	"baton/node/adminapi"
)

// ListTimeout is the timeout of a request for a list, such as the queues or the clients.
const ListTimeout = 30 * time.Second

// ListInterval returns the time between two requests for a list, if the last request took the given
// time. The list then occupies a slow link for a third of the time. The result is at most ListTimeout.
func ListInterval(minimum, took time.Duration) time.Duration {
	return min(max(minimum, 3*took), ListTimeout)
}

// IsOverdue reports whether a list of the given age should have been replaced by now.
// It allows one and a half polling intervals, plus a grace period.
func IsOverdue(age, interval time.Duration) bool {
	const grace = 3 * time.Second
	return age > interval*3/2+grace
}

// queuesPerSecond is the maximum number of queue rows that a console fetches from the leader per
// second. A longer queue list is polled less often.
const queuesPerSecond = 2000

// runLists polls the clients and the queues after each status of a leader, until ctx is done. It has a
// goroutine of its own, so a slow list does not delay the status.
func (p *poller) runLists(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.leads:
		}
		p.source.mu.Lock()
		status := p.status
		p.source.mu.Unlock()
		if status.Role == adminapi.RoleLeader {
			p.pollClients(ctx, status)
			p.pollQueues(ctx, status)
		}
	}
}

// pollQueues requests the queues from the leader with the given status, if a request is due.
func (p *poller) pollQueues(ctx context.Context, st adminapi.Status) {
	now := p.source.cfg.Now
	begun := now()
	if st.Epoch == p.queuesEpoch && begun.Before(p.queuesDue) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ListTimeout)
	defer cancel()
	queues, err := p.client.Queues(ctx)
	if err != nil {
		return // the snapshot shows the age of the last list
	}
	minInterval := time.Duration(len(queues)) * time.Second / queuesPerSecond
	interval := ListInterval(minInterval, now().Sub(begun))
	p.queuesEpoch = st.Epoch
	p.queuesDue = begun.Add(interval)
	p.source.recordQueues(st, queues, interval)
}
