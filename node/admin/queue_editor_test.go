package admin_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin"
	"baton/node/adminapi"
)

var (
	errNoQueue = &admin.StatusError{Status: http.StatusNotFound, Code: adminapi.CodeNoQueue, Err: errors.New("no such queue")}
	errInUse   = &admin.StatusError{Status: http.StatusConflict, Code: adminapi.CodeInUse, Err: errors.New("in use")}
)

// A callLog records the calls of a recordingOperator and of its preview.
type callLog struct {
	mu    sync.Mutex
	calls []string
}

// A recordingOperator has queues with two messages and the end 4-3@1. It records each call that can change something.
type recordingOperator struct {
	admin.Operator
	log       *callLog
	prefix    string           // "preview " in a preview
	missing   bool             // the queues do not exist
	scheduled int              // scheduled messages of each queue
	failures  map[string]error // by the prefix and the verb of a call
}

func startRecording(t *testing.T, o recordingOperator) (*adminapi.Client, *callLog) {
	o.log = &callLog{}
	c, _ := startWith(t, &fakeNode{}, o, "")
	return c, o.log
}

// changes returns the calls that were no previews.
func (l *callLog) changes() (list []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, call := range l.calls {
		if !strings.HasPrefix(call, "preview ") {
			list = append(list, call)
		}
	}
	return list
}

func (o recordingOperator) record(verb string, args ...any) error {
	o.log.mu.Lock()
	defer o.log.mu.Unlock()
	o.log.calls = append(o.log.calls, o.prefix+verb+" "+strings.TrimSpace(fmt.Sprintln(args...)))
	if o.missing && verb != "unschedule" {
		return errNoQueue
	}
	return o.failures[o.prefix+verb]
}

func (o recordingOperator) Preview() admin.Operator {
	o.prefix = "preview "
	return o
}

func (o recordingOperator) Purge(
	_ context.Context, queue string, s *adminapi.Selection, _ func(adminapi.Progress),
) (adminapi.Progress, error) {
	if err := o.record("purge", queue, s); err != nil {
		return adminapi.Progress{}, err
	}
	return adminapi.Progress{Done: 2, End: []string{"4-3@1"}}, nil
}

func (o recordingOperator) Move(_ context.Context, queue string, m adminapi.Move, _ func(adminapi.Progress)) (adminapi.Progress, error) {
	return adminapi.Progress{}, o.record("move", queue, m.To, m.Selection())
}

func (o recordingOperator) DeleteQueue(_ context.Context, queue string) error {
	return o.record("delete", queue)
}

func (o recordingOperator) RemoveSchedules(_ context.Context, f adminapi.ScheduleFilter) (int, error) {
	if f == (adminapi.ScheduleFilter{Queue: f.Queue}) {
		return o.scheduled, o.record("unschedule", f.Queue)
	}
	return o.scheduled, o.record("unschedule", f)
}

func (o recordingOperator) Unsubscribe(_ context.Context, client, name string, _ uint64) error {
	return o.record("unsubscribe", client, name)
}

func (o recordingOperator) ResolveTransaction(_ context.Context, id string, commit bool) error {
	return o.record("resolve", id, commit)
}

