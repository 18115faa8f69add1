package management_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/dlq"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/store/record"
)

// A fixture is a broker in a synctest bubble.
type fixture struct {
	*broker.Admin
	t      *testing.T
	log    *brokertest.Log
	broker *broker.Broker
}

func runFixture(t *testing.T, name string, test func(*testing.T, fixture), change ...func(*broker.Config)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			b := log.Broker(t, change...)
			test(t, fixture{b.Admin(), t, log, b})
		})
	})
}

// holdingClient accepts every delivery, and acknowledges none.
type holdingClient struct{}

func (holdingClient) Reserve(*broker.Subscription, int) bool { return true }
func (holdingClient) Release(int)                            {}
func (holdingClient) Deliver(broker.Delivery)                {}
func (holdingClient) Answer([]broker.Op, broker.Outcome)     {}
func (holdingClient) Evict(string)                           {}
func (holdingClient) Dismiss(string)                         {}
func (holdingClient) ReportLoss(error)                       {}

func (f fixture) parse(text string) []destination.Destination {
	list, err := destination.Parse(text)
	require.NoError(f.t, err)
	return list
}

func (f fixture) connect() *broker.Session {
	s := f.broker.NewSession(holdingClient{})
	f.t.Cleanup(func() { s.Close(false) })
	return s
}

// consume starts a consumer that holds one message. With a client ID, it has the durable subscription s.
func (f fixture) consume(from, clientID string) *broker.Session {
	s := f.connect()
	options := broker.SubscribeOptions{From: f.parse(from), Mode: broker.Individual, Prefetch: 1}
	if clientID != "" {
		s.Identity.SetClientID(clientID)
		options.Durable = "s"
	}
	sub, err := s.Subscribe(options)
	require.NoError(f.t, err)
	s.Start(sub)
	sub.Resume()
	synctest.Wait()
	return s
}

func (f fixture) send(to string, priority uint8, body string, headers ...record.HeaderField) {
	s := f.connect()
	require.NoError(f.t, s.Send(f.parse(to), record.Message{Priority: priority, Body: []byte(body), Headers: headers}, "", ""))
	require.NoError(f.t, s.Drain())
	synctest.Wait()
}

func (f fixture) schedule(to string, delay int64) {
	s := f.connect()
	require.NoError(f.t, s.Schedules.Send(f.parse(to), record.Message{Priority: 4}, deliverytime.Plan{Delay: delay}, "", ""))
	require.NoError(f.t, s.Drain())
}

// bodies returns the concatenated bodies of a queue, in the order of delivery.
func (f fixture) bodies(queue string) (all string) {
	page, err := f.Browse(queue, adminapi.Browse{Limit: 100, Body: 100})
	require.NoError(f.t, err)
	for _, m := range page.Messages {
		all += m.Text
	}
	return all
}

func (f fixture) purge(queue string, s *adminapi.Selection) adminapi.Progress {
	p, err := f.Remove(f.t.Context(), queue, s, nil)
	require.NoError(f.t, err)
	return p
}

// requireNoProposal runs an action, and fails if it has proposed a change.
func (f fixture) requireNoProposal(action func()) {
	f.t.Helper()
	synctest.Wait()
	before := f.log.Proposed()
	action()
	synctest.Wait()
	require.Equal(f.t, before, f.log.Proposed())
}

func declare(queue string) func(*broker.Config) {
	return func(c *broker.Config) { c.Declared = append(c.Declared, destination.QueueNamed(queue)) }
}

func TestConditionsOfAQueueDeletion(t *testing.T) {
	for name, test := range map[string]struct {
		prepare          func(fixture)
		preview, refusal string // parts of the errors, or "" for a success
	}{
		"unused":            {func(fixture) {}, "", ""},
		"message":           {func(f fixture) { f.send("/queue/q", 9, "x") }, "", "not empty"},
		"consumer":          {func(f fixture) { f.consume("/queue/q", "") }, "1 consumers", "1 consumers"},
		"wildcard consumer": {func(f fixture) { f.consume("/queue/>", "") }, "1 consumers", "1 consumers"},
		"own schedule":      {func(f fixture) { f.schedule("/queue/q", 1e6) }, "", "scheduled message"},
		"shared schedule":   {func(f fixture) { f.schedule("/queue/r,/queue/q", 1e6) }, "scheduled message", "scheduled message"},
		"other schedule":    {func(f fixture) { f.schedule("/queue/qq,/topic/q", 1e6) }, "", ""},
	} {
		runFixture(t, name, func(t *testing.T, f fixture) {
			requireResult := func(want string, err error) {
				if want == "" {
					require.NoError(t, err)
					return
				}
				require.ErrorIs(t, err, broker.ErrInUse)
				require.ErrorContains(t, err, want)
			}
			f.send("/queue/q", 4, "x")
			f.purge("q", nil)
			test.prepare(f)
			f.requireNoProposal(func() { requireResult(test.preview, f.Preview().DeleteQueue(t.Context(), "q")) })
			if test.refusal != "" {
				f.requireNoProposal(func() { requireResult(test.refusal, f.DeleteQueue(t.Context(), "q")) })
				return
			}
			require.NoError(t, f.DeleteQueue(t.Context(), "q"))
			require.ErrorIs(t, f.Preview().DeleteQueue(t.Context(), "q"), broker.ErrNoQueue)
			require.ErrorIs(t, f.DeleteQueue(t.Context(), "q"), broker.ErrNoQueue)
		})
	}
}

