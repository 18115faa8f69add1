package management_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/dlq"
	"baton/node/broker"
	"baton/node/broker/internal/queue"
	"baton/store/record"
)

// receive starts a consumer of the client c, and returns its session and its deliveries.
func (f fixture) receive(from, durable string) (*broker.Session, <-chan broker.Delivery) {
	deliveries := make(chan broker.Delivery, 9)
	s := f.broker.NewSession(forwardingClient{deliveries: deliveries})
	f.t.Cleanup(func() { s.Close(false) })
	s.Identity.SetClientID("c")
	options := broker.SubscribeOptions{From: f.parse(from), Mode: broker.Individual, Prefetch: cap(deliveries), Durable: durable}
	sub, err := s.Subscribe(options)
	require.NoError(f.t, err)
	s.Start(sub)
	sub.Resume()
	synctest.Wait()
	return s, deliveries
}

// propose sends messages without waiting for their commit.
func (f fixture) propose(to string, bodies ...string) {
	s := f.connect()
	for _, body := range bodies {
		require.NoError(f.t, s.Send(f.parse(to), record.Message{Priority: 4, Body: []byte(body)}, "", ""))
	}
	require.NoError(f.t, s.Flush())
	synctest.Wait()
}

func TestConcurrentMovesDoNotDuplicateAMessage(t *testing.T) {
	runFixture(t, "moves", func(t *testing.T, f fixture) {
		f.send("/queue/q", 4, "x")
		f.log.Hold()
		for _, to := range []string{"first", "second"} {
			go f.Move(t.Context(), "q", to, nil, nil)
			synctest.Wait()
		}
		f.log.Release()
		synctest.Wait()
		require.Equal(t, []int{0, 1, 0}, []int{f.log.Depth("q"), f.log.Depth("first"), f.log.Depth("second")})
	})
}

func TestMessageIsNotDeliveredWhileItsMoveIsInDoubt(t *testing.T) {
	runFixture(t, "in doubt", func(t *testing.T, f fixture) {
		f.send("/queue/q", 4, "x")
		f.log.DelayApply(broker.ErrNoQuorum)
		_, err := f.Move(t.Context(), "q", "r", nil, nil)
		require.ErrorIs(t, err, broker.ErrNoQuorum)
		_, deliveries := f.receive("/queue/q", "")
		require.Empty(t, deliveries)
		f.log.CatchUp()
		require.Equal(t, "x", f.bodies("r"))
	})
}

func TestLargeMoveIsCommittedInParts(t *testing.T) {
	for name, bodies := range map[string][]string{
		"many messages":  strings.Split(strings.Repeat("x", 1025), ""),
		"large messages": {strings.Repeat("x", 1<<20), strings.Repeat("y", 1<<20), "z"},
	} {
		runFixture(t, name, func(t *testing.T, f fixture) {
			f.propose("/queue/q", bodies...)
			before := f.log.Proposed()
			_, err := f.Move(t.Context(), "q", "r", nil, nil)
			require.NoError(t, err)
			require.Equal(t, 2, f.log.Proposed()-before)
			require.Equal(t, len(bodies), f.log.Depth("r"))
		})
	}
}

func TestReferenceSelectsOnlyItsOwnPriority(t *testing.T) {
	runFixture(t, "references", func(t *testing.T, f fixture) {
		f.send("/queue/q", 9, "a")
		f.propose("/queue/q", "b", "c", "d")
		f.send("/queue/q", 0, "e")
		f.purge("q", &adminapi.Selection{Refs: []string{"4-2"}})
		p := f.purge("q", &adminapi.Selection{Refs: []string{"7-1", "4-2", "4-3"}})
		require.Equal(t, []string{"7-1", "4-2"}, p.KeptRefs)
		require.Equal(t, "abe", f.bodies("q"))
	})
}

func TestMoveClearsOnlyTheExpiryOfADeadLetterQueue(t *testing.T) {
	const deadline = 1 << 41
	letter := []record.HeaderField{
		{Name: dlq.HeaderOrigin, Value: "/queue/q"}, {Name: dlq.HeaderKind, Value: string(dlq.Expired)},
		{Name: dlq.HeaderReason, Value: "expired"}, {Name: broker.HeaderDeadLetterCause, Value: "expired"},
	}
	for _, test := range []struct {
		from    string
		headers []record.HeaderField
		want    adminapi.UnixMilli
	}{{"DLQ", letter, 0}, {"DLQ", nil, deadline}, {"q", letter, deadline}} {
		runFixture(t, test.from, func(t *testing.T, f fixture) {
			_, err := f.Publish(t.Context(), test.from, record.Message{Priority: 4, Deadline: deadline, Headers: test.headers})
			require.NoError(t, err)
			_, err = f.Move(t.Context(), test.from, "r", nil, nil)
			require.NoError(t, err)
			page, err := f.Browse("r", adminapi.Browse{Limit: 1})
			require.NoError(t, err)
			require.Equal(t, test.want, page.Messages[0].Expires)
		})
	}
}