func TestStepsOfAQueueDeletion(t *testing.T) {
	bound := func(end string, scheduled int) []adminapi.Bound {
		return []adminapi.Bound{{End: []string{end}, SchedulesDeleted: scheduled}}
	}
	failing := func(call string, err error) recordingOperator {
		return recordingOperator{scheduled: 1, failures: map[string]error{call: err}}
	}
	scheduled, onlyScheduled := recordingOperator{scheduled: 1}, recordingOperator{scheduled: 1, missing: true}
	all := []string{"unschedule q", "purge q", "delete q"}
	bounded := []string{"unschedule q", "purge q before=4-3@1", "delete q"}
	for _, test := range []struct {
		name     string
		operator recordingOperator
		before   []adminapi.Bound
		changes  []string
		code     string
	}{
		{"no schedule", recordingOperator{}, nil, all[1:], ""},
		{"schedule", scheduled, nil, all, ""},
		{"only a schedule", onlyScheduled, nil, all[:1], ""},
		{"nothing", recordingOperator{missing: true}, nil, nil, adminapi.CodeNoQueue},
		{"consumer", failing("preview delete", errInUse), nil, nil, adminapi.CodeInUse},
		{"schedules cannot be counted", failing("preview unschedule", io.EOF), nil, nil, adminapi.CodeFailed},
		{"schedules cannot be deleted", failing("unschedule", io.EOF), nil, all[:1], adminapi.CodeFailed},
		{"purge fails", failing("purge", io.EOF), nil, all[:2], adminapi.CodeFailed},
		{"deletion fails", failing("delete", errInUse), nil, all, adminapi.CodeInUse},
		{"unchanged since the preview", scheduled, bound("4-3@1", 1), bounded, ""},
		{"fewer schedules", scheduled, bound("4-3@1", 2), bounded, ""},
		{"new schedule", scheduled, bound("4-3@1", 0), nil, adminapi.CodeInUse},
		{"new message and a schedule", scheduled, bound("4-2@1", 1), nil, adminapi.CodeInUse},
		{"new message", recordingOperator{}, bound("4-2@1", 0), []string{"purge q before=4-2@1", "delete q"}, ""},
		{"only the same schedule", onlyScheduled, bound("0-0", 1), all[:1], ""},
		{"only a new schedule", onlyScheduled, bound("0-0", 0), nil, adminapi.CodeInUse},
		{"end cannot be read", failing("preview purge", io.EOF), bound("4-3@1", 1), nil, adminapi.CodeFailed},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, log := startRecording(t, test.operator)
			results, _ := c.DeleteQueues(t.Context(), adminapi.QueueSet{Queues: []string{"q"}, Before: test.before}, nil)
			require.Equal(t, test.changes, log.changes())
			require.Equal(t, []string{test.code}, resultCodes(results))
			require.Equal(t, test.code == "" && slices.Contains(test.changes, "delete q"), results[0].Deleted)
		})
	}
}

func TestPreviewOfAQueueDeletionReturnsItsBound(t *testing.T) {
	for missing, want := range map[bool]adminapi.QueueResult{
		false: {Queue: "q", Done: 2, End: []string{"4-3@1"}, SchedulesDeleted: 3},
		true:  {Queue: "q", End: adminapi.EmptyEnd(), SchedulesDeleted: 3},
	} {
		c, log := startRecording(t, recordingOperator{scheduled: 3, missing: missing})
		results, err := c.Preview().DeleteQueues(t.Context(), adminapi.QueueSet{Queues: []string{"q"}}, nil)
		require.NoError(t, err)
		require.Equal(t, []adminapi.QueueResult{want}, results)
		require.Empty(t, log.changes())
	}
}

func TestEachQueueIsPurgedWithinItsOwnBound(t *testing.T) {
	set := adminapi.QueueSet{Pattern: "q.*", Text: "x"}
	var want []string
	for i := range adminapi.QueueSetMax + 2 {
		set.Queues = append(set.Queues, fmt.Sprint("q.", i))
		set.Before = append(set.Before, adminapi.Bound{End: []string{fmt.Sprint("4-", i)}})
		want = append(want, fmt.Sprintf(`purge q.%d text="x" before=4-%[1]d`, i))
	}
	c, log := startRecording(t, recordingOperator{})
	_, err := c.PurgeQueues(t.Context(), set, nil)
	require.NoError(t, err)
	require.Equal(t, want, log.changes())
}

func TestQueueSetContinuesAfterTheErrorOfOneQueue(t *testing.T) {
	c, log := startRecording(t, recordingOperator{failures: map[string]error{"purge": errInUse}})
	_, err := c.PurgeQueues(t.Context(), adminapi.QueueSet{Queues: []string{"a", "b"}, Text: "x"}, nil)
	require.NoError(t, err)
	require.Len(t, log.changes(), 2)
}

