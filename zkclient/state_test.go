package zkclient

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
			l.logChange(time.Time{}, s)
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

func TestChangedErrorIsLogged(t *testing.T) {
	// logOutage returns the log of an outage of ten minutes.
	logOutage := func(errorAt func(second int) error) string {
		var out strings.Builder
		l := stateLogger{log: slog.New(slog.NewTextHandler(&out, nil))}
		for second := range 600 {
			l.logChange(time.Unix(int64(second), 0), State{Err: errorAt(second)})
		}
		return out.String()
	}
	log := logOutage(func(second int) error {
		if second < 100 {
			return errors.New("connection refused")
		}
		return fmt.Errorf("read from local port %d: bad certificate", 40000+second)
	})
	require.Equal(t, 2, strings.Count(log, "\n"), log)
	require.Contains(t, log, "40100: bad certificate")

	log = logOutage(func(second int) error { return errors.New([]string{"EOF", "reset"}[second%2]) })
	require.Less(t, strings.Count(log, "\n"), 25, "alternating errors must not flood the log")
}

func TestStateHasTheCurrentErrorOfEachServer(t *testing.T) {
	const first, second = "127.0.0.1:1", "127.0.0.1:2"
	var listens atomic.Bool
	dial := func(_ context.Context, _, address string) (net.Conn, error) {
		if address == first && listens.Load() {
			return nil, errors.New("unknown authority")
		}
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	c, err := Connect(Config{Servers: []string{first, second}, Dial: dial})
	require.NoError(t, err)
	defer c.Close()
	await := func(want string) {
		t.Helper()
		matches := func() bool { return fmt.Sprint(c.State().Err) == want }
		require.Eventually(t, matches, time.Minute, time.Millisecond)
	}
	const refused = ": dial: connection refused"
	await("connect to " + first + refused + "; connect to " + second + refused)
	require.NotErrorIs(t, c.State().Err, ErrTLS)
	listens.Store(true)
	await("connect to " + first + ": TLS handshake failed: unknown authority; connect to " + second + refused)
	require.ErrorIs(t, c.State().Err, ErrTLS)
}
