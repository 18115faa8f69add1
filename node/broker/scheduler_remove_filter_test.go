package broker_test

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/scheduler"
	"baton/store/index"
	"baton/store/record"
)

// A removalTest has a scheduler whose messages are not due during the test.
type removalTest struct {
	*scheduler.Scheduler
	t   *testing.T
	log *brokertest.Log
}

func runRemovalTest(t *testing.T, name string, test func(*testing.T, removalTest)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			test(t, removalTest{scheduler.New(log.Term(t), stubCore{}, queues{}, stubCore{}, scheduler.Config{}), t, log})
		})
	})
}

// inHours returns a time in Unix milliseconds, relative to the start of a synctest bubble.
func inHours(n int64) int64 { return time.Date(2000, 1, 1, int(n), 0, 0, 0, time.UTC).UnixMilli() }

func (r removalTest) add(id, to string, hours int64) {
	list, err := destination.Parse(to)
	require.NoError(r.t, err)
	m := record.Message{ID: id}
	require.NoError(r.t, r.Prepare(list, &m, deliverytime.Plan{Delay: inHours(hours) - inHours(0)}))
	r.log.Enqueue(destination.Schedule, m)
}

// addExamples schedules the messages a to f, which are due in that order.
func (r removalTest) addExamples() {
	for i, to := range []string{"/queue/q", "/queue/q", "/queue/q", "/queue/qq", "/topic/q", "/queue/q,/queue/r"} {
		r.add(string(rune('a'+i)), to, int64(i+1))
	}
}

// removedExamples returns the IDs of the examples that are no longer scheduled.
func (r removalTest) removedExamples() string {
	removed := "abcdef"
	require.NoError(r.t, r.ForEach(index.Due{}, func(_ index.Due, s scheduler.Scheduled) bool {
		removed = strings.Replace(removed, s.Message.ID, "", 1)
		return true
	}))
	return removed
}

func TestRemovalObeysEachFieldOfItsFilter(t *testing.T) {
	for filter, want := range map[scheduler.Filter]string{
		{}:                                    "abcdef",
		{ID: "b"}:                             "b",
		{ID: "f"}:                             "f",
		{ID: "x"}:                             "",
		{Queue: "q"}:                          "abc",
		{Queue: "r"}:                          "",
		{ID: "d", Queue: "q"}:                 "",
		{From: inHours(5)}:                    "ef",
		{Until: inHours(2)}:                   "ab",
		{From: inHours(2), Until: inHours(4)}: "bcd",
		{From: inHours(2) + 1, Until: inHours(4) - 1}:     "c",
		{Queue: "q", From: inHours(2), Until: inHours(2)}: "b",
		{ID: "b", From: inHours(3)}:                       "",
		{ID: "b", Until: inHours(1)}:                      "",
	} {
		requireRemoval := func(t *testing.T, r removalTest) {
			removed, err := r.Remove(t.Context(), filter)
			require.NoError(t, err)
			require.Equal(t, want, r.removedExamples())
			require.Equal(t, len(want), removed)
		}
		runRemovalTest(t, fmt.Sprint("known", filter), func(t *testing.T, r removalTest) {
			r.addExamples()
			r.Start()
			count, err := r.Count(filter)
			require.NoError(t, err)
			require.Equal(t, len(want), count)
			require.Empty(t, r.removedExamples())
			requireRemoval(t, r)
		})
		runRemovalTest(t, fmt.Sprint("stored during the search", filter), func(t *testing.T, r removalTest) {
			r.Start()
			_, err := r.Count(filter)
			require.NoError(t, err)
			r.addExamples() // the scheduler is not notified
			requireRemoval(t, r)
		})
	}
}

// The scheduler keeps 16 bits of each ID in memory. About 30 of the unknown IDs have the hash of a stored one.
func TestRemovalComparesTheWholeID(t *testing.T) {
	runRemovalTest(t, "unknown IDs", func(t *testing.T, r removalTest) {
		const n = 1400
		for i := range n {
			r.add(fmt.Sprint("stored", i), "/queue/q", 1)
		}
		r.Start()
		for i := range n {
			filter := scheduler.Filter{ID: fmt.Sprint("unknown", i)}
			count, err := r.Count(filter)
			require.NoError(t, err)
			removed, err := r.Remove(t.Context(), filter)
			require.NoError(t, err)
			require.Zero(t, count+removed, filter.ID)
		}
		require.Equal(t, n, r.log.Depth(destination.Schedule))
	})
}

