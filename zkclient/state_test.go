package zkclient

import (
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestOutageIsLoggedOnce(t *testing.T) {
	up := State{Connected: true, SessionID: 1, Server: "a:2181"}
	down := func(cause string) State { return State{SessionID: 1, Err: errors.New(cause)} }
	const lost, back = "WARN ZooKeeper server unreachable", "INFO ZooKeeper connection restored"
	for name, c := range map[string]struct {
		states []State
		want   []string
	}{
		"no outage":       {[]State{{}, up}, nil},
		"outage at start": {[]State{{}, down("refused"), down("timeout"), up}, []string{lost, back}},
		"two outages":     {[]State{up, down("EOF"), down("refused"), up, {SessionID: 1}}, []string{lost, back, lost}},
		"session expiry": {[]State{up, down("EOF"), {Expiries: 1}, {Connected: true, SessionID: 2, Expiries: 1}},
			[]string{lost, "WARN ZooKeeper session expired", back}},
	} {
		var out strings.Builder
		l := stateLogger{log: slog.New(slog.NewTextHandler(&out, nil))}
		for _, s := range c.states {
			l.logChange(s)
		}
		var got []string
		for _, m := range regexp.MustCompile(`level=(\w+) msg="([^"]*)"`).FindAllStringSubmatch(out.String(), -1) {
			got = append(got, m[1]+" "+m[2])
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: logged %q, want %q", name, got, c.want)
		}
	}
}
