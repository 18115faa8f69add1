package operation

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

var testConnections = []adminapi.Connection{
	{ID: 1, Login: "shop", Remote: "10.0.0.7:1"},
	{ID: 2, Login: "shop", Remote: "10.0.0.7:2"},
	{ID: 3, Login: "shop", Remote: "10.0.0.8:3"},
	{ID: 4, Login: "bank", Remote: "10.0.0.8:4"},
}

func TestCommandOfADisconnectionSelectsNoOtherConnection(t *testing.T) {
	all := testConnections
	for want, plan := range map[string]*Plan{
		"1":                               Disconnect(all[:1], all[:1], 0),
		"--user shop --host 10.0.0.7":     Disconnect(all[:2], all, 0),
		"--user shop":                     Disconnect(all[:3], all, 0),
		"--host 10.0.0.8 --keep-out 1m0s": Disconnect(all[2:], all, time.Minute),
		"2  # and 1 similar command":      Disconnect(all[1:3], all, 0),
		"1  # and 3 similar commands":     Disconnect(all, all, 0),
	} {
		require.Equal(t, "baton client disconnect "+want, plan.Command.Line(""))
	}
}

func TestDisconnectClosesOnlyTheConnectionsThatItHasShown(t *testing.T) {
	// run runs a plan on a leader with the given connections, which fails to list them if there are none.
	run := func(plan *Plan, present ...adminapi.Connection) (result Result, closed []string) {
		respond := func(r *http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			switch {
			case r.Method == http.MethodDelete:
				closed = append(closed, path.Base(r.URL.Path)+" for "+r.URL.Query().Get("keep_out_ms"))
			case present == nil:
				w.WriteHeader(http.StatusForbidden)
			default:
				require.NoError(t, json.NewEncoder(w).Encode(present))
			}
			return w.Result(), nil
		}
		admin := &adminapi.Client{Address: "leader", HTTP: &http.Client{Transport: transport(respond)}}
		result = plan.Run(t.Context(), admin, ignoreProgress)
		return result, closed
	}
	all := testConnections
	result, closed := run(Disconnect(all[:2], all, 0), all...)
	require.Equal(t, []string{"1 for ", "2 for "}, closed)
	require.Equal(t, "disconnected 2 connections of login shop from 10.0.0.7", result.String())

	plan := Disconnect(all[:2], all, time.Second)
	reused := adminapi.Connection{ID: 1, Remote: "10.0.0.9:9"}
	result, closed = run(plan, reused, all[1])
	require.Equal(t, []string{"2 for 1000"}, closed)
	require.Regexp(t, `^incomplete: disconnected 1 of 2 connections .*; blocked for 1s. Had already ended`, result.String())

	result, closed = run(plan)
	require.Empty(t, closed)
	require.Regexp(t, `^incomplete: disconnected 0 of 2 connections. The action ended early: .* Not attempted: 2`, result.String())
	require.False(t, result.Changed)
}
