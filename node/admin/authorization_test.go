package admin_test

import (
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/admin"
	"baton/node/admin/audit"
	"baton/node/admin/events"
	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/node/auth"
	"baton/node/broker/route"
	"baton/store/record"
)

// needs is the minimum role for each route. Add every new route here.
var needs = map[string]auth.Role{
	"GET /v1/election/other-znodes":            auth.View,
	"GET /v1/queues/{queue}/policy":            auth.Operate,
	"GET /v1/election":                         auth.View,
	"POST /v1/recovery/preview":                auth.View,
	"POST /v1/recovery":                        auth.Admin,
	"GET /healthz":                             auth.NoRole,
	"GET /readyz":                              auth.NoRole,
	"GET /leaderz":                             auth.NoRole,
	"GET /v1/identity":                         auth.NoRole,
	"GET /v1/status":                           auth.View,
	"GET /v1/queues":                           auth.View,
	"GET /v1/topics":                           auth.View,
	"GET /v1/record-times":                     auth.View,
	"GET /v1/events":                           auth.View,
	"GET /metrics":                             auth.View,
	"GET /v1/blocks":                           auth.View,
	"GET /v1/clients/changes":                  auth.View,
	"GET /v1/clients":                          auth.View,
	"GET /v1/subscriptions":                    auth.View,
	"GET /v1/schedules":                        auth.View,
	"GET /v1/transactions":                     auth.View,
	"POST /v1/transactions/{id}/commit":        auth.Operate,
	"POST /v1/transactions/{id}/rollback":      auth.Operate,
	"GET /v1/config":                           auth.Operate,
	"GET /v1/history":                          auth.View,
	"GET /v1/service-periods":                  auth.View,
	"GET /v1/audit":                            auth.Operate,
	"GET /v1/log":                              auth.Operate,
	"GET /v1/queues/{queue}/messages":          auth.Operate,
	"POST /v1/queues/{queue}/messages":         auth.Operate,
	"POST /v1/queues/{queue}/purge":            auth.Operate,
	"POST /v1/queues/{queue}/export":           auth.Operate,
	"POST /v1/queue-sets/purge":                auth.Operate,
	"POST /v1/queue-sets/delete":               auth.Admin,
	"POST /v1/queues/{queue}/move":             auth.Operate,
	"POST /v1/queues/{queue}/pause":            auth.Operate,
	"POST /v1/queues/{queue}/resume":           auth.Operate,
	"DELETE /v1/blocks/{id}":                   auth.Operate,
	"DELETE /v1/clients/{id}":                  auth.Operate,
	"POST /v1/schedule-sets/delete":            auth.Operate,
	"DELETE /v1/schedules":                     auth.Operate,
	"POST /v1/transfer":                        auth.Operate,
	"POST /v1/faults/requested":                auth.Admin,
	"POST /v1/election/requested":              auth.Admin,
	"GET /v1/backup":                           auth.Admin,
	"GET /debug/pprof/{name...}":               auth.Admin,
	"DELETE /v1/queues/{queue}":                auth.Admin,
	"DELETE /v1/subscriptions/{client}/{name}": auth.Admin,
	"GET /v1/revocations":                      auth.View,
	"POST /v1/revocations":                     auth.Admin,
	"POST /v1/identity/claims":                 auth.Admin,
	"POST /v1/skip":                            auth.Admin,
	"POST /v1/members":                         auth.Admin,
	"POST /v1/stop-reservations":               auth.Admin,
	"POST /v1/restart":                         auth.Admin,
	"POST /v1/kill":                            auth.Admin,
	"POST /v1/shutdown":                        auth.Admin,
}

// lockedLog is a log that a test reads while it is written.
type lockedLog struct {
	yields atomic.Bool // lets other goroutines run before each write

	mu sync.Mutex
	b  strings.Builder
}

func (l *lockedLog) Write(p []byte) (int, error) {
	for i := 0; l.yields.Load() && i < 10000; i++ {
		runtime.Gosched()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedLog) lines() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Split(l.b.String(), "\n")
}

// testServer is a server with users and a token.
type testServer struct {
	address, passcode string
	log               *lockedLog
	audit             *audit.Log
	http              *http.Client
	operator          *fakeOperator
}

