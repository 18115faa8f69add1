package broker

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/schedule"
	"baton/node/internal/panics"
	"baton/store/record"
)

// What is sent to this topic is about the schedule: ActiveMQ's name, and its
// headers.
const (
	schedulerTopic  = "ActiveMQ.Scheduler.Management"
	schedulerAction = "AMQ_SCHEDULER_ACTION"
	schedulerFrom   = "ACTION_START_TIME"
	schedulerUntil  = "ACTION_END_TIME"
)

// manageTimeout bounds one action.
const manageTimeout = 30 * time.Second

// ManagesSchedule says whether a message to destinations is about the schedule.
func ManagesSchedule(to []destination.Destination) bool {
	return len(to) == 1 && to[0].Kind == destination.Topic && to[0].Name == schedulerTopic
}

// ManageSchedule does what such a message asks for: it lists the schedule to whom the client
// names, or removes from it, as far as the client may see it. What that has sent before is in
// it. header returns those of the message. Errors: schedule.ErrPlan, *access.Denial, those of
// Send, and ErrNoQuorum, after which it may still be done.
func (s *Session) ManageSchedule(topic []destination.Destination, header func(string) (string, bool), transaction string) error {
	if err := s.MaySend(topic); err != nil {
		return err
	}
	if transaction != "" {
		return fmt.Errorf("%w: %s cannot be part of a transaction: it is done at once", schedule.ErrPlan, schedulerAction)
	}
	pick, err := timesOf(header)
	if err != nil {
		return err
	}
	if err := s.Drain(); err != nil {
		return err
	}
	switch action, _ := header(schedulerAction); action {
	case "BROWSE":
		replyTo, _ := header("reply-to")
		return s.browseSchedule(replyTo, pick)
	case "REMOVE":
		id, _ := header(HeaderJob)
		if pick = (adminapi.PickSchedules{ID: id}); id == "" {
			return fmt.Errorf("%w: %s needs the header %s: the id of what is to be removed", schedule.ErrPlan, action, HeaderJob)
		}
	case "REMOVEALL":
	default:
		return fmt.Errorf("%w: %s is %q, it must be BROWSE, REMOVE or REMOVEALL", schedule.ErrPlan, schedulerAction, action)
	}
	ctx, cancel := context.WithTimeout(context.Background(), manageTimeout)
	defer cancel()
	if _, err = s.RemoveSchedules(ctx, pick); errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", ErrNoQuorum, err)
	}
	return err
}

// timesOf reads which times an action is about. ActiveMQ takes one bound without
// the other for none, and removes everything.
func timesOf(header func(string) (string, bool)) (p adminapi.PickSchedules, err error) {
	for _, x := range []struct {
		name string
		to   *int64
	}{
		{schedulerFrom, &p.From}, {schedulerUntil, &p.Until},
		{"AMQ_SCHEDULER_" + schedulerFrom, &p.From}, {"AMQ_SCHEDULER_" + schedulerUntil, &p.Until}, // as Java names the constants
	} {
		if text, ok := header(x.name); ok {
			if *x.to, err = strconv.ParseInt(strings.TrimSpace(text), 10, 64); err != nil || *x.to < 1 {
				return p, fmt.Errorf("%w: %s must be a number from 1 on", schedule.ErrPlan, x.name)
			}
		}
	}
	if (p.From == 0) != (p.Until == 0) {
		return p, fmt.Errorf("%w: %s and %s go together", schedule.ErrPlan, schedulerFrom, schedulerUntil)
	}
	return p, nil
}

// browseSchedule sends a copy of each scheduled message to a destination, the next one first.
func (s *Session) browseSchedule(replyTo string, pick adminapi.PickSchedules) error {
	to, err := panics.Parse(destination.Parse, replyTo)
	if err != nil {
		return fmt.Errorf("%w: BROWSE needs the header reply-to: %w", schedule.ErrPlan, err)
	}
	var failed error
	err = s.b.scheduler.forEach(Due{}, func(_ Due, x Scheduled) bool {
		if x.Next < pick.From || !s.maySee(&x) {
			return true
		}
		if pick.Until != 0 && x.Next > pick.Until {
			return false
		}
		m := *x.Message
		m.Transient, m.Deadline, m.DedupID, m.ID = true, 0, "", ""
		m.Headers = append(advisoryHeaders(x), m.Headers...)
		failed = s.Send(to, m, "", "")
		return failed == nil
	})
	if err = errors.Join(err, failed); err != nil {
		return err
	}
	return s.Drain()
}

// advisoryHeaders makes the headers that ActiveMQ gives to a copy. How often it is sent
// is what is left of that.
func advisoryHeaders(s Scheduled) []record.HeaderField {
	out := []record.HeaderField{
		{Name: HeaderJob, Value: s.Message.ID}, {Name: "type", Value: "Advisory"},
		{Name: HeaderOriginalDestination, Value: s.Plan.To},
	}
	for _, h := range []struct {
		name  string
		value int64
	}{{schedule.HeaderDelay, s.Plan.Delay}, {schedule.HeaderPeriod, s.Plan.Period}, {schedule.HeaderRepeat, s.Plan.Repeat}} {
		if h.value != 0 {
			out = append(out, record.HeaderField{Name: h.name, Value: strconv.FormatInt(h.value, 10)})
		}
	}
	if s.Plan.Cron != "" {
		out = append(out, record.HeaderField{Name: schedule.HeaderCron, Value: s.Plan.Cron})
	}
	return out
}
