package admin_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/admin"
	"baton/node/admin/events"
	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/node/auth/revocation"
)

type fakeNode struct {
	status   adminapi.Status
	to       string
	err      error
	shutdown chan struct{}
}

func (f *fakeNode) Status() adminapi.Status           { return f.status }
func (f *fakeNode) Topics() ([]adminapi.Topic, error) { return nil, nil }
func (f *fakeNode) Queues() []adminapi.Queue          { return nil }
func (f *fakeNode) Transfer(_ context.Context, to string) error {
	f.to = to
	return f.err
}
func (f *fakeNode) ChangeMembers(_ context.Context, join, _ []string) ([]string, error) {
	return join, f.err
}
func (f *fakeNode) RecordTimes(p uint64) adminapi.RecordTimes {
	return adminapi.RecordTimes{Leads: p == 7}
}
func (f *fakeNode) Shutdown() { close(f.shutdown) }

type fakeRevoker struct{}

func (fakeRevoker) Revocations() []revocation.Entry { return nil }
func (fakeRevoker) Revoke(context.Context, adminapi.Revoke, bool) (adminapi.Revoked, error) {
	return adminapi.Revoked{}, nil
}

func start(t *testing.T, f *fakeNode, token string) (*adminapi.Client, *events.Ring) {
	return startWith(t, f, &fakeOperator{}, token)
}

func startWith(t *testing.T, f interface {
	admin.Reporter
	admin.Controller
}, o admin.Operator, token string) (*adminapi.Client, *events.Ring) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ring := events.New("n1", 16, nil)
	s := admin.Start(admin.Config{
		Listener:       ln,
		Revoker:        fakeRevoker{},
		Restarter:      &fakeRestarter{},
		Settings:       func() adminapi.Config { return adminapi.Config{} },
		Reporter:       f,
		Controller:     f,
		Operator:       o,
		Elections:      fakeElections{},
		Events:         ring,
		Token:          token,
		Metrics:        http.NotFoundHandler(),
		Advertised:     "n1.example:61611",
		ForgetFaults:   func(time.Time) {},
		ServicePeriods: func() []adminapi.ServicePeriod { return nil },
		History:        func() history.Record { return history.Record{} },
	})
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return &adminapi.Client{Address: ln.Addr().String(), HTTP: newHTTPClient(t, adminapi.Credentials{})}, ring
}

func newHTTPClient(t *testing.T, credentials adminapi.Credentials) *http.Client {
	c := adminapi.NewHTTPClient(adminapi.HTTPConfig{Credentials: credentials})
	t.Cleanup(c.CloseIdleConnections)
	return c
}

func TestStatusAndQueues(t *testing.T) {
	c, _ := start(t, &fakeNode{status: adminapi.Status{Node: "n1", Role: adminapi.RoleLeader}}, "")
	s, err := c.Status(t.Context())
	require.NoError(t, err)
	require.Equal(t, "n1", s.Node)
	q, err := c.Queues(t.Context())
	require.NoError(t, err)
	require.NotNil(t, q, "an empty list, not null")
}

func TestEventStreamSendsPastAndLiveEvents(t *testing.T) {
	c, ring := start(t, &fakeNode{}, "")
	ring.Add("a", 1, "before")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var got []string
	err := c.Events(ctx, 0, func(e adminapi.Event) {
		got = append(got, e.Text)
		if len(got) == 1 {
			ring.Add("b", 1, "after")
		} else {
			cancel()
		}
	})
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, []string{"before", "after"}, got)
}

func TestTransferAndShutdownRequireTheToken(t *testing.T) {
	f := &fakeNode{shutdown: make(chan struct{})}
	c, _ := start(t, f, "s3cret")
	t.Run("without the token", func(t *testing.T) {
		require.ErrorContains(t, errorOf(c.Transfer(t.Context(), "n2")), "--token-file")
		require.Empty(t, f.to)
	})
	c.HTTP = newHTTPClient(t, adminapi.Credentials{Token: "s3cret"})
	t.Run("with the token", func(t *testing.T) {
		require.NoError(t, errorOf(c.Transfer(t.Context(), "n2")))
		require.Equal(t, "n2", f.to)
	})
	t.Run("with a raw bearer header", func(t *testing.T) {
		req, _ := http.NewRequest(http.MethodPost, "http://"+c.Address+"/v1/transfer?to=n5", nil)
		req.Header.Set("Authorization", "Bearer s3cret")
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, http.StatusOK, resp.StatusCode)
		require.Equal(t, "n5", f.to)
	})
	t.Run("failure keeps its error message", func(t *testing.T) {
		f.err = errors.New("n3 is not in sync")
		require.ErrorContains(t, errorOf(c.Transfer(t.Context(), "n3")), "n3 is not in sync")
	})
	t.Run("cross-origin request", func(t *testing.T) {
		req, _ := http.NewRequest(http.MethodPost, "http://"+c.Address+"/v1/shutdown", nil)
		req.Header.Set("Origin", "http://evil.example")
		req.Header.Set("Authorization", "Bearer s3cret")
		resp, err := c.HTTP.Do(req)
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, http.StatusForbidden, resp.StatusCode)
	})
	t.Run("shutdown", func(t *testing.T) {
		require.NoError(t, errorOf(c.Shutdown(t.Context())))
		<-f.shutdown
	})
}

func TestReady(t *testing.T) {
	f := &fakeNode{status: adminapi.Status{Role: adminapi.RoleElecting, State: adminapi.StateWaiting}}
	c, _ := start(t, f, "")
	get := func(path string) int {
		resp, err := c.HTTP.Get("http://" + c.Address + path)
		require.NoError(t, err)
		resp.Body.Close()
		return resp.StatusCode
	}
	require.Equal(t, http.StatusServiceUnavailable, get("/readyz"))
	require.Equal(t, http.StatusServiceUnavailable, get("/leaderz"))
	f.status.Role = adminapi.RoleLeader
	f.status.State = adminapi.StateServing
	f.status.Ready = true
	require.Equal(t, http.StatusOK, get("/readyz"))
	require.Equal(t, http.StatusOK, get("/leaderz"))
	f.status = adminapi.Status{Role: adminapi.RoleFollower, Link: &adminapi.Link{Connected: true}}
	require.Equal(t, http.StatusServiceUnavailable, get("/readyz"), "a connection to the leader is not enough")
	f.status.Ready = true
	require.Equal(t, http.StatusOK, get("/readyz"))
	require.Equal(t, http.StatusServiceUnavailable, get("/leaderz"), "clients are not for followers")
}

func TestInvalidEventCursorIsRejected(t *testing.T) {
	c, _ := start(t, &fakeNode{}, "")
	resp, err := c.HTTP.Get("http://" + c.Address + "/v1/events?after=" + strings.Repeat("9", 40))
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusBadRequest, resp.StatusCode)
}

func TestUnauthenticatedClaimChangesNothing(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := admin.Start(admin.Config{
		Listener:   ln,
		Reporter:   &fakeNode{},
		Controller: &fakeNode{},
		Token:      "s3cret",
		Metrics:    http.NotFoundHandler(),
		Claimed:    func(string) { t.Error("the claim was reported") },
	})
	defer s.Close()
	c := &adminapi.Client{Address: ln.Addr().String(), HTTP: newHTTPClient(t, adminapi.Credentials{})}
	resp, err := c.HTTP.Get("http://" + c.Address + "/v1/identity?claimed-by=x:1")
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusBadRequest, resp.StatusCode)
	require.ErrorIs(t, c.Claim(t.Context(), "x:1"), adminapi.ErrDenied)
}
