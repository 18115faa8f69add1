package adminapi_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestSelectionNeedsAWellFormedCondition(t *testing.T) {
	end := []string{"4-1"}
	for _, s := range []*adminapi.Selection{
		nil, {Refs: end}, {Text: "a"}, {Group: "0123abcd"}, {Origin: "q", Before: end}, {All: true, Before: end},
	} {
		require.NoError(t, s.Check(), s)
	}
	for _, s := range []*adminapi.Selection{
		{}, {Before: end}, {Refs: []string{}, Text: "a"}, {Refs: []string{}, All: true}, {Text: "a", Before: []string{}},
		{Selector: " "}, {Text: "\xff"}, {Group: "0123abc"}, {Group: "0123abcg"},
		{Refs: []string{"10-1"}}, {Refs: []string{"a-1"}}, {Refs: []string{"+-1"}}, {Refs: []string{"4-"}},
	} {
		require.ErrorIs(t, s.Check(), adminapi.ErrSelection, s)
	}
}

func TestMoveAndBoundKeepTheirSelection(t *testing.T) {
	end := []string{"4-9@1"}
	require.Nil(t, adminapi.NewSelection(nil, adminapi.Filter{}))
	require.Nil(t, adminapi.NewMove("to", nil).Selection())
	bounded := (*adminapi.Selection)(nil).WithBefore(end)
	require.Equal(t, &adminapi.Selection{All: true, Before: end}, adminapi.NewMove("to", bounded).Selection())
	for _, want := range []adminapi.Selection{{Refs: []string{"4-1"}}, {Refs: []string{}}, {Text: "a"}} {
		s := adminapi.NewSelection(want.Refs, want.Filter)
		require.Equal(t, &want, adminapi.NewMove("to", s).Selection())
		want.Before = end
		require.Equal(t, &want, adminapi.NewMove("to", s.WithBefore(end).WithBefore(nil)).Selection())
		require.Nil(t, s.Before)
	}
}

func TestPrecedes(t *testing.T) {
	end := []string{"invalid", "9-2@1", "4-5@2"}
	for ref, want := range map[[2]uint8]bool{{9, 1}: true, {9, 2}: false, {4, 4}: true, {4, 5}: false, {7, 1}: false, {0, 0}: false} {
		m := adminapi.Message{Priority: ref[0], Sequence: uint64(ref[1])}
		require.Equal(t, want, m.Precedes(end), ref)
	}
}

func TestScheduleFilterSelectsAllOnlyOnRequest(t *testing.T) {
	for _, f := range []adminapi.ScheduleFilter{{}, {ID: "a"}, {Queue: "q"}, {From: 1}, {Until: 1}} {
		isEmpty := f == adminapi.ScheduleFilter{}
		require.Equal(t, !isEmpty, f.Valid(), f)
		f.All = true
		require.Equal(t, isEmpty, f.Valid(), f)
	}
}

func TestOnlyAnErrorOfTheNodeEndsASet(t *testing.T) {
	require.False(t, adminapi.QueueResult{}.EndsSet())
	for code, want := range map[string]bool{
		adminapi.CodeNoQueue: false, adminapi.CodeInUse: false, adminapi.CodeBadRequest: false,
		adminapi.CodeNotLeader: true, adminapi.CodeInDoubt: true,
	} {
		require.Equal(t, want, adminapi.QueueResult{Error: &adminapi.Error{Code: code}}.EndsSet(), code)
	}
}

func TestRequestOfARemovalHasItsWholeScope(t *testing.T) {
	requests := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- fmt.Sprintf("%s %s", r.URL, body)
		io.WriteString(w, `{"queue":"q","finished":true}`)
	}))
	defer server.Close()
	c, ctx := &adminapi.Client{Address: server.Listener.Addr().String()}, t.Context()
	requireRequest := func(want string, err error) {
		t.Helper()
		require.NoError(t, err)
		require.Equal(t, want, <-requests)
	}
	_, err := c.Purge(ctx, "q", nil)
	requireRequest("/v1/queues/q/purge ", err)
	_, err = c.Preview().Remove(ctx, "q", []string{"4-1"}, nil)
	requireRequest(`/v1/queues/q/purge?dry_run=true {"refs":["4-1"]}`, err)
	_, err = c.Preview().RemoveSchedules(ctx, adminapi.ScheduleFilter{ID: "a", Queue: "q", From: 1, Until: 2})
	requireRequest("/v1/schedules?dry_run=true&from=1&id=a&queue=q&until=2 ", err)
	_, err = c.DeleteQueues(ctx, adminapi.QueueSet{Queues: []string{"q"}, Before: []adminapi.Bound{{End: []string{"4-1"}}}}, nil)
	requireRequest(`/v1/queue-sets/delete {"queues":["q"],"before":[{"end":["4-1"]}]}`, err)
	requireRequest("/v1/transactions/x/rollback ", c.ResolveTransaction(ctx, "x", false))
	requireRequest("/v1/subscriptions/~../a%2Fb ", c.Unsubscribe(ctx, "..", "a/b", 0))
}

func TestUnfinishedRemovalIsNoSuccess(t *testing.T) {
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) > 2 {
			w.WriteHeader(http.StatusConflict)
			io.WriteString(w, `{"code":"not_leader","message":"deposed"}`)
			return
		}
		for i := range adminapi.QueueSetMax {
			fmt.Fprintf(w, `{"queue":"%d","done":1}`+"\n", i)
		}
	}))
	defer server.Close()
	c := &adminapi.Client{Address: server.Listener.Addr().String()}
	_, err := c.Purge(t.Context(), "q", nil)
	require.Equal(t, adminapi.CodeInDoubt, adminapi.CodeOf(err))

	var set adminapi.QueueSet
	for i := range adminapi.QueueSetMax + 1 {
		set.Queues = append(set.Queues, fmt.Sprint(i))
	}
	results, err := c.DeleteQueues(t.Context(), set, nil)
	require.Equal(t, adminapi.CodeNotLeader, adminapi.CodeOf(err))
	require.Equal(t, []adminapi.QueueResult{{Queue: "499", Done: 1}, adminapi.NotAttempted("500")}, results[adminapi.QueueSetMax-1:])
}

func TestClientIDWidensABlockToAllHosts(t *testing.T) {
	require.Equal(t, adminapi.BlockScope{ClientID: "c", Login: "l"}, adminapi.NewBlockScope("c", "l", "n", "h"))
	require.Equal(t, adminapi.BlockScope{Login: "l", Name: "n", Host: "h"}, adminapi.NewBlockScope("", "l", "n", "h"))
}
