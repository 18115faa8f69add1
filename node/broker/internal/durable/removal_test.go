package durable_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/budget"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/directory"
	"baton/node/broker/internal/durable"
	"baton/node/broker/internal/idle"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/jms"
	"baton/node/broker/policy"
	"baton/node/broker/route"
	"baton/node/broker/selector"
	"baton/store/record"
)

const (
	groupQueue  = "Consumer.a.VirtualTopic.x"
	idleTimeout = time.Minute
)

// queueState is a core whose queues are all in one state.
type queueState struct {
	core
	unsettled, exists, active bool
}

func (s *queueState) HasUnsettled(string) bool              { return s.unsettled }
func (s *queueState) Activity(string) (exists, active bool) { return s.exists, s.active }

// runWithSubscription runs a test in a synctest bubble, on a table that has loaded one subscription.
func runWithSubscription(t *testing.T, name string, s queueState, stored record.Subscribe, test func(*testing.T, *queueState)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s.log = brokertest.NewLog()
			tm := s.log.Term(t)
			p := &proposal.Proposal{}
			p.Add(record.TypeSubscribe, stored.AppendTo, 0)
			p.Submit(s.log)
			remover := idle.NewRemover(tm, nil, nil)
			s.table = durable.Load(tm, durable.Config{
				Routes:           route.Default(),
				Policies:         brokertest.Policies(func(p *policy.Policy) { p.IdleTimeout, p.RemoveIdleGroups = idleTimeout, true }),
				Max:              1,
				SelectorMemory:   budget.New("selectors", 1<<20),
				SelectorThrottle: selector.NewThrottle(1),
			}, &s, directory.New(1), remover)
			tm.Go(remover.Run)
			test(t, &s)
		})
	})
}

func subscribeTo(topic string) durable.Options {
	return durable.Options{Name: "name", Topics: []destination.Destination{destination.TopicNamed(topic)}}
}

func TestTimeoutRemovesOnlyAnUnusedSubscription(t *testing.T) {
	subscription := record.Subscribe{ClientID: "client", Name: "name", Destination: "t"}
	group := record.Subscribe{Name: groupQueue, Destination: "VirtualTopic.x"}
	consume := func(t *testing.T, s *queueState) (leave func()) {
		hold, err := s.table.NewClient(t.Context(), &access.Identity{ClientID: "client"}, s).Subscribe(subscribeTo("t"))
		require.NoError(t, err)
		return hold.Release
	}
	join := func(_ *testing.T, s *queueState) (leave func()) {
		var m durable.Member
		s.table.AddMember(&m, groupQueue)
		return func() { s.table.RemoveMember(&m) }
	}
	for name, test := range map[string]struct {
		stored record.Subscribe
		state  queueState
		use    func(*testing.T, *queueState) (leave func())
		left   int
	}{
		"offline":               {subscription, queueState{}, nil, 0},
		"unsettled message":     {subscription, queueState{unsettled: true}, nil, 1},
		"consumer":              {subscription, queueState{}, consume, 0},
		"idle group":            {group, queueState{}, nil, 0},
		"group with its queue":  {group, queueState{exists: true}, nil, 1},
		"group with a wildcard": {group, queueState{active: true}, nil, 1},
		"group with a member":   {group, queueState{}, join, 0},
	} {
		runWithSubscription(t, name, test.state, test.stored, func(t *testing.T, s *queueState) {
			if test.use != nil {
				leave := test.use(t, s)
				synctest.Sleep(5 * idleTimeout / 2)
				leave()
			}
			synctest.Sleep(idleTimeout - time.Second)
			require.Len(t, s.log.UnsortedSubscriptions(), 1)
			synctest.Sleep(2 * time.Second)
			require.Len(t, s.log.UnsortedSubscriptions(), test.left)
		})
	}
}

// receivePermission allows or denies all topics.
type receivePermission struct {
	access.Permissions
	err error
}

func (p receivePermission) MayReceive(destination.Destination) error { return p.err }

