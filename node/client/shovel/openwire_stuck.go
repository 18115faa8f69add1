package shovel

import (
	"context"
	"fmt"
	"strings"
	"time"

	"baton/node/broker/destination"
	"baton/node/protocol/openwire"
)

// This file warns of queues that have messages, but deliver none of them to the source. A transfer without an idle limit
// would otherwise wait for them in silence.

const (
	// stuckInterval is the minimum time between two checks.
	stuckInterval = 10 * time.Second
	// stuckQuiet is the time without a delivery that a check needs after a full batch. An earlier check could find messages
	// that only wait for the target.
	stuckQuiet = time.Second
	// stuckShare limits the checks to one part in that many of the time, for a source with many queues.
	stuckShare = 10
)

// A waitingQueue is a queue with messages at one check.
type waitingQueue struct {
	place    string // as in adminapi.Backlog
	progress string // the queue is stuck if two consecutive checks find the same value
	reason   string
	warned   bool
}

// stuckQueues holds the state of the checks.
type stuckQueues struct {
	due      time.Time               // time of the next check; zero before the first wait
	behind   bool                    // the latest batch was full
	received map[string]int          // number of deliveries by queue name
	waiting  map[string]waitingQueue // result of the latest check, by place
	failed   bool                    // a check has failed
}

// nextCheck returns a channel that receives when the next check is due.
func (q *stuckQueues) nextCheck() <-chan time.Time {
	if q.due.IsZero() {
		q.due = time.Now().Add(stuckInterval)
	}
	if q.behind {
		return time.After(max(time.Until(q.due), stuckQuiet))
	}
	return time.After(time.Until(q.due))
}

func (q *stuckQueues) recordBatch(deliveries []*openwire.MessageDispatch) {
	if q.received == nil {
		q.received = map[string]int{}
	}
	bytes := 0
	for _, d := range deliveries {
		q.received[d.Destination.PhysicalName]++
		bytes += deliverySize(d)
	}
	q.behind = len(deliveries) == openwireBatch || bytes >= batchBytes
}

// checkStuckQueues warns of each queue without progress since the previous check. A queue gets another warning only after
// it was empty. The source's consumers stay connected.
func (s *OpenWireSource) checkStuckQueues(ctx context.Context) {
	q := &s.stuck
	began := time.Now()
	list, err := s.listWaitingQueues(ctx)
	q.due = time.Now().Add(max(stuckInterval, stuckShare*time.Since(began)))
	if err != nil {
		if !q.failed && ctx.Err() == nil {
			s.warnf("cannot check whether a queue is stuck: %v", err)
		}
		q.failed = true
		return
	}

	previous := q.waiting
	q.waiting = map[string]waitingQueue{}
	for _, w := range list {
		before, hasWaited := previous[w.place]
		w.warned = before.warned
		if hasWaited && before.progress == w.progress && !w.warned {
			s.warnf("%s is stuck at the source: %s", w.place, w.reason)
			w.warned = true
		}
		q.waiting[w.place] = w
	}
}

// listWaitingQueues returns the selected queues that have messages. It uses a connection of its own.
func (s *OpenWireSource) listWaitingQueues(ctx context.Context) ([]waitingQueue, error) {
	in, err := s.newInspector(ctx)
	if err != nil {
		return nil, err
	}
	defer in.client.Close()
	if in.client.Shovel() {
		return in.listWaitingInBaton(ctx)
	}
	return in.listWaitingInActiveMQ(ctx)
}

// listWaitingInBaton measures the progress of a queue by its deliveries to the source.
func (in *inspector) listWaitingInBaton(ctx context.Context) (list []waitingQueue, err error) {
	backlog, err := in.batonBacklog(ctx)
	received := map[string]int{}
	for queue, n := range in.source.stuck.received {
		received[queuePlace(queue)] = n
	}
	for _, b := range backlog.Left {
		if !strings.HasPrefix(b.Place, queuePlacePrefix) { // such as a schedule
			continue
		}
		reason := fmt.Sprintf("it holds %d and delivers none to this command", b.Messages)
		if b.Reason != "" {
			reason += " (" + b.Reason + ")"
		}
		list = append(list, waitingQueue{place: b.Place, progress: fmt.Sprint(received[b.Place]), reason: reason})
	}
	return list, err
}

// stuckInActiveMQ is the reason for all queues, because ActiveMQ does not report one.
const stuckInActiveMQ = "ActiveMQ does not deliver its first message. Another consumer holds the message or owns its message group, " +
	"or the queue is paused. The owner of a group receives nothing while this command runs. Stop the other consumers, or resume the queue"

// listWaitingInActiveMQ measures the progress of a queue by its first message, because only some groups may be stuck.
func (in *inspector) listWaitingInActiveMQ(ctx context.Context) (list []waitingQueue, err error) {
	c, err := in.listAnnounced(ctx)
	if err != nil {
		return nil, err
	}
	for _, queue := range in.selectQueues(c.queues) {
		err := in.runQuery(ctx, query{
			from:     queueNamed(queue),
			browse:   true,
			prefetch: 1,
			visit: func(d *openwire.MessageDispatch) (last bool) {
				if d.Message != nil && d.Destination.PhysicalName == queue && !isArtifact(d.Message) {
					first := d.Message.MessageID.String()
					list = append(list, waitingQueue{place: queuePlace(queue), progress: first, reason: stuckInActiveMQ})
				}
				return true
			},
		})
		if err != nil {
			return nil, fmt.Errorf("cannot browse %s: %w", queue, err)
		}
	}
	return list, nil
}

const queuePlacePrefix = "queue "

// queuePlace returns the place of a queue in a backlog report.
func queuePlace(queue string) string { return queuePlacePrefix + destination.DisplayQueue(queue) }
