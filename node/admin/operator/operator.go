// Package operator implements the admin API's operations on queues, messages and clients. It calls
// the leader's broker and client server, and converts their errors to HTTP statuses.
//
// The package has no state and no lock. All methods are safe for concurrent use.
package operator

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"baton/node/admin"
	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/broker/jms/header"
	"baton/node/broker/selector"
	"baton/node/protocol/connector"
	"baton/node/znode"
	"baton/store/record"
)

// Service is the broker and the client server of a leader.
type Service struct {
	Epoch        uint64
	Broker       *broker.Broker
	Clients      *connector.Server
	AwaitApplied func() error // waits until the index has all committed records

	// ConfirmLeadership waits until a quorum answers a heartbeat. It returns false if the quorum timeout
	// expires, or if the context or the leadership ends.
	ConfirmLeadership func(context.Context) bool
}

// Config configures an [Operator].
type Config struct {
	// Service returns an error from [admin.NotLeader] or [admin.NotServing] if this node has no open broker.
	Service func() (Service, error)
	// Annotate adds the rates and symptoms to a list of connections.
	Annotate func([]adminapi.Connection)
	// Backup and Skip implement the methods of [admin.Operator] that work on the log.
	Backup func(context.Context) (backup io.WriterTo, release func(), err error)
	Skip   func(context.Context, adminapi.Skip) error
}

// Operator implements [admin.Operator]. Its methods fail unless this node is the leader.
type Operator struct {
	cfg    Config
	dryRun bool
}

// New returns an Operator.
func New(cfg Config) Operator { return Operator{cfg: cfg} }

func (o Operator) Preview() admin.Operator { return Operator{cfg: o.cfg, dryRun: true} }

// indexWait says whether an operation ends with a wait until the index is up to date.
type indexWait uint8

const (
	skipIndexWait indexWait = iota
	waitForIndex            // later reads see the change
)

// callBroker passes the leader's broker to the callback.
func callBroker[T any](o Operator, wait indexWait, do func(*broker.Admin) (T, error)) (answer T, err error) {
	s, err := o.cfg.Service()
	if err != nil {
		return answer, toAPIError(err)
	}
	a := s.Broker.Admin()
	if o.dryRun {
		a = a.Preview()
	}
	answer, err = do(a)
	if err == nil && wait == waitForIndex {
		err = s.AwaitApplied()
	}
	return answer, toAPIError(err)
}

// changeBroker is like callBroker with waitForIndex, for an operation that returns only an error.
func (o Operator) changeBroker(do func(*broker.Admin) error) error {
	_, err := callBroker(o, waitForIndex, func(a *broker.Admin) (struct{}, error) { return struct{}{}, do(a) })
	return err
}

// toAPIError attaches an HTTP status and an API error code to known errors. It returns other errors
// unchanged.
func toAPIError(err error) error {
	knownErrors := []struct {
		err    error
		status int
		code   string
	}{
		{znode.ErrOlderMember, http.StatusConflict, adminapi.CodeRefused},
		{connector.ErrNoClient, http.StatusNotFound, adminapi.CodeNotFound},
		{connector.ErrNoBlock, http.StatusNotFound, adminapi.CodeNotFound},
		{selector.ErrInvalid, http.StatusBadRequest, adminapi.CodeBadRequest},
		{broker.ErrNoQueue, http.StatusNotFound, adminapi.CodeNoQueue},
		{broker.ErrNoSubscription, http.StatusNotFound, adminapi.CodeNotFound},
		{broker.ErrInUse, http.StatusConflict, adminapi.CodeInUse},
		{broker.ErrTransaction, http.StatusNotFound, adminapi.CodeNotFound},
		{broker.ErrRef, http.StatusBadRequest, adminapi.CodeBadRequest},
		{adminapi.ErrSelection, http.StatusBadRequest, adminapi.CodeBadRequest},
		{broker.ErrPage, http.StatusBadRequest, adminapi.CodeBadRequest},
		{broker.ErrDestination, http.StatusBadRequest, adminapi.CodeBadRequest},
		{broker.ErrMessageSize, http.StatusRequestEntityTooLarge, adminapi.CodeTooLarge},
		{broker.ErrFull, http.StatusServiceUnavailable, adminapi.CodeFull},
		{broker.ErrDiskFull, http.StatusInsufficientStorage, adminapi.CodeDiskFull},
		{broker.ErrBusy, http.StatusServiceUnavailable, adminapi.CodeBusy},
		{broker.ErrNoQuorum, http.StatusServiceUnavailable, adminapi.CodeNoQuorum},
		{broker.ErrClosed, http.StatusServiceUnavailable, adminapi.CodeInDoubt},
		{context.Canceled, http.StatusServiceUnavailable, adminapi.CodeInDoubt},
	}
	for _, known := range knownErrors {
		if errors.Is(err, known.err) {
			return &admin.StatusError{Status: known.status, Code: known.code, Err: err}
		}
	}
	return err
}