// A changed subscription starts empty, so a change needs the same right as a deletion.
func TestWhoMayDeleteOrChangeASubscription(t *testing.T) {
	allowed, denied := receivePermission{}, receivePermission{err: errors.New("denied")}
	isRemoved := func(string) bool { return true }
	for name, test := range map[string]struct {
		owner                string
		user                 access.Identity
		mayResume, mayDelete bool
	}{
		"owner":                  {"ann", access.Identity{Login: "ann", Permissions: denied}, true, true},
		"other user":             {"ann", access.Identity{Login: "bob", Permissions: allowed}, false, false},
		"no authentication":      {"ann", access.Identity{}, true, true},
		"no owner":               {"", access.Identity{Login: "bob", Permissions: allowed}, true, true},
		"no owner or permission": {"", access.Identity{Login: "bob", Permissions: denied}, false, false},
		"removed owner":          {"ann", access.Identity{Login: "bob", Permissions: allowed, IsRemovedUser: isRemoved}, true, false},
	} {
		stored := record.Subscribe{ClientID: "client", Name: "name", Destination: "t", Owner: test.owner}
		test.user.ClientID = "client"
		runWithSubscription(t, name+" deletes", queueState{}, stored, func(t *testing.T, s *queueState) {
			err := s.table.NewClient(t.Context(), &test.user, s).Delete("name")
			require.Equal(t, test.mayDelete, err == nil, err)
			require.Equal(t, test.mayDelete, len(s.log.UnsortedSubscriptions()) == 0)
		})
		for topic, may := range map[string]bool{"t": test.mayResume, "changed": test.mayDelete} {
			runWithSubscription(t, name+" subscribes to "+topic, queueState{}, stored, func(t *testing.T, s *queueState) {
				before := s.table.QueueOf("client", "name")
				_, err := s.table.NewClient(t.Context(), &test.user, s).Subscribe(subscribeTo(topic))
				require.Equal(t, may, err == nil, err)
				require.Equal(t, may && topic == "changed", s.table.IsAbandoned(before))
			})
		}
	}
}

func TestClientDeletesOnlyAnExistingUnusedSubscription(t *testing.T) {
	stored := record.Subscribe{ClientID: "client", Name: "name", Destination: "t"}
	runWithSubscription(t, "in use", queueState{}, stored, func(t *testing.T, s *queueState) {
		client := s.table.NewClient(t.Context(), &access.Identity{ClientID: "client"}, s)
		_, err := client.Subscribe(subscribeTo("t"))
		require.NoError(t, err)
		require.ErrorContains(t, client.Delete("name"), "is in use")
		require.ErrorContains(t, client.Delete("other"), "has no durable subscription")
		require.ErrorContains(t, s.table.NewClient(t.Context(), &access.Identity{}, s).Delete(groupQueue), "requires a client ID")
		require.ErrorIs(t, s.table.Remove(t.Context(), "client", "other", 0), brokererr.ErrNoSubscription)
		require.Len(t, s.log.UnsortedSubscriptions(), 1)
	})
}

func TestPurgeEmptiesOnlyTheQueuesOfRemovedSubscriptions(t *testing.T) {
	stored := record.Subscribe{ClientID: "client", Name: "name", Destination: "t"}
	runWithSubscription(t, "take-over", queueState{}, stored, func(t *testing.T, s *queueState) {
		name := s.table.QueueOf("client", "name")
		removed := destination.Durable("client", "removed", 1)
		for _, level := range []string{name, destination.Level(removed, 0), destination.Level(removed, 9)} {
			s.log.Enqueue(level, record.Message{})
		}
		s.table.Start()
		s.table.Subscribed(s.log.UnsortedSubscriptions()[0]) // like a take-over, this keeps the queue
		s.table.SchedulePurge(removed)
		synctest.Wait()
		require.Len(t, s.log.Queues(), 1)
		require.Equal(t, 1, s.log.Depth(name))
	})
}

// The caller discards a message that the filter does not select.
func TestFilterRejectsOnlyAnUnwantedUnfilteredCopy(t *testing.T) {
	stored := record.Subscribe{ClientID: "client", Name: "name", Destination: "t", Selector: "a = 'x'"}
	runWithSubscription(t, "filter", queueState{}, stored, func(t *testing.T, s *queueState) {
		type headers = []record.HeaderField
		topic := record.HeaderField{Name: jms.HeaderDestination, Value: "/topic/t"}
		x := record.HeaderField{Name: "a", Value: "x"}
		mark := func(selectors ...string) headers { return headers{queue.GroupMark(selectors), x} }
		subscription := s.table.QueueOf("client", "name")
		for _, test := range []struct {
			queue   string
			headers headers
			want    bool
		}{
			{subscription, headers{topic}, true},
			{subscription, queue.MarkUnfiltered(headers{topic, x}), true},
			{subscription, queue.MarkUnfiltered(headers{topic}), false},
			{destination.Durable("client", "removed", 1), queue.MarkUnfiltered(headers{topic, x}), false},
			{groupQueue, mark("a = 'y'", "a = 'x'"), true},
			{groupQueue, mark("a = 'y'"), false},
			{groupQueue, mark("a ="), true},
			{groupQueue, mark(" "), true},
			{groupQueue, mark(), true},
			{"no.group", mark("a = 'y'"), true},
		} {
			selected, err := s.table.NewFilter(t.Context(), test.queue).Selects(&record.Message{Headers: test.headers})
			require.NoError(t, err)
			require.Equal(t, test.want, selected, test)
		}
	})
}
