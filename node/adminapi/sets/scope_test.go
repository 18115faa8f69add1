package sets_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/broker/destination"
)

// A scriptedLeader answers each request with the next response of a script, and records the requests.
type scriptedLeader struct {
	*adminapi.Client
	mu       sync.Mutex
	requests []string // "METHOD URL BODY"
}

// script returns a leader with the given responses. A response that starts with a letter is the code of a refusal.
func script(t *testing.T, responses ...string) *scriptedLeader {
	l := &scriptedLeader{}
	l.Client = serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		l.mu.Lock()
		defer l.mu.Unlock()
		request := strings.TrimSpace(fmt.Sprintf("%s %s %s", r.Method, r.URL, body))
		l.requests = append(l.requests, request)
		if !assert.LessOrEqual(t, len(l.requests), len(responses), "unexpected request %.200s", request) {
			return
		}
		response := responses[len(l.requests)-1]
		if !strings.ContainsAny(response[:1], "{[") {
			w.WriteHeader(http.StatusConflict)
			response = fmt.Sprintf(`{"code":%q,"message":"refused"}`, response)
		}
		io.WriteString(w, response)
	})
	return l
}

func (l *scriptedLeader) received() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.requests)
}

// codes returns the error code of each result, or "" for a success.
func codes(results sets.QueueOutcomes) (list []string) {
	for _, o := range results {
		list = append(list, adminapi.CodeOf(o.Err))
	}
	return list
}

func states[T any](outcomes sets.Outcomes[T]) (list []sets.State) {
	for _, o := range outcomes {
		list = append(list, o.State)
	}
	return list
}

func TestPatternFindsNoOtherQueueAndNoSubscription(t *testing.T) {
	subscription := destination.Label(destination.Durable("a.client", "sub", 1))
	require.True(t, destination.Matches(">", subscription))
	queues, err := json.Marshal([]adminapi.Queue{{Name: "a.x"}, {Name: "ab.x"}, {Name: subscription}, {Name: "a.x.y"}})
	require.NoError(t, err)
	for pattern, want := range map[string][]string{">": {"a.x", "ab.x", "a.x.y"}, "a.*": {"a.x"}, "c.>": nil} {
		names, err := sets.FindQueues(t.Context(), script(t, string(queues)).Client, pattern)
		require.NoError(t, err)
		require.Equal(t, want, names, pattern)
	}
}

func TestPlanChangesOnlyWhatItsPreviewHasShown(t *testing.T) {
	const preview = `{"queue":"busy","done":4,"error":{"code":"in_use","message":"has consumers"}}
		{"queue":"empty","end":["4-2@1"]}
		{"queue":"full","done":2,"end":["4-3@2"],"schedules_deleted":5}
		{"queue":"held","kept":1,"end":["4-4@3"]}`
	const changed = `{"queue":"full","done":2} {"queue":"held","done":1}`
	const bounds = `{"end":["4-3@2"],"schedules_deleted":5},{"end":["4-4@3"]}`
	for _, test := range []struct {
		action            sets.Action
		response, request string
	}{
		{sets.Purge, changed, `POST /v1/queue-sets/purge {"queues":["full","held"],"before":[` + bounds + `]}`},
		{
			sets.Delete, `{"queue":"empty","finished":true}` + changed,
			`POST /v1/queue-sets/delete {"queues":["empty","full","held"],"before":[{"end":["4-2@1"]},` + bounds + `]}`,
		},
	} {
		leader := script(t, preview, test.response)
		job := sets.Job{Action: test.action, Queues: []string{"busy", "empty", "full", "held"}}
		plan, err := job.Preview(t.Context(), leader.Client, nil)
		require.NoError(t, err)
		require.Contains(t, leader.received()[0], "?dry_run=true")
		results, err := plan.Run(t.Context(), leader.Client, nil)
		require.NoError(t, err)
		require.Equal(t, []string{test.request}, leader.received()[1:])
		require.Equal(t, sets.QueueOutcomes{
			{Item: adminapi.QueueResult{Queue: "busy"}, State: sets.Failed, Err: plan.Outcomes[0].Err},
			{Item: adminapi.QueueResult{Queue: "empty", Finished: true}, State: sets.Done},
			{Item: adminapi.QueueResult{Queue: "full", Done: 2}, State: sets.Done},
			{Item: adminapi.QueueResult{Queue: "held", Done: 1}, State: sets.Done},
		}, results)
	}
}

