package sets_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
)

func serve(t *testing.T, handler http.HandlerFunc) *adminapi.Client {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return &adminapi.Client{Address: server.Listener.Addr().String()}
}

func TestMoveEndsWithTheLeadership(t *testing.T) {
	admin := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/queues/a/move":
			io.WriteString(w, `{"done":2,"total":2,"finished":true}`)
		case "/v1/queues/none/move":
			w.WriteHeader(http.StatusNotFound)
			io.WriteString(w, `{"code":"no_queue","message":"no such queue"}`)
		default:
			io.WriteString(w, `{"done":1,"total":5}`)
		}
	})
	var last adminapi.SetProgress
	job := sets.Job{Action: sets.Move, Queues: []string{"a", "none", "b", "c"}, To: "d"}
	results, err := job.Run(t.Context(), admin, func(p adminapi.SetProgress) { last = p })
	require.True(t, sets.IsInDoubt(err), err)
	require.Equal(t, adminapi.SetProgress{Items: 3, Messages: 3, Total: 7}, last)
	require.Equal(t, uint64(3), sets.Sum(results).Done)
	require.Equal(t, []sets.State{sets.Done, sets.Gone, sets.InDoubt, sets.NotAttempted}, states(results))
}

func TestManyReferencesAreSentInParts(t *testing.T) {
	admin := serve(t, func(w http.ResponseWriter, r *http.Request) {
		var m adminapi.Move
		assert.NoError(t, json.NewDecoder(io.LimitReader(r.Body, adminapi.MoveMax)).Decode(&m))
		assert.Equal(t, []string{"4-9@1"}, m.Before)
		fmt.Fprintf(w, `{"done":%d,"finished":%v}`, len(m.Refs), len(m.Refs) == sets.RefsMax)
	})
	job := sets.Job{Action: sets.Move, Queues: []string{"a"}, Before: []adminapi.Bound{{End: []string{"4-9@1"}}}}
	job.Refs = slices.Repeat([]string{"4-18446744073709551615"}, 4*sets.RefsMax+7)
	results, err := job.Run(t.Context(), admin, nil)
	require.True(t, sets.IsInDoubt(err), err)
	require.Equal(t, []sets.State{sets.InDoubt}, states(results))
	require.Equal(t, uint64(len(job.Refs)), sets.Sum(results).Done)
}

// The states do not depend on the wording of the leader, which reports the queues in any order.
func TestStateOfAQueueDerivesFromCodesAndOrder(t *testing.T) {
	line := func(queue, code string) string {
		return fmt.Sprintf(`{"queue":%q,"error":{"code":%q,"message":"any text"}}`, queue, code)
	}
	for code, want := range map[string]sets.State{
		adminapi.CodeRefused:  sets.Failed,
		adminapi.CodeDiskFull: sets.Failed,
		adminapi.CodeNoQuorum: sets.InDoubt,
	} {
		response := line("gone", adminapi.CodeNoQueue) + line("ends", code) + line("later", adminapi.CodeRefused) + `{"queue":"done"}`
		job := sets.Job{Action: sets.Delete, Queues: []string{"later", "ends", "done", "gone"}}
		list, err := job.Run(t.Context(), script(t, response).Client, nil)
		require.Equal(t, code, adminapi.CodeOf(err))
		require.Equal(t, []sets.State{sets.NotAttempted, want, sets.Done, sets.Gone}, states(list), code)

		job = sets.Job{Action: sets.Move, Queues: []string{"ends", "later"}}
		list, _ = job.Run(t.Context(), script(t, code).Client, nil)
		require.Equal(t, []sets.State{want, sets.NotAttempted}, states(list), code)
	}
}