func startWithUsers(t *testing.T) testServer {
	passcode, kept := auth.NewPasscode()
	text, err := auth.Add(nil, auth.Entry{
		Name:     "mover",
		Passcode: kept,
		Role:     "operate",
		Bypass:   []string{"/queue/routed"},
	})
	require.NoError(t, err)
	routes, err := route.Parse([]byte("routes: [{from: /queue/routed, to: [/queue/audit]}]"))
	require.NoError(t, err)
	for _, role := range []string{"none", "view", "operate", "admin"} {
		text, err = auth.Add(text, auth.Entry{Name: role, Passcode: kept, Role: role})
		require.NoError(t, err)
	}
	path := filepath.Join(t.TempDir(), "users.yaml")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	users, err := auth.Open(path, nil)
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	log := &lockedLog{}
	logger := slog.New(slog.NewTextHandler(log, nil))
	changes := audit.Open(t.TempDir(), "n1", logger)
	t.Cleanup(changes.Close)
	tr := &http.Transport{}
	ring := events.New("n1", 16, nil)
	ring.Add("a", 1, "for who streams events")
	operator := &fakeOperator{}
	s := admin.Start(admin.Config{
		Listener:       ln,
		Revoker:        fakeRevoker{},
		Restarter:      &fakeRestarter{},
		Settings:       func() adminapi.Config { return adminapi.Config{} },
		Reporter:       &fakeNode{shutdown: make(chan struct{})},
		Controller:     &fakeNode{shutdown: make(chan struct{})},
		Operator:       operator,
		Elections:      fakeElections{},
		Events:         ring,
		ServicePeriods: func() []adminapi.ServicePeriod { return nil },
		History:        func() history.Record { return history.Record{} },
		ForgetFaults:   func(time.Time) {},
		Users:          users,
		Routes:         routes,
		Audit:          changes,
		Token:          "s3cret",
		Metrics:        http.NotFoundHandler(),
		Logger:         logger,
	})
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	t.Cleanup(tr.CloseIdleConnections)
	return testServer{ln.Addr().String(), passcode, log, changes, &http.Client{Transport: tr}, operator}
}

// requestStatus sends a request and returns the HTTP status.
func (p testServer) requestStatus(t *testing.T, pattern string, as func(*http.Request)) int {
	method, path, _ := strings.Cut(regexp.MustCompile(`\{[^}]+\}`).ReplaceAllString(pattern, "7"), " ")
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+p.address+path, nil)
	require.NoError(t, err)
	as(req)
	resp, err := p.http.Do(req)
	require.NoError(t, err, pattern)
	resp.Body.Close()
	return resp.StatusCode
}

// Every route is requested with every role.
func TestRoles(t *testing.T) {
	for _, pattern := range admin.Patterns() {
		need, known := needs[pattern]
		require.True(t, known, "say in this test which role %s needs", pattern)
		p := startWithUsers(t)
		for _, c := range []struct {
			name string
			role auth.Role
			as   func(*http.Request)
			no   int
		}{
			{"nobody", auth.NoRole, func(*http.Request) {}, http.StatusUnauthorized},
			{"a wrong passcode", auth.NoRole, func(r *http.Request) {
				r.SetBasicAuth("admin", "wrong")
			}, http.StatusUnauthorized},
			{
				"a wrong token",
				auth.NoRole,
				func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+p.passcode) },
				http.StatusUnauthorized,
			},
			{"none", auth.NoRole, func(r *http.Request) { r.SetBasicAuth("none", p.passcode) }, http.StatusForbidden},
			{"view", auth.View, func(r *http.Request) { r.SetBasicAuth("view", p.passcode) }, http.StatusForbidden},
			{"operate", auth.Operate, func(r *http.Request) {
				r.SetBasicAuth("operate", p.passcode)
			}, http.StatusForbidden},
			{"admin", auth.Admin, func(r *http.Request) { r.SetBasicAuth("admin", p.passcode) }, 0},
		} {
			got := p.requestStatus(t, pattern, c.as)
			if c.role < need {
				require.Equal(t, c.no, got, "%s as %s", pattern, c.name)
				continue
			}
			require.NotContains(t, []int{
				http.StatusUnauthorized,
				http.StatusForbidden,
				http.StatusMethodNotAllowed,
			}, got, "%s as %s", pattern, c.name)
		}
	}
	p := startWithUsers(t)
	require.Equal(t, http.StatusOK, p.requestStatus(t, "POST /v1/shutdown", func(r *http.Request) {
		r.Header.Set("Authorization", "Bearer s3cret")
	}))
	require.Equal(t, http.StatusForbidden, p.requestStatus(t, "GET /v1/schedules?body=1", func(r *http.Request) {
		r.SetBasicAuth("view", p.passcode)
	}), "bodies")
	require.Equal(t, http.StatusOK, p.requestStatus(t, "GET /v1/schedules?body=1", func(r *http.Request) {
		r.SetBasicAuth("operate", p.passcode)
	}))
}