func TestDeclaredQueueAndItsGroupAreKept(t *testing.T) {
	const queue = "Consumer.a.VirtualTopic.x"
	runFixture(t, "declared", func(t *testing.T, f fixture) {
		f.broker.SubscribeDeclared(t.Context())
		f.requireNoProposal(func() {
			for _, a := range []*broker.Admin{f.Preview(), f.Admin} {
				require.ErrorContains(t, a.DeleteQueue(t.Context(), queue), "is declared")
				require.ErrorContains(t, a.RemoveDurable(t.Context(), "-", queue, 0), "is declared")
				require.ErrorIs(t, a.RemoveDurable(t.Context(), "", queue, 0), broker.ErrNoSubscription)
			}
		})
	}, declare(queue))
}

func TestOnlyARealUnsubscriptionDeletesASubscription(t *testing.T) {
	for _, client := range []string{"c", "-"} { // "-" also selects consumer groups
		runFixture(t, client, func(t *testing.T, f fixture) {
			s := f.consume("/topic/t", client)
			f.consume("/topic/t", "other").Close(false)
			f.requireNoProposal(func() {
				require.ErrorIs(t, f.Preview().RemoveDurable(t.Context(), client, "s", 0), broker.ErrInUse)
				require.ErrorIs(t, f.RemoveDurable(t.Context(), client, "s", 0), broker.ErrInUse)
			})
			s.Close(false)
			f.send("/topic/t", 4, "x")
			label := f.DurableSubscriptions()[0].Queue
			f.requireNoProposal(func() {
				require.NoError(t, f.Preview().RemoveDurable(t.Context(), client, "s", 0))
				require.ErrorContains(t, f.Preview().DeleteQueue(t.Context(), label), "is a durable subscription")
				require.ErrorContains(t, f.DeleteQueue(t.Context(), label), "is a durable subscription")
			})
			require.NoError(t, f.RemoveDurable(t.Context(), client, "s", 0))
			left := f.DurableSubscriptions()
			require.Len(t, left, 1)
			require.Equal(t, "x", f.bodies(left[0].Queue))
		}, declare("s"))
	}
}

func TestPreparedTransactionBlocksADeletionUntilItIsDecided(t *testing.T) {
	runFixture(t, "prepared", func(t *testing.T, f fixture) {
		deliveries := make(chan broker.Delivery, 1)
		s := f.broker.NewSession(forwardingClient{deliveries: deliveries})
		f.send("/queue/q", 4, "x")
		sub, err := s.Subscribe(broker.SubscribeOptions{From: f.parse("/queue/q"), Mode: broker.Individual, Prefetch: 1})
		require.NoError(t, err)
		s.Start(sub)
		sub.Resume()
		require.NoError(t, s.XA.Join("tx", ""))
		require.NoError(t, s.Ack(sub, broker.Ref{Tag: (<-deliveries).Tag}, "tx", ""))
		_, err = s.XA.Prepare("tx", "")
		require.NoError(t, err)
		require.NoError(t, s.Close(false))
		id := f.Prepared()[0].ID
		f.requireNoProposal(func() {
			require.ErrorContains(t, f.Preview().DeleteQueue(t.Context(), "q"), "baton transaction list")
			require.NoError(t, f.Preview().DecidePrepared(t.Context(), id, true))
			require.ErrorIs(t, f.DecidePrepared(t.Context(), "unknown", true), broker.ErrTransaction)
		})
		require.NoError(t, f.DecidePrepared(t.Context(), id, false))
		require.Equal(t, "x", f.bodies("q"))
	})
}

// forwardingClient passes its deliveries to a channel.
type forwardingClient struct {
	holdingClient
	deliveries chan broker.Delivery
}

func (c forwardingClient) Deliver(d broker.Delivery) { c.deliveries <- d }

