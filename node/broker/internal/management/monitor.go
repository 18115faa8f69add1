package management

import (
	"sync"
	"sync/atomic"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/term"
	"baton/node/broker/internal/topicstats"
	"baton/node/health"
)

// A Monitor holds the inputs of the problem list and the rates that are not part of the queue
// statistics. It is safe for concurrent use.
type Monitor struct {
	term     *term.Term
	queues   Queues
	stalled  atomic.Pointer[[]adminapi.Symptom] // result of the last stall check
	blocking sync.Map                           // the keys are the subscribers that have blocked a producer

	mu       sync.Mutex
	losses   health.LossLog
	consumed map[string]uint64 // by queue name, since the last call of Admin.TakeConsumed
}

// NewMonitor returns a monitor without records.
func NewMonitor(t *term.Term, queues Queues) *Monitor {
	return &Monitor{term: t, queues: queues, consumed: map[string]uint64{}}
}

// NoteBlocking records that a subscriber has started to block a producer.
func (m *Monitor) NoteBlocking(s Subscriber) { m.blocking.Store(s, nil) }

// NoteDeadLetter records a message that left a queue for the target, or was discarded if that is "".
func (m *Monitor) NoteDeadLetter(name, target string, cause queue.Cause) {
	loss := health.Loss{
		Kind:   health.DeadLettering,
		Name:   destination.Label(name),
		Target: target,
		Reason: cause.Brief,
	}
	if cause.Expired() {
		loss.Kind = health.MessagesExpiring
	}
	m.addLoss(loss, 1)
}

// NoteConsumed records that n messages have left a queue because consumers acknowledged them.
func (m *Monitor) NoteConsumed(name string, n uint64) {
	label := destination.Label(name)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.consumed[label] += n
}

// TakeConsumed returns the number of messages that were consumed since the previous call, by queue
// name. It omits idle queues. The caller owns the result.
func (a *Admin) TakeConsumed() map[string]uint64 {
	m := a.features.Monitor
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.consumed
	m.consumed = map[string]uint64{}
	return taken
}

// NoteOverflow records a message that the full backlog of a client has dropped.
func (m *Monitor) NoteOverflow(topic, client string) {
	m.addLoss(health.Loss{Kind: health.TopicDropping, Name: topic, Reason: client + " is too slow"}, 1)
}

// NoteDisconnect records n messages that were dropped because a slow client was disconnected. n must be positive.
func (m *Monitor) NoteDisconnect(topic, client string, n uint64) {
	m.addLoss(health.Loss{Kind: health.TopicDropping, Name: topic, Reason: client + " was too slow, and was disconnected"}, n)
}

func (m *Monitor) addLoss(x health.Loss, n uint64) {
	now := m.term.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.losses.AddSeveral(now, x, n)
}

// Workload returns a sample for the problem list. The caller adds the queues from [Admin.Snapshot].
// Call it periodically, because it also removes outdated records.
func (a *Admin) Workload() health.Workload {
	monitor := a.features.Monitor
	now := a.term.Now()
	workload := health.Workload{Prepared: a.Prepared()}
	if list := monitor.stalled.Load(); list != nil {
		workload.Stalled = *list
	}

	workload.Blocking = monitor.listBlocking()

	for _, blocked := range a.features.Scheduler.Blocked() {
		workload.Waiting = append(workload.Waiting, adminapi.Symptom{
			Kind:    string(health.SchedulesWaiting),
			Name:    blocked.To,
			Since:   blocked.Since,
			Details: blocked.Why,
		})
	}
	monitor.mu.Lock()
	defer monitor.mu.Unlock()
	workload.Losses = monitor.losses.Recent(now)
	return workload
}

// listBlocking returns a symptom for each subscriber that blocks a producer, and forgets the other subscribers.
func (m *Monitor) listBlocking() (symptoms []adminapi.Symptom) {
	for key := range m.blocking.Range {
		sub := key.(Subscriber)
		if status := sub.Status(); status.Blocked > 0 {
			symptoms = append(symptoms, adminapi.Symptom{
				Kind:   string(health.TopicBlocked),
				Name:   topicstats.ListedName(status.Topic),
				Remote: status.Address,
			})
			continue
		}
		// The subscriber no longer blocks a producer.
		m.blocking.Delete(sub)
		if sub.Status().Blocked > 0 { // NoteBlocking may have preceded Delete
			m.NoteBlocking(sub)
		}
	}
	return symptoms
}