func TestPlanOfAMoveKeepsItsFilterAndBound(t *testing.T) {
	leader := script(t, `{"done":1,"finished":true,"first_refs":["4-1"],"end":["4-3@2"]}`,
		`{"messages":[{"ref":"4-1"}]}`, `{"finished":true}`)
	plan, err := sets.Job{Action: sets.Move, Queues: []string{"a"}, Text: "x", To: "b"}.Preview(t.Context(), leader.Client, nil)
	require.NoError(t, err)
	require.Equal(t, []sets.Match{{Queue: "a", Ref: "4-1"}}, plan.Matches)
	_, err = plan.Run(t.Context(), leader.Client, nil)
	require.NoError(t, err)
	var move adminapi.Move
	require.NoError(t, json.Unmarshal([]byte(strings.TrimPrefix(leader.received()[2], "POST /v1/queues/a/move ")), &move))
	require.Equal(t, adminapi.Move{To: "b", Text: "x", Before: []string{"4-3@2"}}, move)
}

// Each request of a plan fails in turn. The plan must send no further request.
func TestPlanEndsAtAFailedRequest(t *testing.T) {
	responses := []string{`{"queue":"a","done":1,"first_refs":["4-1"],"end":["4-2@1"]}`, `{}`}
	for n := range len(responses) + 1 {
		leader := script(t, append(slices.Clone(responses[:n]), adminapi.CodeNotLeader)...)
		plan, err := sets.Job{Action: sets.Purge, Queues: []string{"a"}}.Preview(t.Context(), leader.Client, nil)
		if err == nil {
			var results sets.QueueOutcomes
			results, err = plan.Run(t.Context(), leader.Client, nil)
			require.Nil(t, results, "request %d", n)
		}
		require.Equal(t, adminapi.CodeNotLeader, adminapi.CodeOf(err), "request %d", n)
	}
}

func TestInterruptedPlanReportsWhatItHasDeleted(t *testing.T) {
	leader := script(t, `{"queue":"a","end":["0-0"]} {"queue":"b","end":["0-0"]}`, `{"queue":"a","deleted":true}`)
	plan, err := sets.Job{Action: sets.Delete, Queues: []string{"a", "b"}}.Preview(t.Context(), leader.Client, nil)
	require.NoError(t, err)
	results, err := plan.Run(t.Context(), leader.Client, nil)
	require.Error(t, err)
	require.Equal(t, []string{"", adminapi.CodeInDoubt}, codes(results))
}

func TestOnlyAPatternExcusesAMissingQueue(t *testing.T) {
	const response = `{"queue":"a","error":{"code":"no_queue"}} {"queue":"b","error":{"code":"in_use"}} {"queue":"c"}`
	for _, test := range []struct {
		action        sets.Action
		pattern, want string
	}{
		{sets.Purge, ">", ""},
		{sets.Purge, "", adminapi.CodeNoQueue},
		{sets.Delete, ">", adminapi.CodeNoQueue},
	} {
		job := sets.Job{Action: test.action, Queues: []string{"a", "b", "c"}, Pattern: test.pattern}
		results, err := job.Run(t.Context(), script(t, response).Client, nil)
		require.NoError(t, err)
		require.Equal(t, []string{test.want, adminapi.CodeInUse, ""}, codes(results))
	}
}

func TestFailedPartEndsARemovalOfManyReferences(t *testing.T) {
	const first = `{"queue":"a","done":7,"end":["4-9@1"]}`
	job := sets.Job{Action: sets.Purge, Queues: []string{"a"}, Refs: slices.Repeat([]string{"4-1"}, 2*sets.RefsMax+1)}
	for response, code := range map[string]string{
		adminapi.CodeNotLeader: adminapi.CodeNotLeader,
		`{"queue":"a","end":["4-99@1"],"error":{"code":"in_use"}}`: adminapi.CodeInUse,
	} {
		var messages uint64
		results, _ := job.Run(t.Context(), script(t, first, response).Client, func(p adminapi.SetProgress) { messages = p.Messages })
		require.Equal(t, []string{code}, codes(results))
		require.False(t, results[0].Item.Finished)
		require.Equal(t, uint64(7), messages)
		require.Equal(t, []string{"4-9@1"}, results[0].Item.End, "a later bound would include later arrivals")
	}
}

func TestCanceledMoveSendsNoRequest(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	results, err := sets.Job{Action: sets.Move, Queues: []string{"a"}}.Run(ctx, script(t).Client, nil)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, []sets.State{sets.NotAttempted}, states(results))
}

