package node

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"baton/node/admin"
	"baton/node/admin/adminapi"
	"baton/node/admin/problem"
	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/broker/selector"
	"baton/node/protocol/connector"
	"baton/node/znode"
	"baton/store/record"
)

// operator implements [admin.Operator]. Its methods fail unless this node is the leader.
type operator struct{ n *Node }

// requireLeader returns the leader's state, broker and client server. It returns [ErrNotLeader] if
// this node has no open broker.
func (o operator) requireLeader() (*leadership, *broker.Broker, *connector.Server, error) {
	l, leader := o.n.state.currentLeadership()
	if l != nil {
		if b, s := l.currentService(); b != nil {
			return l, b, s, nil
		}
	}
	return nil, nil, nil, o.n.notLeaderError(leader)
}

// callBroker passes the leader's broker to the callback. If `changes` is true, it then waits until
// the index is up to date, so that later reads see the change.
func callBroker[T any](o operator, changes bool, do func(*broker.Admin) (T, error)) (answer T, err error) {
	l, b, _, err := o.requireLeader()
	if err == nil {
		answer, err = do(b.Admin())
	}
	if err == nil && changes {
		err = l.awaitApplied()
	}
	return answer, toAPIError(err)
}

func (o operator) changeBroker(do func(*broker.Admin) error) error {
	_, err := callBroker(o, true, func(a *broker.Admin) (struct{}, error) { return struct{}{}, do(a) })
	return err
}

// toAPIError attaches an HTTP status and an API error code to known errors. It returns other errors
// unchanged.
func toAPIError(err error) error {
	for _, c := range []struct {
		is     error
		status int
		code   string
	}{
		{ErrNotLeader, http.StatusConflict, "not_leader"},
		{znode.ErrOlderMember, http.StatusConflict, "older_member"},
		{connector.ErrNoClient, http.StatusNotFound, "no_client"},
		{selector.ErrInvalid, http.StatusBadRequest, "bad_selector"},
		{broker.ErrNoQueue, http.StatusNotFound, adminapi.CodeNoQueue},
		{broker.ErrNoSubscription, http.StatusNotFound, "no_subscription"},
		{broker.ErrInUse, http.StatusConflict, "in_use"},
		{broker.ErrTransaction, http.StatusConflict, "no_transaction"},
		{broker.ErrRef, http.StatusBadRequest, "bad_ref"},
		{broker.ErrPage, http.StatusBadRequest, "bad_page"},
		{broker.ErrDestination, http.StatusBadRequest, "bad_destination"},
		{broker.ErrMessageSize, http.StatusRequestEntityTooLarge, "too_large"},
		{broker.ErrFull, http.StatusServiceUnavailable, "full"},
		{broker.ErrDiskFull, http.StatusInsufficientStorage, "disk_full"},
		{broker.ErrBusy, http.StatusServiceUnavailable, "busy"},
		{broker.ErrNoQuorum, http.StatusServiceUnavailable, "no_quorum"},
		{broker.ErrClosed, http.StatusServiceUnavailable, "in_doubt"},
		{context.Canceled, http.StatusServiceUnavailable, "in_doubt"},
	} {
		if errors.Is(err, c.is) {
			return &admin.StatusError{Status: c.status, Code: c.code, Err: err}
		}
	}
	return err
}

func (o operator) Browse(_ context.Context, queue string, p adminapi.Browse) (adminapi.Page, error) {
	return callBroker(o, false, func(a *broker.Admin) (adminapi.Page, error) { return a.Browse(queue, p) })
}

func (o operator) Publish(ctx context.Context, queue string, p adminapi.Publish) (string, error) {
	m := record.Message{Priority: destination.PriorityNormal, Transient: p.Transient, Deadline: max(int64(p.Expires), 0), DedupID: p.DedupID, Body: p.Body}
	if p.Priority != nil {
		m.Priority = min(*p.Priority, 9)
	}
	if p.Text != "" {
		m.Body = []byte(p.Text)
	}
	for _, h := range p.Headers {
		if h.Name != jms.Header && h.Name != jms.HeaderDestination { // only the broker sets these headers
			m.Headers = append(m.Headers, record.HeaderField{Name: h.Name, Value: h.Value})
		}
	}
	return callBroker(o, true, func(a *broker.Admin) (string, error) { return a.Publish(ctx, queue, m) })
}