// The audit log has an entry for each change and each denied request.
func TestAudit(t *testing.T) {
	p := startWithUsers(t)
	as := func(name string) func(*http.Request) {
		return func(r *http.Request) { r.SetBasicAuth(name, p.passcode) }
	}
	for _, c := range []struct{ ask, as, want string }{
		{
			"POST /v1/queues/orders/purge",
			"operate",
			`msg="queue operation started" action=purge user=operate remote=127.0.0.1:\d+ queue=orders` + "\n" +
				`.* msg=audit action=purge user=operate remote=127.0.0.1:\d+ details=orders messages=\d+ outcome=done`,
		},
		{
			"POST /v1/queues/orders/purge",
			"view",
			`msg=audit action=purge user=view .* outcome="user view has the role view, but this operation requires the role operate"`,
		},
		{"POST /v1/transfer?to=n2", "operate", `msg=audit action=transfer user=operate .* details="to=n2" outcome=done`},
		{
			"POST /v1/shutdown",
			"nobody",
			`msg=audit action=shutdown user=anonymous .* outcome="authentication failed \(wrong user name or password\)"`,
		},
		{"GET /v1/status", "view", ""},
		{"POST /v1/queues/orders/purge?dry_run=true", "operate", ""},
	} {
		before := len(p.log.lines())
		p.requestStatus(t, c.ask, as(c.as))
		if c.want == "" {
			require.Len(t, p.log.lines(), before, c.ask)
			continue
		}
		wantLines := 1 + strings.Count(c.want, "\n")
		require.Eventually(t, func() bool {
			return len(p.log.lines()) == before+wantLines
		}, time.Minute, time.Millisecond, "%d lines for %s", wantLines, c.ask)
		require.Regexp(t, c.want, strings.Join(p.log.lines()[before-1:], "\n"))
	}
	require.NotContains(t, strings.Join(p.log.lines(), ""), p.passcode)
	users := []string{}
	for _, c := range p.audit.List() {
		users = append(users, c.User)
	}
	require.Equal(t, []string{"operate", "view", "operate"}, users, "whoever has no login fills nothing but the log")
}

func TestDeniedRequestsDoNotFloodTheAuditLog(t *testing.T) {
	p := startWithUsers(t)
	for range 40 { // more than are logged
		p.requestStatus(t, "POST /v1/shutdown", func(*http.Request) {})
	}
	p.requestStatus(t, "POST /v1/queues/orders/purge?"+strings.Repeat("x", 5000), func(r *http.Request) {
		r.SetBasicAuth("none", p.passcode)
	})
	require.Eventually(t, func() bool {
		return len(p.audit.List()) == 1
	}, time.Minute, time.Millisecond, "strangers hide no user")
	require.Regexp(t, `^orders x{121}\.\.\.$`, p.audit.List()[0].Details)
}

// A client returns at the last line of a stream, without waiting for the end of the response.
func TestAuditEntryPrecedesTheLastLineOfAStream(t *testing.T) {
	set := adminapi.QueueSet{Queues: []string{"q"}}
	for name, request := range map[string]func(*adminapi.Client) error{
		"purge": func(c *adminapi.Client) error { return errorOf(c.Purge(t.Context(), "q", nil)) },
		"set":   func(c *adminapi.Client) error { return errorOf(c.PurgeQueues(t.Context(), set, nil)) },
	} {
		t.Run(name, func(t *testing.T) {
			p := startWithUsers(t)
			c := &adminapi.Client{Address: p.address, HTTP: newHTTPClient(t, adminapi.Credentials{Token: "s3cret"})}
			p.log.yields.Store(true)
			for i := range 50 {
				require.NoError(t, request(c))
				require.Equal(t, i+1, len(p.audit.List()))
			}
		})
	}
}

