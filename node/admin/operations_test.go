package admin_test

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/admin"
	"baton/node/adminapi"
	"baton/store/record"
)

// fakeOperator records the arguments of its calls.
type fakeOperator struct {
	queue, after, name string
	limit, body        int
	published          adminapi.Publish
	move               adminapi.Move
	skip               adminapi.Skip
	progress           []adminapi.Progress
	listed             adminapi.ListSchedules
	picked             adminapi.ScheduleFilter
	refs               []string
	committed          bool
	paused             bool
	id                 uint64
	keepOut            time.Duration
	search             adminapi.Browse
	err                error
}

func (f *fakeOperator) Browse(_ context.Context, queue string, o adminapi.Browse) (adminapi.Page, error) {
	f.queue = queue
	f.after = o.After
	f.limit = o.Limit
	f.body = o.Body
	f.search = o
	return adminapi.Page{Messages: []adminapi.Message{{Ref: "4-1", Text: "hello"}}, Next: "4-1"}, f.err
}

func (f *fakeOperator) Publish(_ context.Context, queue string, m adminapi.Publish) (string, error) {
	f.queue, f.published = queue, m
	return "ID-1", f.err
}

func (f *fakeOperator) Purge(
	_ context.Context, queue string, s *adminapi.Selection, tell func(adminapi.Progress),
) (p adminapi.Progress, err error) {
	f.queue, f.refs = queue, nil
	if s != nil {
		f.refs = s.Refs
	}
	for _, p = range f.progress {
		tell(p)
	}
	return p, f.err
}

func (f *fakeOperator) Move(ctx context.Context, queue string, m adminapi.Move, tell func(adminapi.Progress)) (adminapi.Progress, error) {
	f.move = m
	return f.Purge(ctx, queue, nil, tell)
}

func (f *fakeOperator) Export(
	_ context.Context, queue string, _ *adminapi.Selection, write func(adminapi.ExportEntry) error,
) (adminapi.Progress, error) {
	f.queue = queue
	return adminapi.Progress{Done: 1}, errors.Join(write(adminapi.ExportEntry{Message: []byte("{}")}), f.err)
}

func (f *fakeOperator) DeleteQueue(_ context.Context, queue string) error {
	f.queue = queue
	return f.err
}

func (f *fakeOperator) PauseQueue(_ context.Context, queue string, paused bool) error {
	f.queue, f.paused = queue, paused
	return f.err
}

func (f *fakeOperator) Backup(context.Context) (admin.Backup, error) {
	return admin.Backup{Content: strings.NewReader("everything"), Release: func() {}}, f.err
}

func (f *fakeOperator) Preview() admin.Operator { return &fakeOperator{} }

func (f *fakeOperator) QueuePolicy(string) (adminapi.QueuePolicy, error) {
	return adminapi.QueuePolicy{}, f.err
}

func (f *fakeOperator) Transactions() ([]adminapi.Transaction, error) { return nil, f.err }

func (f *fakeOperator) ResolveTransaction(_ context.Context, id string, commit bool) error {
	f.name, f.committed = id, commit
	return f.err
}

func (f *fakeOperator) AwaitIndex() error { return f.err }

func (f *fakeOperator) ConnectionChanges(after uint64) (adminapi.ConnectionChanges, error) {
	list, err := f.Connections("")
	return adminapi.ConnectionChanges{Revision: after + 1, Connections: list}, err
}

func (f *fakeOperator) Connections(queue string) ([]adminapi.Connection, error) {
	f.queue = queue
	return nil, f.err
}

func (f *fakeOperator) Disconnect(id uint64, keepOut time.Duration) error {
	f.id, f.keepOut = id, keepOut
	return f.err
}

func (f *fakeOperator) Blocks() ([]adminapi.Block, error) { return nil, f.err }

func (f *fakeOperator) Unblock(id uint64) (adminapi.Block, error) {
	return adminapi.Block{ID: id}, f.err
}

func (f *fakeOperator) Subscriptions() ([]adminapi.Subscription, error) { return nil, f.err }

func (f *fakeOperator) Skip(_ context.Context, s adminapi.Skip) error {
	f.skip = s
	return f.err
}

func (f *fakeOperator) Unsubscribe(_ context.Context, client, name string, _ uint64) error {
	f.queue, f.name = client, name
	return f.err
}

func (f *fakeOperator) Schedules(l adminapi.ListSchedules) (adminapi.SchedulePage, error) {
	f.listed = l
	return adminapi.SchedulePage{}, f.err
}

