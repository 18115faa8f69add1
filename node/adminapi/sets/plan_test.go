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
	require.Equal(t, uint64(3), results.Sum().Done)
	require.Equal(t, adminapi.CodeNoQueue, results[1].Error.Code)
	require.True(t, sets.IsInDoubt(results[2].Error))
	require.Equal(t, adminapi.NotAttempted("c"), results[3])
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
	require.True(t, results.InDoubt())
	require.Equal(t, uint64(len(job.Refs)), results.Sum().Done)
}