func TestMoveKeepsMessagesOnceItsTargetSubscriptionIsDeleted(t *testing.T) {
	runFixture(t, "deleted", func(t *testing.T, f fixture) {
		s, deliveries := f.receive("/topic/t", "s")
		for _, priority := range []uint8{9, 4} { // the move reports its progress after each priority
			f.send("/topic/t", priority, "x")
			d := <-deliveries
			require.NoError(t, s.JMS.Reject(d.Subscription, broker.Ref{Tag: d.Tag}, "bad", ""))
		}
		require.NoError(t, s.Close(false))
		synctest.Wait()
		p, err := f.Move(t.Context(), "DLQ", f.DurableSubscriptions()[0].Queue, nil, func(adminapi.Progress) {
			_ = f.RemoveDurable(t.Context(), "c", "s", 0) // only the first call finds it
		})
		require.NoError(t, err)
		require.Contains(t, p.Reason, "deleted during the move")
		require.Equal(t, "x", f.bodies("DLQ"))
	})
}

func TestClientDeletionRepeatsItsPurgeUnlessAConsumerHasArrived(t *testing.T) {
	for name, test := range map[string]struct {
		empty, consumer bool
		left            int
	}{
		"arrival during the purge":    {},
		"arrival during the deletion": {empty: true},
		"consumer":                    {consumer: true, left: 2},
	} {
		runFixture(t, name, func(t *testing.T, f fixture) {
			f.send("/queue/q", 4, "old")
			if test.empty {
				f.purge("q", nil)
			}
			f.log.Hold()
			f.propose("/queue/q", "a", "b")
			result := make(chan error, 1)
			s := f.connect()
			go func() { result <- s.JMS.DeleteDestination(f.parse("/queue/q")) }()
			synctest.Wait()
			if test.consumer {
				f.consume("/queue/q", "")
			}
			f.log.Release()
			require.NoError(t, <-result)
			require.Equal(t, test.left, f.log.Depth("q"))
			require.Equal(t, test.left == 0, len(f.log.Queues()) == 0)
		})
	}
}

// staleIndex calls a function between one scan and the return of its result.
type staleIndex struct {
	broker.Index
	afterScan *atomic.Pointer[func()]
}

func (ix staleIndex) Scan(name string, from record.Sequence, limit int) ([]broker.Entry, error) {
	entries, err := ix.Index.Scan(name, from, limit)
	if f := ix.afterScan.Swap(nil); f != nil {
		(*f)()
	}
	return entries, err
}

func TestMoveOmitsAMessageThatLeavesDuringItsSearch(t *testing.T) {
	var afterScan atomic.Pointer[func()]
	runFixture(t, "stale", func(t *testing.T, f fixture) {
		f.propose("/queue/q", "a", "b", "c", "d")
		afterScan.Store(new(func() { f.purge("q", &adminapi.Selection{Refs: []string{"4-3"}}) }))
		_, err := f.Move(t.Context(), "q", "r", nil, nil)
		require.NoError(t, err)
		require.Equal(t, "abd", f.bodies("r"))
	}, func(c *broker.Config) {
		ix := staleIndex{c.Index(), &afterScan}
		c.Index = func() broker.Index { return ix }
		c.Window = 1 // the queue does not know the later messages
	})
}

func TestMoveDiscardsOnlyAnUnfilteredCopyThatNoConsumerWanted(t *testing.T) {
	const group = "Consumer.a.VirtualTopic.x"
	runFixture(t, "unfiltered", func(t *testing.T, f fixture) {
		for _, m := range []record.Message{
			{Body: []byte("a"), Headers: []record.HeaderField{queue.GroupMark([]string{"TRUE"})}},
			{Body: []byte("b"), Headers: []record.HeaderField{queue.GroupMark([]string{"FALSE"})}},
			{Body: []byte("c"), Headers: []record.HeaderField{queue.GroupMark([]string{"FALSE"})}, Redeliveries: 1},
		} {
			m.Priority = 4
			f.log.Enqueue(group, m)
		}
		_, err := f.Move(t.Context(), group, "r", nil, nil)
		require.NoError(t, err)
		require.Equal(t, []string{"", "ac"}, []string{f.bodies(group), f.bodies("r")})
	})
}