func (f *fakeOperator) RemoveSchedules(_ context.Context, p adminapi.ScheduleFilter) (int, error) {
	f.picked = p
	return 3, f.err
}

func TestTransactions(t *testing.T) {
	f := &fakeOperator{}
	c, _ := startWith(t, &fakeNode{}, f, "secret")
	list, err := c.Transactions(t.Context())
	require.NoError(t, err)
	require.NotNil(t, list, "an empty list, not null")
	require.ErrorContains(t, c.ResolveTransaction(t.Context(), "1:a", true), "token")
	c.HTTP = newHTTPClient(t, adminapi.Credentials{Token: "secret"})
	require.NoError(t, c.ResolveTransaction(t.Context(), "1:a/b c", true))
	require.Equal(t, "1:a/b c", f.name)
	require.True(t, f.committed)
}

func TestSchedules(t *testing.T) {
	f := &fakeOperator{}
	c, _ := startWith(t, &fakeNode{}, f, "secret")
	page, err := c.Schedules(t.Context(), adminapi.ListSchedules{Queue: "a&b", After: "1-2-3"})
	require.NoError(t, err)
	require.NotNil(t, page.Schedules, "an empty list, not null")
	require.Equal(t, adminapi.ListSchedules{Queue: "a&b", After: "1-2-3", Limit: adminapi.BrowseLimit}, f.listed)
	_, err = c.Schedules(t.Context(), adminapi.ListSchedules{Body: 10})
	require.ErrorContains(t, err, "token", "bodies are not for everybody")
	_, err = c.RemoveSchedules(t.Context(), adminapi.ScheduleFilter{All: true})
	require.ErrorContains(t, err, "token")
	c.HTTP = newHTTPClient(t, adminapi.Credentials{Token: "secret"})
	for _, p := range []adminapi.ScheduleFilter{{All: true}, {ID: "ID-1"}, {Queue: "q", From: 1.8e12, Until: 1.9e12}} {
		n, err := c.RemoveSchedules(t.Context(), p)
		require.NoError(t, err)
		require.Equal(t, 3, n)
		require.Equal(t, p, f.picked)
	}
	for _, p := range []adminapi.ScheduleFilter{{}, {All: true, ID: "x"}} {
		_, err = c.RemoveSchedules(t.Context(), p)
		require.ErrorContains(t, err, "select scheduled messages")
	}
	_, err = c.RemoveSchedules(t.Context(), adminapi.ScheduleFilter{From: -1})
	require.ErrorContains(t, err, "invalid from")
}

func TestClientsAndPauses(t *testing.T) {
	f := &fakeOperator{}
	c, _ := startWith(t, &fakeNode{}, f, "secret")
	ctx := t.Context()
	list, err := c.Connections(ctx, "a&b")
	require.NoError(t, err, "who looks needs no token")
	require.NotNil(t, list, "an empty list, not null")
	require.Equal(t, "a&b", f.queue)
	for _, err := range []error{c.Disconnect(ctx, 7, 0), c.PauseQueue(ctx, "q", true)} {
		require.ErrorContains(t, err, "token")
	}
	c.HTTP = newHTTPClient(t, adminapi.Credentials{Token: "secret"})
	require.NoError(t, c.Disconnect(ctx, 1<<63, time.Minute))
	require.Equal(t, []any{uint64(1 << 63), time.Minute}, []any{f.id, f.keepOut})
	err = c.Disconnect(ctx, 7, adminapi.MaxBlockDuration+time.Second)
	require.ErrorContains(t, err, "invalid keep_out_ms")
	require.ErrorContains(t, err, "expected a number from 0 to")
	require.NoError(t, c.PauseQueue(ctx, "a/b", true))
	require.Equal(t, []any{"a/b", true}, []any{f.queue, f.paused})
	require.NoError(t, c.PauseQueue(ctx, "q", false))
	require.False(t, f.paused)
	_, err = c.Remove(ctx, "q", []string{"4-1", "4-2"}, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"4-1", "4-2"}, f.refs)
	f.refs = []string{"untouched"}
	_, err = c.Remove(ctx, "q", nil, nil)
	require.ErrorContains(t, err, "refs is empty", "no list is not the same as all")
	require.Equal(t, []string{"untouched"}, f.refs)
	_, err = c.Browse(ctx, "q", adminapi.Browse{Selector: "a = 'b&c'", Text: "ä"})
	require.NoError(t, err)
	require.Equal(t, []string{"a = 'b&c'", "ä"}, []string{f.search.Selector, f.search.Text})
}