// The name of a durable subscription can end with a space.
func TestAuditEntryKeepsTheWholeName(t *testing.T) {
	p := startWithUsers(t)
	p.requestStatus(t, "POST /v1/queues/durable:app:s%20/purge", func(r *http.Request) {
		r.SetBasicAuth("none", p.passcode)
	})
	require.Eventually(t, func() bool {
		return len(p.audit.List()) == 1
	}, time.Minute, time.Millisecond)
	require.Equal(t, "durable:app:s ", p.audit.List()[0].Details)
}

// A console polls the node's log whether or not it may read it.
func TestDeniedLogPollsAreNotAudited(t *testing.T) {
	p := startWithUsers(t)
	require.Equal(t, http.StatusUnauthorized, p.requestStatus(t, "GET /v1/log", func(*http.Request) {}))
	require.Equal(t, http.StatusForbidden, p.requestStatus(t, "GET /v1/log", func(r *http.Request) {
		r.SetBasicAuth("view", p.passcode)
	}))
	p.requestStatus(t, "GET /v1/log", func(r *http.Request) { r.Header.Set("Authorization", "Bearer wrong") })
	audited := func() int { return strings.Count(strings.Join(p.log.lines(), ""), "action=log") }
	require.Eventually(t, func() bool { return audited() > 0 }, time.Minute, time.Millisecond)
	require.Equal(t, 1, audited(), "only the wrong token is logged")
	require.Empty(t, p.audit.List())
}

func TestPublishScopesDedupIDToUser(t *testing.T) {
	s := startWithUsers(t)
	for _, user := range []string{"operate", "admin"} {
		c := adminapi.Client{
			Address: s.address,
			HTTP:    newHTTPClient(t, adminapi.Credentials{Login: user, Password: s.passcode}),
		}
		_, err := c.Publish(t.Context(), "q", adminapi.Publish{Text: "x", DedupID: "1"})
		require.NoError(t, err)
		require.Equal(t, record.ScopeDedupID("1", user, "/queue/q"), s.operator.published.DedupID)
	}
}

func TestMoveToRoutedQueueNeedsBypassPermission(t *testing.T) {
	s := startWithUsers(t)
	for _, x := range []struct {
		user, to string
		want     int
	}{
		{"admin", "routed", http.StatusForbidden},
		{"operate", "routed", http.StatusForbidden},
		{"operate", "plain", http.StatusOK},
		{"operate", "", http.StatusOK}, // without "to", each message returns to its origin
		{"mover", "routed", http.StatusOK},
	} {
		body := `{"all": true}`
		if x.to != "" {
			body = `{"all": true, "to": "` + x.to + `"}`
		}
		s.operator.move = adminapi.Move{}
		response, err := s.http.Post("http://"+x.user+":"+s.passcode+"@"+s.address+"/v1/queues/q/move", "", strings.NewReader(body))
		require.NoError(t, err)
		response.Body.Close()
		require.Equal(t, x.want, response.StatusCode, "%s to %q", x.user, x.to)
		require.Equal(t, x.want == http.StatusOK, s.operator.move.All, "only an allowed request moves messages")
	}
}

func TestDeniedRequestsDoNotDisplaceAuditedChanges(t *testing.T) {
	p := startWithUsers(t)
	const retained = 1000
	for range retained {
		p.audit.AddOperator(adminapi.AuditEntry{Action: "pause"})
	}
	p.requestStatus(t, "POST /v1/shutdown", func(r *http.Request) { r.SetBasicAuth("none", p.passcode) })
	require.Eventually(t, func() bool {
		list := p.audit.List()
		return list[len(list)-1].User == "none"
	}, time.Minute, time.Millisecond)
	require.Equal(t, retained+1, len(p.audit.List()))
}
