package sets_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
)

func TestDeleteScheduleIDs(t *testing.T) {
	admin := serve(t, func(w http.ResponseWriter, r *http.Request) {
		var set adminapi.ScheduleSet
		assert.NoError(t, json.NewDecoder(http.MaxBytesReader(w, r.Body, adminapi.MoveMax)).Decode(&set))
		if slices.Contains(set.IDs, "1500") {
			panic(http.ErrAbortHandler)
		}
		assert.NoError(t, json.NewEncoder(w).Encode(adminapi.ScheduleSetResult{Deleted: len(set.IDs) - 1, Missing: set.IDs[1:2]}))
	})
	var ids []string
	for i := range 2100 {
		ids = append(ids, fmt.Sprint(i))
	}
	var reported []int
	list, err := sets.DeleteScheduleIDs(t.Context(), admin, ids, func(p adminapi.SetProgress) { reported = append(reported, p.Items) })
	require.Error(t, err)
	require.Equal(t, []int{1000}, reported)
	require.Equal(t, []string{"1"}, list.Items(sets.Gone))
	require.Len(t, list.Items(sets.Done), 999)
	require.Len(t, list.Items(sets.InDoubt), 1000)
	require.Len(t, list.Items(sets.NotAttempted), 100)

	ids = ids[:12]
	for i := range ids {
		ids[i] += strings.Repeat("\x01", 65_000)
	}
	list, err = sets.DeleteScheduleIDs(t.Context(), admin, ids, nil)
	require.NoError(t, err, "long IDs need more requests")
	require.Len(t, list.Items(sets.Done, sets.Gone), len(ids))
}

func TestWhichRequestsDeleteScheduleIDs(t *testing.T) {
	const single, set = "/v1/schedules", "/v1/schedule-sets/delete"
	for name, test := range map[string]struct {
		ids, paths []string
	}{
		"no ID":       {nil, nil},
		"one ID":      {[]string{"a"}, []string{single}},
		"refused set": {[]string{"a", "b"}, []string{set}},
	} {
		t.Run(name, func(t *testing.T) {
			var paths []string
			admin := serve(t, func(w http.ResponseWriter, r *http.Request) {
				paths = append(paths, r.URL.Path)
				w.WriteHeader(http.StatusForbidden)
			})
			list, _ := sets.DeleteScheduleIDs(t.Context(), admin, test.ids, nil)
			require.Equal(t, test.paths, paths)
			require.Len(t, list, len(test.ids))
			require.Empty(t, list.Items(sets.Done, sets.Gone))
		})
	}
}