func TestFailedRemovalReportsNoSuccess(t *testing.T) {
	broken := errors.New("broken")
	for name, fail := range map[string]func(*brokertest.Log) error{
		"refused": func(l *brokertest.Log) error {
			l.FailProposals(brokererr.ErrDiskFull)
			return brokererr.ErrDiskFull
		},
		"in doubt": func(l *brokertest.Log) error {
			l.DelayApply(brokererr.ErrNoQuorum)
			return brokererr.ErrNoQuorum
		},
		"unreadable message": func(l *brokertest.Log) error {
			l.FailReads(broken, nil)
			return broken
		},
	} {
		runRemovalTest(t, name, func(t *testing.T, r removalTest) {
			r.addExamples()
			r.Start()
			_, err := r.Count(scheduler.Filter{})
			require.NoError(t, err)
			want := fail(r.log)
			removed, err := r.Remove(t.Context(), scheduler.Filter{ID: "a"})
			require.ErrorIs(t, err, want)
			require.Zero(t, removed)
			require.Equal(t, 6, r.log.Depth(destination.Schedule))
		})
	}
}

// quietSession is the session of a client that only removes messages.
type quietSession struct{ scheduler.Session }

func (quietSession) Drain() error                  { return nil }
func (quietSession) Audit(string, string, *uint64) {}

// listedPermissions allows the listed destinations, in STOMP notation.
type listedPermissions struct {
	access.Permissions
	send, receive []string
}

func checkListed(list []string, d destination.Destination) error {
	if !slices.Contains(list, d.String()) {
		return errors.New("denied")
	}
	return nil
}

func (p listedPermissions) MaySend(d destination.Destination) error { return checkListed(p.send, d) }
func (p listedPermissions) MayReceive(d destination.Destination) error {
	return checkListed(p.receive, d)
}
func (listedPermissions) HasFullAccess() bool { return false }

func TestManagementRequestRemovesOnlyWhatItSelects(t *testing.T) {
	const action, from, until = "AMQ_SCHEDULER_ACTION", "ACTION_START_TIME", "ACTION_END_TIME"
	hour := func(n int64) string { return strconv.FormatInt(inHours(n), 10) }
	type headers = map[string]string
	all, manage := headers{action: "REMOVEALL"}, []string{"/topic/manage"}
	for name, test := range map[string]struct {
		request     headers
		permissions access.Permissions
		removed     string
		refused     bool
	}{
		"all":             {request: all, removed: "abcdef"},
		"range":           {request: headers{action: "REMOVEALL", from: hour(2), until: hour(3)}, removed: "bc"},
		"ID":              {request: headers{action: "REMOVE", deliverytime.HeaderJob: "c"}, removed: "c"},
		"no ID":           {request: headers{action: "REMOVE"}, refused: true},
		"only a start":    {request: headers{action: "REMOVEALL", from: hour(2)}, refused: true},
		"only an end":     {request: headers{action: "REMOVEALL", until: hour(2)}, refused: true},
		"zero range":      {request: headers{action: "REMOVEALL", from: "0", until: "0"}, refused: true},
		"overflowing end": {request: headers{action: "REMOVEALL", from: "1", until: strings.Repeat("9", 30)}, refused: true},
		"may not manage":  {request: all, permissions: listedPermissions{receive: []string{"/queue/q"}}, refused: true},
		"may read a queue": {
			request: all, permissions: listedPermissions{send: manage, receive: []string{"/queue/q", "/topic/q"}}, removed: "abc",
		},
		"may use a topic": {
			request: all, permissions: listedPermissions{send: append(manage, "/topic/q"), receive: []string{"/topic/q"}}, removed: "e",
		},
	} {
		runRemovalTest(t, name, func(t *testing.T, r removalTest) {
			r.addExamples()
			r.Start()
			client := r.NewClient(&access.Identity{Permissions: test.permissions}, quietSession{})
			err := client.Manage([]destination.Destination{destination.TopicNamed("manage")}, func(name string) (string, bool) {
				value, ok := test.request[name]
				return value, ok
			})
			require.Equal(t, test.refused, err != nil, err)
			require.Equal(t, test.removed, r.removedExamples())
		})
	}
}