func TestBoundExcludesLaterMessages(t *testing.T) {
	for name, test := range map[string]struct {
		change func(fixture)
		refs   []string
		left   string
	}{
		"same priorities": {func(f fixture) { f.send("/queue/q", 9, "N") }, nil, "N"},
		"new priority":    {func(f fixture) { f.send("/queue/q", 7, "N") }, nil, "N"},
		"references":      {func(f fixture) { f.send("/queue/q", 9, "N") }, []string{"9-1", "9-2", "4-2"}, "Nb"},
		"recreated queue": {func(f fixture) {
			f.purge("q", nil)
			require.NoError(f.t, f.DeleteQueue(f.t.Context(), "q"))
			f.send("/queue/q", 4, "N")
		}, nil, "N"},
	} {
		for _, withIDs := range []bool{true, false} {
			if !withIDs && name == "recreated queue" {
				continue
			}
			runFixture(t, name, func(t *testing.T, f fixture) {
				f.send("/queue/q", 9, "a")
				f.send("/queue/q", 4, "b")
				f.send("/queue/q", 4, "c")
				preview, err := f.Preview().Remove(t.Context(), "q", nil, nil)
				require.NoError(t, err)
				for i, end := range preview.End {
					if !withIDs {
						preview.End[i], _, _ = strings.Cut(end, "@")
					}
				}
				test.change(f)
				f.purge("q", adminapi.NewSelection(test.refs, adminapi.Filter{}).WithBefore(preview.End))
				require.Equal(t, test.left, f.bodies("q"))
			})
		}
	}
	runFixture(t, "queue without a message", func(t *testing.T, f fixture) {
		preview, err := f.Preview().Remove(t.Context(), "q", nil, nil)
		require.NoError(t, err)
		f.send("/queue/q", 0, "N")
		f.purge("q", (*adminapi.Selection)(nil).WithBefore(preview.End))
		require.Equal(t, "N", f.bodies("q"))
	}, declare("q"))
}

func TestInvalidSelectionChangesNothing(t *testing.T) {
	runFixture(t, "invalid", func(t *testing.T, f fixture) {
		f.send("/queue/q", 4, "x")
		f.requireNoProposal(func() {
			for _, s := range []adminapi.Selection{
				{All: true, Before: []string{"x"}},
				{All: true, Before: []string{"x@1"}},
				{All: true, Before: []string{"4-9@x"}},
				{Selector: "a ="},
				{Origin: "/queue/"},
			} {
				_, err := f.Remove(t.Context(), "q", &s, nil)
				require.Error(t, err, &s)
			}
			for _, to := range []string{"q", "r.>", destination.Label(destination.Durable("c", "unknown", 1))} {
				_, err := f.Move(t.Context(), "q", to, nil, nil)
				require.Error(t, err, to)
			}
			_, err := f.RemoveSchedules(t.Context(), adminapi.ScheduleFilter{Queue: "q.>"})
			require.ErrorIs(t, err, broker.ErrDestination)
		})
	})
}

func TestEachFilterRestrictsAPurge(t *testing.T) {
	for filter, left := range map[adminapi.Filter]string{
		{Selector: "n = 'one'"}:            "BC",
		{Text: "two"}:                      "AC",
		{Origin: "from"}:                   "AB",
		{Selector: "n = 'one'", Text: "w"}: "ABC",
		{Text: "1234"}:                     "AC", // C has it only in a part of an ID and of a time
		{Text: "id:1234-5"}:                "AB",
	} {
		runFixture(t, left, func(t *testing.T, f fixture) {
			f.send("/queue/q", 4, "A", record.HeaderField{Name: "n", Value: "one"})
			f.send("/queue/q", 4, "B",
				record.HeaderField{Name: "n", Value: "two"}, record.HeaderField{Name: "correlation-id", Value: "#1234"})
			_, err := f.Publish(t.Context(), "q", record.Message{Priority: 4, Body: []byte("C"), Headers: []record.HeaderField{
				{Name: dlq.HeaderOrigin, Value: "/queue/from"},
				{Name: "correlation-id", Value: "ID:1234-5"},
				{Name: broker.HeaderOriginalExpiration, Value: "1912345678000"},
			}})
			require.NoError(t, err)
			f.purge("q", &adminapi.Selection{Filter: filter})
			require.Equal(t, left, f.bodies("q"), filter)
		})
	}
}

