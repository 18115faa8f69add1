package scheduler

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"baton/node/broker/advisory"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/failure"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/jms"
	"baton/node/internal/panics"
	"baton/store/index"
	"baton/store/record"
)

// A Session is the broker's side of one connection.
type Session interface {
	// Send sends a message on behalf of the client.
	Send(to []destination.Destination, m record.Message, tx, receipt string) error
	// Drain waits for the outcomes of the session's earlier operations.
	Drain() error
	// Audit records a change in the audit log.
	Audit(verb, what string, messages *uint64)
}

// A Client lists and removes scheduled messages on behalf of one connection.
type Client struct {
	scheduler *Scheduler
	user      *access.Identity
	session   Session
}

// NewClient returns the client for a connection. Its methods read user, which the connection may change
// between calls.
func (sc *Scheduler) NewClient(user *access.Identity, s Session) *Client {
	return &Client{sc, user, s}
}

// Remove is like [Scheduler.Remove], but skips messages that the client is not authorized to remove. It
// records a removal in the audit log.
func (c *Client) Remove(ctx context.Context, selected Filter) (removed int, err error) {
	filter := scheduleFilter{Filter: selected}
	if c.user.Permissions != nil {
		filter.by = c.user
	}
	seqs, err := c.scheduler.removeScheduled(ctx, filter)
	removed = len(seqs)
	if removed > 0 {
		c.session.Audit("unschedule", selected.ID, new(uint64(removed)))
	}
	return removed, err
}

// The headers of requests to ActiveMQ's management topic for scheduled messages.
const (
	schedulerAction = "AMQ_SCHEDULER_ACTION"
	schedulerFrom   = "ACTION_START_TIME"
	schedulerUntil  = "ACTION_END_TIME"
)

// manageTimeout is the time limit for one scheduler management request.
const manageTimeout = 30 * time.Second

// Manage executes a request sent to the scheduler management topic. The request lists or
// removes scheduled messages, subject to the client's permissions. A listing is sent to the
// reply-to destination. Messages that the session scheduled earlier are included. It returns
// deliverytime.ErrPlan or an error of Send. After ErrNoQuorum the removal may still take effect.
// As in ActiveMQ, a request is not part of the transaction in which it is sent.
func (c *Client) Manage(topic []destination.Destination, header func(string) (string, bool)) error {
	if err := c.user.MaySend(topic); err != nil {
		return err
	}
	selected, err := parseTimeRange(header)
	if err != nil {
		return err
	}
	if err := c.session.Drain(); err != nil {
		return err
	}

	action, _ := header(schedulerAction)
	switch action {
	case "BROWSE":
		replyTo, _ := header("reply-to")
		return c.browseSchedule(replyTo, selected)
	case "REMOVE":
		id, _ := header(deliverytime.HeaderJob)
		if id == "" {
			return fmt.Errorf("%w: %s requires the %s header with the ID of the scheduled message",
				deliverytime.ErrPlan, action, deliverytime.HeaderJob)
		}
		return c.removeWithTimeout(Filter{ID: id})
	case "REMOVEALL":
		return c.removeWithTimeout(selected)
	default:
		return fmt.Errorf("%w: %s is %q, but must be BROWSE, REMOVE or REMOVEALL", deliverytime.ErrPlan, schedulerAction, action)
	}
}

// removeWithTimeout removes the selected messages. It returns ErrNoQuorum after manageTimeout, and the removal may
// then still take effect.
func (c *Client) removeWithTimeout(selected Filter) error {
	ctx, cancel := context.WithTimeout(context.Background(), manageTimeout)
	defer cancel()
	_, err := c.Remove(ctx, selected)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", brokererr.ErrNoQuorum, err)
	}
	return err
}

// parseTimeRange parses the time range of a management request. Both bounds are required if either
// is set. ActiveMQ instead ignores a single bound and removes all messages.
func parseTimeRange(header func(string) (string, bool)) (filter Filter, err error) {
	bounds := []struct {
		name string
		to   *int64
	}{
		{schedulerFrom, &filter.From},
		{schedulerUntil, &filter.Until},
		// The names of the Java constants are also accepted.
		{"AMQ_SCHEDULER_" + schedulerFrom, &filter.From},
		{"AMQ_SCHEDULER_" + schedulerUntil, &filter.Until},
	}
	for _, bound := range bounds {
		text, ok := header(bound.name)
		if !ok {
			continue
		}
		*bound.to, err = strconv.ParseInt(strings.TrimSpace(text), 10, 64)
		if err != nil || *bound.to < 1 {
			return filter, fmt.Errorf("%w: %s must be a positive number", deliverytime.ErrPlan, bound.name)
		}
	}
	hasFrom := filter.From != 0
	hasUntil := filter.Until != 0
	if hasFrom != hasUntil {
		return filter, fmt.Errorf("%w: %s and %s must be set together", deliverytime.ErrPlan, schedulerFrom, schedulerUntil)
	}
	return filter, nil
}

// browseSchedule sends a non-persistent copy of each scheduled message to replyTo, in due order, and waits for
// the outcomes. It omits the messages outside the selected time range, and those that the client may not see.
func (c *Client) browseSchedule(replyTo string, selected Filter) error {
	to, err := panics.Parse(destination.Parse, replyTo)
	if err != nil {
		return fmt.Errorf("%w: BROWSE requires a valid reply-to header: %w", deliverytime.ErrPlan, err)
	}
	var sendErr error
	err = c.scheduler.ForEach(index.Due{}, func(_ index.Due, scheduled Scheduled) bool {
		if scheduled.Next < selected.From || !scheduled.VisibleTo(c.user) {
			return true
		}
		if selected.Until != 0 && scheduled.Next > selected.Until {
			return false
		}
		m := browseCopy(scheduled)
		sendErr = c.session.Send(to, m, "", "")
		return sendErr == nil
	})
	if err := errors.Join(err, sendErr); err != nil {
		return err
	}
	return c.session.Drain()
}

// browseCopy returns the copy of a scheduled message that a BROWSE request receives. It is a non-persistent
// advisory without an ID or an expiry.
func browseCopy(scheduled Scheduled) record.Message {
	m := *scheduled.Message
	m.NonPersistent = true
	m.Deadline = 0
	m.DedupID = ""
	m.ID = ""
	m.Headers = advisoryHeaders(scheduled)
	for _, h := range scheduled.Message.Headers {
		if h.Name != jms.HeaderType && h.Name != jms.HeaderPersistent {
			m.Headers = append(m.Headers, h)
		}
	}
	return m
}

// advisoryHeaders returns the headers that ActiveMQ adds to a browsed scheduled message. The repeat
// header holds the remaining count.
func advisoryHeaders(s Scheduled) []record.HeaderField {
	out := []record.HeaderField{
		{Name: deliverytime.HeaderJob, Value: s.Message.ID},
		{Name: jms.HeaderType, Value: advisory.Type},
		{Name: failure.HeaderOrigin, Value: s.Plan.To},
	}
	numericHeaders := []struct {
		name  string
		value int64
	}{
		{deliverytime.HeaderDelay, s.Plan.Delay},
		{deliverytime.HeaderPeriod, s.Plan.Period},
		{deliverytime.HeaderRepeat, s.Plan.Repeat},
	}
	for _, h := range numericHeaders {
		if h.value != 0 {
			out = append(out, record.HeaderField{Name: h.name, Value: strconv.FormatInt(h.value, 10)})
		}
	}
	if s.Plan.Cron != "" {
		out = append(out, record.HeaderField{Name: deliverytime.HeaderCron, Value: s.Plan.CronAsSent()})
	}
	return out
}
