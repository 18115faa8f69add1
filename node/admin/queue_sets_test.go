package admin_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin"
	"baton/node/adminapi"
)

// purgeCounter counts the purges, and fails for the queue named deposed.
type purgeCounter struct {
	admin.Operator
	purges atomic.Int64
}

func (c *purgeCounter) Purge(_ context.Context, queue string, _ *adminapi.Selection, _ func(adminapi.Progress)) (adminapi.Progress, error) {
	c.purges.Add(1)
	if queue == "deposed" {
		return adminapi.Progress{}, admin.NotLeader("")
	}
	return adminapi.Progress{Done: 1}, nil
}

func TestEmptySelectionIsRefused(t *testing.T) {
	operator := &purgeCounter{}
	c, _ := startWith(t, &fakeNode{}, operator, "")
	selections := []string{
		`{}`, `{"text":""}`, `{"selector":"\n"}`, `{"origin":null}`, `{"refs":[],"text":"a"}`, `{"before":["4-1"]}`, `{"txt":"a"}`,
	}
	for path, bodies := range map[string][]string{
		"queues/q/purge":  selections,
		"queues/q/export": selections,
		"queues/q/move":   append(selections, `{"all":true,"text":"a"}`, `{"all":true,"before":["4-1"]}`),
		"queue-sets/purge": {
			`{}`, `{"queues":[]}`, `{"pattern":">"}`, `{"queues":["a"],"text":"\t"}`, `{"queues":["a"],"selector":"a ="}`,
			`{"queues":["a","/queue/a"]}`, `{"queues":["a"],"pattern":"b.>"}`, `{"queues":["a",""]}`, `{"queues":["a"],"refs":["4-1"]}`,
		},
		"queue-sets/delete": {`{"queues":["a"],"text":"a"}`},
	} {
		for _, body := range bodies {
			resp, err := http.Post("http://"+c.Address+"/v1/"+path, "application/json", strings.NewReader(body))
			require.NoError(t, err)
			resp.Body.Close()
			require.Equal(t, http.StatusBadRequest, resp.StatusCode, "%s %s", path, body)
		}
	}
	require.Zero(t, operator.purges.Load())
}

func resultCodes(results []adminapi.QueueResult) (codes []string) {
	for _, r := range results {
		code := ""
		if r.Error != nil {
			code = r.Error.Code
		}
		codes = append(codes, code)
	}
	return codes
}

func TestQueueSetEndsWithTheLeadership(t *testing.T) {
	operator := &purgeCounter{}
	c, _ := startWith(t, &fakeNode{}, operator, "")
	set := adminapi.QueueSet{Queues: []string{"/a", "deposed", "b"}, Filter: adminapi.Filter{Text: "x"}}
	results, err := c.PurgeQueues(t.Context(), set, nil)
	require.Equal(t, adminapi.CodeNotLeader, adminapi.CodeOf(err))
	require.Equal(t, []string{"", adminapi.CodeNotLeader, adminapi.CodeRefused}, resultCodes(results))
	require.Equal(t, int64(2), operator.purges.Load())
}

// clientOfNodeThatAnswers returns a client of a node that answers every request with the given status and body.
func clientOfNodeThatAnswers(t *testing.T, status int, body string) *adminapi.Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		io.WriteString(w, body)
	}))
	t.Cleanup(server.Close)
	return &adminapi.Client{Address: server.Listener.Addr().String()}
}

func TestTruncatedResponseIsNoSuccess(t *testing.T) {
	var set adminapi.QueueSet
	for i := range adminapi.QueueSetMax + 1 {
		set.Queues = append(set.Queues, fmt.Sprint("q", i))
	}
	results, err := clientOfNodeThatAnswers(t, http.StatusOK, `{"queue":"q1","deleted":true}`+"\n").DeleteQueues(t.Context(), set, nil)
	require.Equal(t, adminapi.CodeInDoubt, adminapi.CodeOf(err))
	codes := resultCodes(results)
	require.Equal(t, []string{adminapi.CodeInDoubt, "", adminapi.CodeInDoubt}, codes[:3])
	require.Equal(t, adminapi.CodeRefused, codes[adminapi.QueueSetMax], "the second request was not sent")

	accept := func(adminapi.ExportEntry) error { return nil }
	p, err := clientOfNodeThatAnswers(t, http.StatusOK, `{"message":{}}`+"\n").Export(t.Context(), "q", nil, accept)
	require.Error(t, err)
	require.Equal(t, uint64(1), p.Done)
}

func TestOlderLeaderRefusesAFilter(t *testing.T) {
	const refusal = `{"code":"bad_request","message":"invalid request body: unknown field \"text\""}`
	c := clientOfNodeThatAnswers(t, http.StatusBadRequest, refusal)
	_, err := c.PurgeSelection(t.Context(), "q", &adminapi.Selection{Filter: adminapi.Filter{Text: "a"}}, nil)
	require.Equal(t, adminapi.CodeUnsupported, adminapi.CodeOf(err))
}