func TestMessages(t *testing.T) {
	f := &fakeOperator{}
	c, _ := startWith(t, &fakeNode{}, f, "secret")
	c.HTTP = newHTTPClient(t, adminapi.Credentials{Token: "secret"})
	ctx := t.Context()
	page, err := c.Browse(ctx, "q", adminapi.Browse{})
	require.NoError(t, err)
	require.Equal(t, "hello", page.Messages[0].Text)
	require.Equal(t, []int{adminapi.BrowseLimit, adminapi.BrowseBody}, []int{f.limit, f.body})
	_, err = c.Browse(ctx, "q", adminapi.Browse{After: "4-7", Limit: 3, Body: -1})
	require.NoError(t, err)
	require.Equal(t, []any{"4-7", 3, 0}, []any{f.after, f.limit, f.body})
	for _, b := range []adminapi.Browse{
		{Limit: adminapi.BrowseLimitMax + 1},
		{Limit: -1},
		{Body: adminapi.BrowseBodyMax + 1},
	} {
		_, err = c.Browse(ctx, "q", b)
		require.ErrorContains(t, err, "expected a number from 0 to")
	}

	seven := uint8(7)
	want := adminapi.Publish{
		Text:     "body",
		Priority: &seven,
		DedupID:  "d",
		Headers:  []adminapi.Header{{Name: "a", Value: "b"}},
	}
	id, err := c.Publish(ctx, "q", want)
	require.NoError(t, err)
	require.Equal(t, "ID-1", id)
	want.DedupID = record.ScopeDedupID("d", "", "/queue/q")
	require.Equal(t, want, f.published)
	_, err = c.Publish(ctx, "q", adminapi.Publish{Text: "a", Binary: []byte("b")})
	require.ErrorContains(t, err, "both")
	_, err = c.Publish(ctx, "q", adminapi.Publish{Text: strings.Repeat("x", adminapi.PublishMax)})
	require.ErrorContains(t, err, "exceeds the limit")

	for _, m := range []adminapi.Move{{}, {All: true, Refs: []string{"4-1"}}} {
		_, err = c.MoveMessages(ctx, "q", m, nil)
		require.ErrorContains(t, err, "set exactly one of the fields refs and all")
	}
	_, err = c.MoveMessages(ctx, "q", adminapi.Move{To: "r", Refs: []string{"4-1"}}, nil)
	require.NoError(t, err)
	require.Equal(t, adminapi.Move{To: "r", Refs: []string{"4-1"}}, f.move)
	require.NoError(t, c.DeleteQueue(ctx, "q"))
	require.NoError(t, c.Skip(ctx, adminapi.Skip{Position: 1 << 60, Epoch: 3, Checksum: 1<<32 - 1}))
	require.Equal(t, adminapi.Skip{Position: 1 << 60, Epoch: 3, Checksum: 1<<32 - 1}, f.skip)
	subs, err := c.Subscriptions(ctx)
	require.NoError(t, err)
	require.NotNil(t, subs, "an empty list, not null")
}

// Names chosen by clients must survive the URL encoding.
func TestQueueNamesAreEscaped(t *testing.T) {
	f := &fakeOperator{}
	c, _ := startWith(t, &fakeNode{}, f, "")
	for _, name := range []string{
		"q", "a/b", "/", "a//b/", ".", "..", "../..", "a%2Fb", "%", "a b", "a+b", "a#b",
		"ä€", "/topic/a", "/queue/a", "topic://a", "durable:a,b:c?d",
		"messages", "a;b", "a&b", `a\b`, "*", "{queue}", "~", "~/", "~a", "~~",
		strings.Repeat("x", 1024),
	} {
		_, err := c.Browse(t.Context(), name, adminapi.Browse{})
		require.NoError(t, err, "%q", name)
		require.Equal(t, name, f.queue)
		_, err = c.Purge(t.Context(), name, nil)
		require.NoError(t, err, "%q", name)
		require.Equal(t, name, f.queue)
		f.queue = ""
		require.NoError(t, c.DeleteQueue(t.Context(), name), "%q", name)
		require.Equal(t, name, f.queue)
		require.NoError(t, c.Unsubscribe(t.Context(), name, name+"!", 0), "%q", name)
		require.Equal(t, []string{name, name + "!"}, []string{f.queue, f.name})
	}
}

