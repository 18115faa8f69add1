package sets_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
)

func TestOutcomes(t *testing.T) {
	admin := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch name := path.Base(r.URL.Path); name {
		case "ok":
			io.WriteString(w, "{}")
		case "crash":
			panic(http.ErrAbortHandler)
		default:
			w.WriteHeader(http.StatusConflict)
			fmt.Fprintf(w, `{"code":%q,"message":"refused"}`, name)
		}
	})
	states := func(ctx context.Context, report func(adminapi.SetProgress), names ...string) (states []sets.State) {
		var items []sets.Subscription
		for _, name := range names {
			items = append(items, sets.Subscription{ClientID: "c", Name: name})
		}
		list, err := sets.Unsubscribe(ctx, admin, items, report)
		require.Error(t, err)
		for _, o := range list {
			states = append(states, o.State)
		}
		return states
	}
	require.Equal(t, []sets.State{sets.Gone, sets.Failed, sets.Done, sets.InDoubt, sets.NotAttempted},
		states(t.Context(), nil, adminapi.CodeNotFound, adminapi.CodeInUse, "ok", "crash", "ok"))
	require.Equal(t, []sets.State{sets.Failed, sets.NotAttempted}, states(t.Context(), nil, adminapi.CodeNotLeader, "ok"))

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	require.Equal(t, []sets.State{sets.Done, sets.NotAttempted}, states(ctx, func(adminapi.SetProgress) { cancel() }, "ok", "ok"))
}
