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
	// run runs a plan on a leader that refuses the disconnection of the first connection with a code, unless that is "".
	run := func(plan *Plan, code string) (result Result, closed []string) {
		respond := func(r *http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			if id := path.Base(r.URL.Path); id != "1" || code == "" {
				closed = append(closed, id+" for "+r.URL.Query().Get("keep_out_ms"))
			} else {
				w.WriteHeader(http.StatusConflict)
				require.NoError(t, json.NewEncoder(w).Encode(adminapi.Error{Code: code, Message: "refused"}))
			}
			return w.Result(), nil
		}
		admin := &adminapi.Client{Address: "leader", HTTP: &http.Client{Transport: transport(respond)}}
		result = plan.Run(t.Context(), admin, ignoreProgress)
		return result, closed
	}
	all := testConnections
	result, closed := run(Disconnect(all[:2], all, 0), "")
	require.Equal(t, []string{"1 for ", "2 for "}, closed)
	require.Equal(t, `disconnected 2 connections of user "shop" from 10.0.0.7`, result.String())

	plan := Disconnect(all[:2], all, time.Second)
	result, closed = run(plan, adminapi.CodeNotFound)
	require.Equal(t, []string{"2 for 1000"}, closed)
	require.Regexp(t, `^incomplete: disconnected 1 of 2 connections .*; blocked for 1s. Had already ended`, result.String())

	result, closed = run(plan, adminapi.CodeNotLeader)
	require.Empty(t, closed)
	require.Regexp(t, `^incomplete: disconnected 0 of 2 .* ended early: .* Failed: 1 .* Not attempted: 1`, result.String())
	require.False(t, result.Changed)
}