func TestOutcomeOfEachErrorCode(t *testing.T) {
	for response, want := range map[string]sets.State{
		adminapi.CodeNoQueue:     sets.Gone,
		adminapi.CodeNoQuorum:    sets.InDoubt,
		adminapi.CodeInDoubt:     sets.InDoubt,
		adminapi.CodeUnreachable: sets.InDoubt,
		`{"deleted":`:            sets.InDoubt,
		adminapi.CodeRefused:     sets.Failed,
	} {
		list, _ := sets.DeleteScheduleIDs(t.Context(), script(t, response).Client, []string{"a"}, nil)
		require.Equal(t, want, list[0].State, response)
	}
}

func TestDeleteSchedulesSendsEachFilter(t *testing.T) {
	leader := script(t, `{"deleted":1}`, `{"deleted":0}`, `{"deleted":0}`, `{"deleted":2}`)
	filters := []adminapi.ScheduleFilter{{ID: "a"}, {ID: "gone"}, {Queue: "q", From: 5, Until: 6}, {All: true}}
	for i, want := range []int{1, 0, 0, 2} {
		deleted, err := sets.DeleteSchedules(t.Context(), leader.Client, filters[i])
		require.Equal(t, want, deleted)
		require.Equal(t, filters[i].ID == "gone", err != nil, err)
	}
	require.Equal(t, []string{
		"DELETE /v1/schedules?id=a",
		"DELETE /v1/schedules?id=gone",
		"DELETE /v1/schedules?from=5&queue=q&until=6",
		"DELETE /v1/schedules?all=true",
	}, leader.received())
}

func TestPreviewUnsubscribeCountsOnlyWhatItWouldDelete(t *testing.T) {
	const all = `[{"client_id":"c","name":"idle","depth":1,"generation":7},{"client_id":"c","name":"busy","depth":2},
		{"client_id":"d","name":"idle","depth":3}]`
	names := []sets.SubscriptionName{{ClientID: "c", Name: "idle"}, {ClientID: "c", Name: "busy"}, {ClientID: "c", Name: "new"}}
	leader := script(t, all, "{}", adminapi.CodeInUse, "{}", "{}")
	preview, err := sets.PreviewUnsubscribe(t.Context(), leader.Client, names, nil)
	require.NoError(t, err)
	require.Equal(t, []sets.State{sets.Done, sets.Failed, sets.Failed}, states(preview))
	require.Equal(t, uint64(1), preview[0].Item.Listed.Depth)
	_, err = sets.Unsubscribe(t.Context(), leader.Client, preview.Items(sets.Done), nil)
	require.NoError(t, err)
	const remove = "DELETE /v1/subscriptions/c/"
	require.Equal(t, []string{
		"GET /v1/subscriptions", remove + "idle?dry_run=true", remove + "busy?dry_run=true", remove + "new?dry_run=true",
		remove + "idle?generation=7",
	}, leader.received())

	for _, responses := range [][]string{{adminapi.CodeNotLeader}, {all, "{}", adminapi.CodeNotLeader}} {
		_, err = sets.PreviewUnsubscribe(t.Context(), script(t, responses...).Client, names, nil)
		require.Equal(t, adminapi.CodeNotLeader, adminapi.CodeOf(err))
	}
}

func TestDisconnectClosesOnlyTheMatchingConnections(t *testing.T) {
	all, err := json.Marshal([]adminapi.Connection{
		{ID: 1, Login: "a", Remote: "127.0.0.1:1"},
		{ID: 2, Login: "a", Remote: "127.0.0.11:1"},
		{ID: 3, Login: "ab", Remote: "[::ffff:127.0.0.1]:1"},
		{ID: 4, Remote: "unknown"},
	})
	require.NoError(t, err)
	host := netip.MustParseAddr("127.0.0.1")
	for filter, want := range map[sets.ConnectionFilter][]string{
		{User: "a"}:             {"1?keep_out_ms=1000", "2?keep_out_ms=1000"},
		{Host: host}:            {"1?keep_out_ms=1000", "3?keep_out_ms=1000"},
		{User: "a", Host: host}: {"1?keep_out_ms=1000"},
		{User: "b"}:             nil,
	} {
		leader := script(t, string(all), "{}", "{}")
		list, err := filter.Find(t.Context(), leader.Client)
		require.NoError(t, err)
		_, err = sets.Disconnect(t.Context(), leader.Client, list, time.Second, nil)
		require.NoError(t, err)
		var closed []string
		for _, request := range leader.received()[1:] {
			closed = append(closed, path.Base(request))
		}
		require.Equal(t, want, closed, filter)
	}
}