func (o operator) Purge(ctx context.Context, queue string, refs []string, report func(adminapi.Progress)) (adminapi.Progress, error) {
	return callBroker(o, true, func(a *broker.Admin) (adminapi.Progress, error) { return a.Remove(ctx, queue, refs, report) })
}

func (o operator) Move(ctx context.Context, queue string, m adminapi.Move, report func(adminapi.Progress)) (adminapi.Progress, error) {
	return callBroker(o, true, func(a *broker.Admin) (adminapi.Progress, error) { return a.Move(ctx, queue, m.To, m.Refs, report) })
}

func (o operator) DeleteQueue(ctx context.Context, queue string) error {
	return o.changeBroker(func(a *broker.Admin) error { return a.DeleteQueue(ctx, queue) })
}

func (o operator) PauseQueue(ctx context.Context, queue string, paused bool) error {
	return o.changeBroker(func(a *broker.Admin) error { return a.PauseQueue(ctx, queue, paused) })
}

// Backup returns a snapshot of the leader's log, which contains every confirmed message.
func (o operator) Backup(ctx context.Context) (io.WriterTo, func(), error) {
	if _, _, _, err := o.requireLeader(); err != nil {
		return nil, nil, toAPIError(err)
	}
	backup, release, err := o.n.snapshots.Backup(ctx)
	return backup, release, toAPIError(err)
}

func (o operator) Transactions() ([]adminapi.Transaction, error) {
	return callBroker(o, false, func(a *broker.Admin) ([]adminapi.Transaction, error) { return a.Prepared(), nil })
}

func (o operator) ResolveTransaction(ctx context.Context, id string, commit bool) error {
	return o.changeBroker(func(a *broker.Admin) error { return a.DecidePrepared(ctx, id, commit) })
}

func (o operator) Connections(queue string) ([]adminapi.Connection, error) {
	_, _, s, err := o.requireLeader()
	if err != nil {
		return nil, toAPIError(err)
	}
	list := s.Connections(queue)
	o.n.rates.FillConnections(list, time.Now())
	found := o.n.history.currentWorkload()
	for i, c := range list {
		list[i].Symptom = found.SymptomOf(problem.OnClient, c.Address, c.DisplayName())
	}
	return list, nil
}

func (o operator) ConnectionChanges(after uint64) (adminapi.ConnectionChanges, error) {
	l, _, s, err := o.requireLeader()
	if err != nil {
		return adminapi.ConnectionChanges{}, toAPIError(err)
	}
	changes, err := s.ConnectionChanges(after)
	if err != nil { // the leader has just closed its client ports
		return changes, toAPIError(o.n.notLeaderError(""))
	}
	changes.Epoch = uint64(l.epoch)
	return changes, nil
}

func (o operator) Disconnect(id uint64, keepOut time.Duration) error {
	_, _, s, err := o.requireLeader()
	if err == nil {
		err = s.Disconnect(id, keepOut)
	}
	return toAPIError(err)
}

func (o operator) Subscriptions() ([]adminapi.Subscription, error) {
	return callBroker(o, false, func(a *broker.Admin) ([]adminapi.Subscription, error) { return a.DurableSubscriptions(), nil })
}

func (o operator) Unsubscribe(ctx context.Context, clientID, name string) error {
	return o.changeBroker(func(a *broker.Admin) error { return a.RemoveDurable(ctx, clientID, name) })
}

func (o operator) Schedules(l adminapi.ListSchedules) (adminapi.SchedulePage, error) {
	return callBroker(o, false, func(a *broker.Admin) (adminapi.SchedulePage, error) { return a.Schedules(l) })
}

func (o operator) RemoveSchedules(ctx context.Context, p adminapi.ScheduleFilter) (int, error) {
	return callBroker(o, false, func(a *broker.Admin) (int, error) { return a.RemoveSchedules(ctx, p) })
}