func TestProgress(t *testing.T) {
	f := &fakeOperator{progress: []adminapi.Progress{{Done: 1, Total: 3}, {Done: 3, Total: 3}}}
	c, _ := startWith(t, &fakeNode{}, f, "")
	var last adminapi.Progress
	p, err := c.Purge(t.Context(), "q", func(p adminapi.Progress) { last = p })
	require.NoError(t, err)
	require.Equal(t, adminapi.Progress{Done: 3, Total: 3, Finished: true}, p)
	require.Equal(t, p, last)

	f.err = errors.New("it broke")
	_, err = c.Purge(t.Context(), "q", nil)
	require.ErrorContains(t, err, "stopped after 3 messages: it broke")
	f.progress = nil
	f.err = &admin.StatusError{Status: http.StatusNotFound, Code: "no_queue", Err: f.err}
	_, err = c.Purge(t.Context(), "q", nil)
	require.ErrorContains(t, err, "node at "+c.Address+": it broke", "an error before any progress is an ordinary error response")
}

// Reading messages requires the token too.
func TestMessagesNeedTheToken(t *testing.T) {
	f := &fakeOperator{}
	c, _ := startWith(t, &fakeNode{}, f, "secret")
	c.HTTP = newHTTPClient(t, adminapi.Credentials{Token: "wrong"})
	ctx := t.Context()
	_, browse := c.Browse(ctx, "q", adminapi.Browse{})
	_, publish := c.Publish(ctx, "q", adminapi.Publish{})
	_, purge := c.Purge(ctx, "q", nil)
	_, move := c.MoveMessages(ctx, "q", adminapi.Move{All: true}, nil)
	for _, err := range []error{browse, publish, purge, move, c.DeleteQueue(ctx, "q"), c.Unsubscribe(ctx, "c", "n", 0)} {
		require.ErrorContains(t, err, "token")
	}
	require.Empty(t, f.queue)
}

func TestQueueNamesAreParsed(t *testing.T) {
	f := &fakeOperator{}
	c, _ := startWith(t, &fakeNode{}, f, "")
	request := func(method, path, body string) int {
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+c.Address+path, strings.NewReader(body))
		require.NoError(t, err)
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		response.Body.Close()
		return response.StatusCode
	}
	for text, status := range map[string]int{
		"q":             http.StatusOK,
		"/queue/q":      http.StatusOK,
		"queue://q":     http.StatusOK,
		"/topic/q":      http.StatusBadRequest,
		"topic://q":     http.StatusBadRequest,
		"/temp-queue/q": http.StatusBadRequest,
		"q,r":           http.StatusBadRequest,
		"/queue/":       http.StatusBadRequest,
	} {
		*f = fakeOperator{}
		path := "/v1/queues/" + url.PathEscape(text)
		require.Equal(t, status, request("POST", path+"/messages", `{"body":"x"}`), text)
		require.Equal(t, status, request("POST", path+"/move", `{"all":true}`), text)
		require.Equal(t, status, request("GET", "/v1/clients?queue="+url.QueryEscape(text), ""), text)
		require.Equal(t, status, request("DELETE", "/v1/schedules?queue="+url.QueryEscape(text), ""), text)
		require.Equal(t, status, request("POST", "/v1/queues/q/move", `{"all":true,"to":"`+text+`"}`), text)
		if status == http.StatusOK {
			require.Equal(t, []string{"q", "q", "q"}, []string{f.queue, f.picked.Queue, f.move.To}, text)
		} else {
			require.Zero(t, *f, text)
		}
	}
}

func TestPreviewReachesNoOperation(t *testing.T) {
	f := &fakeOperator{}
	c, _ := startWith(t, &fakeNode{}, f, "")
	preview := c.Preview()
	_, err := preview.Purge(t.Context(), "q", nil)
	require.NoError(t, err)
	_, err = preview.MoveMessages(t.Context(), "q", adminapi.Move{All: true}, nil)
	require.NoError(t, err)
	_, err = preview.RemoveSchedules(t.Context(), adminapi.ScheduleFilter{All: true})
	require.NoError(t, err)
	require.NoError(t, preview.DeleteQueue(t.Context(), "q"))
	require.NoError(t, preview.Unsubscribe(t.Context(), "c", "s", 0))
	require.NoError(t, preview.ResolveTransaction(t.Context(), "1", true))
	require.ErrorContains(t, preview.PauseQueue(t.Context(), "q", true), "dry_run")
	require.Zero(t, *f)
}
