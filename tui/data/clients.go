package data

import (
	"context"
	"time"

	"baton/node/adminapi"
)

// clientsPerSecond is the maximum number of connections that a console fetches from the leader per
// second to keep its client history current.
const clientsPerSecond = 1000

// clientsRetry is the delay after a failed request.
const clientsRetry = time.Second

// clientCursor is a poller's position in its node's client list.
type clientCursor struct {
	epoch, revision uint64
	due             time.Time     // earliest time for the next request
	clockOffset     time.Duration // of the leader; constant in an epoch, because a connection is identified by its start
}

// pollClients updates the client history from the leader with the given status. It requests the changes only
// if the status shows a new epoch or revision. Within an epoch, it limits the rate to clientsPerSecond. If
// nothing has changed, it records an empty change at the time of the status.
func (p *poller) pollClients(ctx context.Context, st adminapi.Status) {
	s, cursor := p.source, &p.clients
	servesClients := st.Clients.Revision != 0
	if !servesClients {
		return
	}

	changes := adminapi.ConnectionChanges{Epoch: st.Epoch}
	newEpoch := st.Epoch != cursor.epoch
	if newEpoch || st.Clients.Revision > cursor.revision {
		if st.State != adminapi.StateServing {
			return
		}
		if !newEpoch && s.cfg.Now().Before(cursor.due) {
			return
		}
		fetched, ok := p.advanceClients(ctx, st)
		if !ok {
			return
		}
		changes = Sanitized(fetched)
	}
	for i := range changes.Connections { // the failovers are on the console's clock
		c := &changes.Connections[i]
		c.Since = c.Since.Add(-cursor.clockOffset)
		if !c.Closed.IsZero() {
			c.Closed = c.Closed.Add(-cursor.clockOffset)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.clients.Observe(st.Now.Add(-cursor.clockOffset), changes)
}

// advanceClients fetches the connection changes, moves the cursor past them, and sets the earliest time of the
// next request. It returns false if the request failed.
func (p *poller) advanceClients(ctx context.Context, st adminapi.Status) (adminapi.ConnectionChanges, bool) {
	s, cursor := p.source, &p.clients
	fetched, err := p.fetchClients(ctx, st)
	if err != nil {
		cursor.due = s.cfg.Now().Add(clientsRetry)
		return adminapi.ConnectionChanges{}, false
	}
	delay := time.Duration(len(fetched.Connections)) * time.Second / clientsPerSecond
	cursor.due = s.cfg.Now().Add(delay)
	cursor.epoch = fetched.Epoch
	cursor.revision = fetched.Revision
	return fetched, true
}

// fetchClients returns the changes since the last request. In a new epoch, it first resets the cursor.
func (p *poller) fetchClients(ctx context.Context, st adminapi.Status) (adminapi.ConnectionChanges, error) {
	ctx, cancel := context.WithTimeout(ctx, ListTimeout)
	defer cancel()
	if st.Epoch != p.clients.epoch {
		p.clients = clientCursor{epoch: st.Epoch, clockOffset: p.source.outages.ClockOffset(st.Node)}
	}
	return p.client.ConnectionChanges(ctx, p.clients.revision)
}

// countProducersLocked returns the number of producers of the node with the given status. The client history is
// not updated while a leader does not serve, so the connections in the status limit the result. The caller must
// hold s.mu.
func (s *Source) countProducersLocked(st *adminapi.Status) int {
	if st.Role != adminapi.RoleLeader {
		return 0
	}
	return min(s.mu.clients.Producers(st.Epoch), st.Clients.Connections)
}