func TestDeliveredMessageIsNeitherPurgedNorMoved(t *testing.T) {
	runFixture(t, "held", func(t *testing.T, f fixture) {
		for _, body := range []string{"a", "b", "c"} {
			f.send("/queue/q", 4, body)
		}
		f.consume("/queue/q", "")
		f.requireNoProposal(func() {
			p, err := f.Preview().Move(t.Context(), "q", "r", nil, nil)
			require.NoError(t, err)
			require.Equal(t, []uint64{2, 1}, []uint64{p.Done, p.Unacked})
		})
		_, err := f.Move(t.Context(), "q", "r", &adminapi.Selection{Refs: []string{"4-1", "4-2"}}, nil)
		require.NoError(t, err)
		require.Equal(t, uint64(1), f.purge("q", nil).Done)
		require.Equal(t, []string{"a", "b"}, []string{f.bodies("q"), f.bodies("r")})
	})
}

func TestRetryKeepsAMessageWithoutAnotherOrigin(t *testing.T) {
	runFixture(t, "retry", func(t *testing.T, f fixture) {
		f.send("/queue/DLQ", 4, "a")
		for body, origin := range map[string]string{"b": "/queue/DLQ", "c": "/queue/q"} {
			headers := []record.HeaderField{{Name: dlq.HeaderOrigin, Value: origin}}
			_, err := f.Publish(t.Context(), "DLQ", record.Message{Priority: 4, Body: []byte(body), Headers: headers})
			require.NoError(t, err)
		}
		p, err := f.Move(t.Context(), "DLQ", "", nil, nil)
		require.NoError(t, err)
		require.Equal(t, []uint64{1, 2}, []uint64{p.Done, p.Kept})
		require.Equal(t, []string{"ab", "c"}, []string{f.bodies("DLQ"), f.bodies("q")})
	})
}

func TestFailedOperationReportsNoSuccess(t *testing.T) {
	broken := errors.New("broken")
	search := &adminapi.Selection{Text: "x"}
	for name, test := range map[string]struct {
		fail      func(*brokertest.Log, context.CancelFunc)
		selection *adminapi.Selection
		want      error
	}{
		"refused":            {func(l *brokertest.Log, _ context.CancelFunc) { l.FailProposals(broker.ErrBusy) }, nil, broker.ErrBusy},
		"canceled":           {func(_ *brokertest.Log, cancel context.CancelFunc) { cancel() }, nil, context.Canceled},
		"unreadable index":   {func(l *brokertest.Log, _ context.CancelFunc) { l.FailReads(nil, broken) }, nil, broken},
		"unreadable message": {func(l *brokertest.Log, _ context.CancelFunc) { l.FailReads(broken, nil) }, search, broken},
	} {
		runFixture(t, name, func(t *testing.T, f fixture) {
			f.send("/queue/q", 4, "x")
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			test.fail(f.log, cancel)
			p, err := f.Remove(ctx, "q", test.selection, nil)
			require.ErrorIs(t, err, test.want)
			require.Equal(t, adminapi.Progress{Total: 1}, p)
			require.Equal(t, 1, f.log.Depth("q"))
		}, func(c *broker.Config) { c.OnFailure = func(error) {} })
	}
}

func TestRemoveSchedulesPassesItsWholeFilter(t *testing.T) {
	runFixture(t, "filter", func(t *testing.T, f fixture) {
		for _, delay := range []int64{1e6, 2e6, 3e6, 4e6} {
			f.schedule("/queue/q", delay)
			f.schedule("/queue/r", delay)
		}
		list := func() []adminapi.Schedule {
			page, err := f.Schedules(adminapi.ListSchedules{Limit: 100})
			require.NoError(t, err)
			return page.Schedules
		}
		all := list()
		second := int64(all[2].Next)
		for _, filter := range []adminapi.ScheduleFilter{{Queue: "q", From: second, Until: second}, {ID: all[7].ID}} {
			f.requireNoProposal(func() {
				n, err := f.Preview().RemoveSchedules(t.Context(), filter)
				require.NoError(t, err)
				require.Equal(t, 1, n)
			})
			_, err := f.RemoveSchedules(t.Context(), filter)
			require.NoError(t, err)
		}
		require.Equal(t, append(all[:2:2], all[3:7]...), list())
	})
}

func TestClientCannotDeleteADestinationInUse(t *testing.T) {
	const group = "/queue/Consumer.a.VirtualTopic.x"
	for _, test := range [][2]string{
		{"/queue/q", "/queue/q"}, {"/queue/q", "/queue/>"}, {"/topic/t", "/topic/t"}, {"/topic/t", "/topic/>"}, {group, "/queue/>"},
	} {
		runFixture(t, test[1], func(t *testing.T, f fixture) {
			if test[0] == group {
				f.consume(group, "").Close(false)
			} else {
				f.send(test[0], 4, "a")
				f.send(test[0], 4, "b")
			}
			f.consume(test[1], "")
			f.requireNoProposal(func() { require.ErrorIs(t, f.connect().JMS.DeleteDestination(f.parse(test[0])), broker.ErrInUse) })
		})
	}
}