func (o Operator) AwaitIndex() error {
	return o.changeBroker(func(*broker.Admin) error { return nil })
}

func (o Operator) Browse(_ context.Context, queue string, p adminapi.Browse) (adminapi.Page, error) {
	return callBroker(o, skipIndexWait, func(a *broker.Admin) (adminapi.Page, error) { return a.Browse(queue, p) })
}

// Publish stores a message in a queue and returns its ID. It lowers a priority above 9 to 9.
func (o Operator) Publish(ctx context.Context, queue string, p adminapi.Publish) (string, error) {
	const maxPriority = 9
	m := record.Message{
		Priority:      destination.PriorityNormal,
		NonPersistent: p.NonPersistent,
		Deadline:      int64(p.Expires),
		DedupID:       p.DedupID,
		Body:          p.Binary,
	}
	if p.Priority != nil {
		m.Priority = min(*p.Priority, maxPriority)
	}
	if p.Text != "" {
		m.Body = []byte(p.Text)
	}
	m.Headers = storedHeaders(p)
	return callBroker(o, waitForIndex, func(a *broker.Admin) (string, error) { return a.Publish(ctx, queue, m) })
}

// storedHeaders omits the reserved headers, and marks a binary body as a STOMP send does. As in STOMP, it keeps
// only the first header with each name, so that selectors and all protocols see the same value.
func storedHeaders(p adminapi.Publish) (list []record.HeaderField) {
	if p.Binary != nil && p.Text == "" {
		list = append(list, record.HeaderField{Name: jms.HeaderLength})
	}
	omit := map[string]bool{jms.HeaderLength: list != nil}
	for _, h := range p.Headers {
		if !omit[h.Name] && !header.Is(h.Name, header.Reserved) {
			list = append(list, record.HeaderField{Name: h.Name, Value: h.Value})
			omit[h.Name] = true
		}
	}
	return list
}

func (o Operator) Purge(
	ctx context.Context, queue string, s *adminapi.Selection, report func(adminapi.Progress),
) (adminapi.Progress, error) {
	return callBroker(o, waitForIndex, func(a *broker.Admin) (adminapi.Progress, error) {
		return a.Remove(ctx, queue, s, report)
	})
}

func (o Operator) Move(ctx context.Context, queue string, m adminapi.Move, report func(adminapi.Progress)) (adminapi.Progress, error) {
	return callBroker(o, waitForIndex, func(a *broker.Admin) (adminapi.Progress, error) {
		return a.Move(ctx, queue, m.To, m.Selection(), report)
	})
}

func (o Operator) DeleteQueue(ctx context.Context, queue string) error {
	return o.changeBroker(func(a *broker.Admin) error { return a.DeleteQueue(ctx, queue) })
}

func (o Operator) PauseQueue(ctx context.Context, queue string, paused bool) error {
	return o.changeBroker(func(a *broker.Admin) error { return a.PauseQueue(ctx, queue, paused) })
}

func (o Operator) QueuePolicy(queue string) (adminapi.QueuePolicy, error) {
	return callBroker(o, skipIndexWait, func(a *broker.Admin) (adminapi.QueuePolicy, error) { return a.QueuePolicy(queue) })
}

