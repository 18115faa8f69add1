package dispatch

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/budget"
	"baton/node/broker/internal/queue"
	"baton/node/broker/policy"
	"baton/store/record"
)

// anyCredit accepts every delivery.
type anyCredit struct{}

func (anyCredit) Reserve(*queue.Consumer, int) bool { return true }
func (anyCredit) Settled(*queue.Consumer, int)      {}

// listBacklog lists a backlog of a connection with elastic messages. Its consumer has taken the first one.
func listBacklog(e *elasticQueues, owner *Peer, payloads ...*queue.Payload) {
	b := &backlog{}
	b.subscriber.Store(&topicSubscriber{peer: owner})
	memory := &queue.Memory{Budget: budget.New("test", 1<<20), Elastic: budget.New("test", 1<<20), MayReleaseDelivered: true}
	q := queue.New(queue.Config{Policy: new(policy.Default()), Window: 8, Memory: memory})
	b.dispatcher = &dispatcher{role: b, queue: q}
	for _, p := range payloads {
		q.Put(p, queue.Limit{Action: policy.DisconnectSlowest})
	}
	c := &queue.Consumer{Credit: anyCredit{}, Prefetch: 1, AckWindow: 1}
	q.Add(c)
	q.Unblock(c)
	q.Next(0, &queue.Work{})
	e.setListed(b.dispatcher, true)
}

// The size of a holder decides whether its connection is closed.
func TestOnlyPendingMessagesOfOneConnectionFormOneHolder(t *testing.T) {
	sized := func(bytes int) *queue.Payload { return &queue.Payload{Content: &record.Message{}, Size: bytes} }
	e := &elasticQueues{listed: map[*dispatcher]struct{}{}}
	first, second, third, newest := &Peer{}, &Peer{}, &Peer{}, sized(800)
	listBacklog(e, first, sized(1), sized(100))
	listBacklog(e, first, sized(2), sized(200))
	listBacklog(e, second, sized(4), sized(400))
	listBacklog(e, third, sized(8), newest) // the consumer has had no time to take it
	listBacklog(e, third)

	bytes := map[queue.Part][]int64{}
	for _, x := range e.findHolders(newest, queue.Pending, queue.Kept) {
		bytes[x.part] = append(bytes[x.part], x.bytes)
	}
	require.ElementsMatch(t, []int64{300, 400}, bytes[queue.Pending])
	require.ElementsMatch(t, []int64{1, 2, 4, 8}, bytes[queue.Kept])
	require.Len(t, e.snapshot(), 4, "the empty backlog leaves the list")
}

func TestSlowSubscriberIsDismissedOnce(t *testing.T) {
	h := &Hub{}
	h.Config.Logger = slog.New(slog.DiscardHandler)
	detached := &Peer{hub: h}
	detached.dismissSlow("first backlog")
	detached.dismissSlow("second backlog")
	require.EqualValues(t, 1, h.slow.evicted.Load())
}
