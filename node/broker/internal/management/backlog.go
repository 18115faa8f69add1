package management

import (
	"fmt"
	"maps"
	"slices"

	"baton/node/adminapi"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/scheduler"
	"baton/store/index"
)

// CountBacklog counts the messages in the queues that selects accepts. With relay it includes the
// messages that are scheduled for those queues. With relay and the pattern ">" it also includes
// durable subscriptions, messages scheduled for topics, and prepared transactions. Messages that
// the client has no permission to receive are omitted. If the schedule is unreadable, CountBacklog
// returns the error together with the incomplete counts.
func (a *Admin) CountBacklog(
	user *access.Identity, from []destination.Destination, selects func(queue string) bool, relay bool,
) ([]adminapi.Backlog, error) {
	selected := func(d destination.Destination) bool {
		return d.Kind == destination.Queue && selects(d.Name)
	}
	a.term.Store().CatchUp()
	backlog := a.queueBacklog(selected)
	if !relay {
		return backlog, nil
	}

	selectsAll := slices.ContainsFunc(from, func(d destination.Destination) bool {
		return d.Kind == destination.Queue && d.Name == ">"
	})
	scheduled, err := a.scheduledBacklog(user, func(to []destination.Destination) bool {
		return selectsAll || slices.ContainsFunc(to, selected)
	})
	backlog = append(backlog, scheduled...)
	if selectsAll {
		backlog = append(backlog, a.backlogOutsideQueues(user)...)
	}
	return backlog, err
}

// queueBacklog returns the depth of each selected queue that has messages. It omits durable subscriptions.
func (a *Admin) queueBacklog(selected func(destination.Destination) bool) []adminapi.Backlog {
	var backlog []adminapi.Backlog
	for _, q := range QueueRows(a.term.Store().Index()) {
		isDurable := q.Subscription != ""
		if q.Depth > 0 && !isDurable && selected(destination.QueueNamed(q.Name)) {
			backlog = append(backlog, adminapi.Backlog{
				Place:    "queue " + destination.DisplayQueue(q.Name),
				Messages: q.Depth,
				Reason:   a.backlogReason(q),
			})
		}
	}
	return backlog
}

// scheduledBacklog counts the scheduled messages that the user may see, for each list of destinations that selects
// accepts. After a read error, it returns the counts so far.
func (a *Admin) scheduledBacklog(
	user *access.Identity, selects func(to []destination.Destination) bool,
) (backlog []adminapi.Backlog, err error) {
	scheduled := map[string]uint64{}
	count := func(x scheduler.Scheduled, n uint64) {
		to, _ := destination.Parse(x.Plan.To)
		if selects(to) && x.VisibleTo(user) {
			scheduled[x.Plan.To] += n
		}
	}
	totals, complete, err := a.features.Scheduler.Totals(a.term.Context(), scheduler.Reach{})
	if complete {
		for _, t := range totals {
			count(scheduler.Scheduled{Plan: deliverytime.Plan{To: t.To}}, t.Count)
		}
	} else if err == nil {
		err = a.features.Scheduler.ForEach(index.Due{}, func(_ index.Due, x scheduler.Scheduled) bool {
			count(x, 1)
			return true
		})
	}
	for _, to := range slices.Sorted(maps.Keys(scheduled)) {
		backlog = append(backlog, adminapi.Backlog{
			Place:    "the schedule for " + to,
			Messages: scheduled[to],
			Reason:   "not due yet",
		})
	}
	return backlog, err
}

// backlogReason explains why the messages of a queue are not consumed. It returns "" if it finds no
// reason.
func (a *Admin) backlogReason(q adminapi.Queue) string {
	if d := a.queues.Find(q.Name); d != nil {
		s := d.Status()
		q.Unacked = s.Unacked
		q.Delayed = s.Deferred
		q.WaitingDeadLetters = s.Parked
	}
	switch {
	case q.Paused:
		return "the queue is paused"
	case q.Unacked > 0:
		return fmt.Sprintf("%d unacknowledged by consumers", q.Unacked)
	case q.WaitingDeadLetters > 0:
		return fmt.Sprintf("%d dead letters waiting for space in the store", q.WaitingDeadLetters)
	case q.Delayed > 0:
		return fmt.Sprintf("%d waiting for redelivery", q.Delayed)
	}
	return ""
}

// backlogOutsideQueues counts the messages in prepared transactions, and those in the durable
// subscriptions whose topics the user may receive from.
func (a *Admin) backlogOutsideQueues(user *access.Identity) (backlog []adminapi.Backlog) {
	for _, sub := range a.DurableSubscriptions() {
		topics, _ := destination.Parse(sub.Destination)
		isGroup := sub.ClientID == "" // its messages are in an ordinary queue
		if !isGroup && sub.Depth > 0 && user.MayReceive(topics) == nil {
			backlog = append(backlog, adminapi.Backlog{
				Place:    fmt.Sprintf("durable subscription %s of client %s", sub.Name, sub.ClientID),
				Messages: sub.Depth,
				Reason:   "only its subscriber can receive them",
			})
		}
	}
	var sends uint64
	for _, t := range a.features.XA.List() {
		sends += uint64(t.Sends)
	}
	if sends > 0 {
		backlog = append(backlog, adminapi.Backlog{
			Place:    "prepared transactions",
			Messages: sends,
			Reason:   "not committed yet",
		})
	}
	return backlog
}