func TestDryRunChangesNothing(t *testing.T) {
	ctx := t.Context()
	for want, request := range map[string]func(*adminapi.Client) error{
		"purge q":          func(c *adminapi.Client) error { return errorOf(c.Purge(ctx, "q", nil)) },
		"purge q refs=4-1": func(c *adminapi.Client) error { return errorOf(c.Remove(ctx, "q", []string{"4-1"}, nil)) },
		"purge q refs=4-2": func(c *adminapi.Client) error {
			return errorOf(c.PurgeQueues(ctx, adminapi.QueueSet{Queues: []string{"q"}, Refs: []string{"4-2"}}, nil))
		},
		`purge q selector="a = 1"`: func(c *adminapi.Client) error {
			return errorOf(c.PurgeQueues(ctx, adminapi.QueueSet{Queues: []string{"q"}, Selector: "a = 1"}, nil))
		},
		"move q r before=4-1": func(c *adminapi.Client) error {
			return errorOf(c.MoveMessages(ctx, "q", adminapi.Move{To: "/queue/r", All: true, Before: []string{"4-1"}}, nil))
		},
		"delete q":        func(c *adminapi.Client) error { return c.DeleteQueue(ctx, "q") },
		"unsubscribe c n": func(c *adminapi.Client) error { return c.Unsubscribe(ctx, "c", "n", 0) },
		"resolve x true":  func(c *adminapi.Client) error { return c.ResolveTransaction(ctx, "x", true) },
		"resolve x false": func(c *adminapi.Client) error { return c.ResolveTransaction(ctx, "x", false) },
		"unschedule {a q 1800000000000 1900000000000 false}": func(c *adminapi.Client) error {
			return errorOf(c.RemoveSchedules(ctx, adminapi.ScheduleFilter{ID: "a", Queue: "q", From: 1.8e12, Until: 1.9e12}))
		},
	} {
		c, log := startRecording(t, recordingOperator{})
		require.NoError(t, request(c.Preview()), want)
		require.Empty(t, log.changes(), want)
		require.NoError(t, request(c), want)
		require.Equal(t, []string{want}, log.changes())
	}
}

func TestInvalidRemovalReachesNoOperator(t *testing.T) {
	tooMany := `"q"`
	for i := range adminapi.QueueSetMax {
		tooMany += fmt.Sprintf(`,"q%d"`, i)
	}
	c, log := startRecording(t, recordingOperator{})
	for _, request := range [][3]string{
		{"POST", "queue-sets/delete", `{"queues":["a"],"befor":[{"end":["4-1"]}]}`},
		{"POST", "queue-sets/delete", `{"queues":["a","b"],"pattern":"a"}`},
		{"POST", "queue-sets/delete", `{"queues":["a"],"pattern":"/topic/a"}`},
		{"POST", "queue-sets/delete", `{"queues":["/topic/a"]}`},
		{"POST", "queue-sets/delete", `{"queues":["a"],"selector":"a = 1"}`},
		{"POST", "queue-sets/delete", `{"queues":[` + tooMany + `]}`},
		{"POST", "queue-sets/purge", `{"queues":["a"],"group":"xyz"}`},
		{"POST", "queue-sets/purge", `{"queues":["a"],"refs":["x"]}`},
		{"POST", "queues/q/move", `{"all":true,"txt":"a"}`},
		{"POST", "queues/q/move", `{"all":true,"to":"/topic/a"}`},
		{"POST", "queues/q/purge?dry_run=1", ""},
		{"POST", "queues/q/purge?dryrun=true", ""},
		{"POST", "queues/q/purge?dry_run=false&dry_run=true", ""},
		{"DELETE", "queues/q", `{"dry_run":true}`},
		{"DELETE", "schedules", ""},
		{"DELETE", "schedules?all=false", ""},
		{"DELETE", "schedules?all=true&queue=q", ""},
		{"DELETE", "schedules?queue=q&id=", ""},
		{"DELETE", "schedules?queue=q&from=1800000000", ""},
		{"DELETE", "schedules?queue=q&until=1800000000000000", ""},
		{"DELETE", "schedules?queue=q&until=tomorrow", ""},
	} {
		r, err := http.NewRequest(request[0], "http://"+c.Address+"/v1/"+request[1], strings.NewReader(request[2]))
		require.NoError(t, err)
		r.Header.Set("Content-Type", "application/json")
		resp, err := c.HTTP.Do(r)
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, http.StatusBadRequest, resp.StatusCode, "%.100s", request)
		require.Empty(t, log.changes(), "%.100s", request)
	}
}