// Backup returns a snapshot of the leader's log. If no quorum confirms the leadership, the backup has a
// warning, because a newer leader may have confirmed other messages. That is not an error, because
// an operator needs a backup before a forced recovery.
func (o Operator) Backup(ctx context.Context) (admin.Backup, error) {
	s, err := o.cfg.Service()
	if err != nil {
		return admin.Backup{}, toAPIError(err)
	}
	content, release, err := o.cfg.Backup(ctx)
	if err != nil {
		return admin.Backup{}, toAPIError(err)
	}
	backup := admin.Backup{Content: content, Release: release}
	if !s.ConfirmLeadership(ctx) {
		backup.Warning = "no quorum has confirmed that this node is still the leader, " +
			"so the backup may lack messages that a newer leader has confirmed; see baton status"
	}
	return backup, nil
}

func (o Operator) Skip(ctx context.Context, s adminapi.Skip) error {
	return toAPIError(o.cfg.Skip(ctx, s))
}

func (o Operator) Transactions() ([]adminapi.Transaction, error) {
	return callBroker(o, skipIndexWait, func(a *broker.Admin) ([]adminapi.Transaction, error) { return a.Prepared(), nil })
}

func (o Operator) ResolveTransaction(ctx context.Context, id string, commit bool) error {
	return o.changeBroker(func(a *broker.Admin) error { return a.DecidePrepared(ctx, id, commit) })
}

func (o Operator) Connections(queue string) ([]adminapi.Connection, error) {
	s, err := o.cfg.Service()
	if err != nil {
		return nil, toAPIError(err)
	}
	list := s.Clients.Connections(queue)
	o.cfg.Annotate(list)
	return list, nil
}

func (o Operator) ConnectionChanges(after uint64) (adminapi.ConnectionChanges, error) {
	s, err := o.cfg.Service()
	if err != nil {
		return adminapi.ConnectionChanges{}, toAPIError(err)
	}
	changes, err := s.Clients.ConnectionChanges(after)
	if err != nil { // the leader has just closed its client ports
		return changes, admin.NotLeader("")
	}
	changes.Epoch = s.Epoch
	return changes, nil
}

func (o Operator) Disconnect(id uint64, keepOut time.Duration) error {
	s, err := o.cfg.Service()
	if err != nil {
		return toAPIError(err)
	}
	err = s.Clients.Disconnect(id, keepOut)
	return toAPIError(err)
}

func (o Operator) Blocks() ([]adminapi.Block, error) {
	s, err := o.cfg.Service()
	if err != nil {
		return nil, toAPIError(err)
	}
	return s.Clients.Blocks(), nil
}

func (o Operator) Unblock(id uint64) (adminapi.Block, error) {
	s, err := o.cfg.Service()
	if err != nil {
		return adminapi.Block{}, toAPIError(err)
	}
	lifted, err := s.Clients.Unblock(id)
	return lifted, toAPIError(err)
}

func (o Operator) Subscriptions() ([]adminapi.Subscription, error) {
	return callBroker(o, skipIndexWait, func(a *broker.Admin) ([]adminapi.Subscription, error) {
		return a.DurableSubscriptionsWithTimes(), nil
	})
}

func (o Operator) Unsubscribe(ctx context.Context, clientID, name string, generation uint64) error {
	return o.changeBroker(func(a *broker.Admin) error { return a.RemoveDurable(ctx, clientID, name, generation) })
}

func (o Operator) Schedules(l adminapi.ListSchedules) (adminapi.SchedulePage, error) {
	return callBroker(o, skipIndexWait, func(a *broker.Admin) (adminapi.SchedulePage, error) { return a.Schedules(l) })
}

func (o Operator) RemoveSchedules(ctx context.Context, p adminapi.ScheduleFilter) (int, error) {
	return callBroker(o, waitForIndex, func(a *broker.Admin) (int, error) { return a.RemoveSchedules(ctx, p) })
}

func (o Operator) RemoveScheduleSet(ctx context.Context, ids []string) (map[string]int, error) {
	return callBroker(o, waitForIndex, func(a *broker.Admin) (map[string]int, error) { return a.RemoveScheduleSet(ctx, ids) })
}
