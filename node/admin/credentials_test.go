package admin_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/zkclient/group"
)

func errorOf[T any](_ T, err error) error { return err }

// clientCalls has a successful call for each method of adminapi.Client.
func clientCalls(ctx context.Context, c *adminapi.Client) map[string]func() error {
	const q = "a/b %#"
	recovery := adminapi.RecoveryRequest{Nodes: []adminapi.RecoveryNode{{Node: "n1"}}}
	return map[string]func() error{
		"Election":          func() error { return errorOf(c.Election(ctx)) },
		"OtherZnodes":       func() error { return errorOf(c.OtherZnodes(ctx)) },
		"QueuePolicy":       func() error { return errorOf(c.QueuePolicy(ctx, q)) },
		"PreviewRecovery":   func() error { return errorOf(c.PreviewRecovery(ctx, recovery)) },
		"Recover":           func() error { return errorOf(c.Recover(ctx, recovery)) },
		"Audit":             func() error { return errorOf(c.Audit(ctx)) },
		"History":           func() error { return c.History(ctx, nil) },
		"ServicePeriods":    func() error { return errorOf(c.ServicePeriods(ctx)) },
		"Browse":            func() error { return errorOf(c.Browse(ctx, q, adminapi.Browse{Selector: "a = 'b c'"})) },
		"ChangeMembers":     func() error { return errorOf(c.ChangeMembers(ctx, []string{"n4"}, nil)) },
		"Claim":             func() error { return c.Claim(ctx, "127.0.0.1:1") },
		"Revoke":            func() error { return errorOf(c.Revoke(ctx, adminapi.Revoke{})) },
		"Revocations":       func() error { return errorOf(c.Revocations(ctx)) },
		"ConnectionChanges": func() error { return errorOf(c.ConnectionChanges(ctx, 0)) },
		"Config":            func() error { return errorOf(c.Config(ctx)) },
		"Connections":       func() error { return errorOf(c.Connections(ctx, q)) },
		"ResolveTransaction": func() error {
			return errors.Join(c.ResolveTransaction(ctx, "1:2", true), c.ResolveTransaction(ctx, "1:2", false))
		},
		"CurrentQueues": func() error { return errorOf(c.CurrentQueues(ctx)) },
		"DeleteQueue":   func() error { return c.DeleteQueue(ctx, q) },
		"Disconnect":    func() error { return c.Disconnect(ctx, 1, 0) },
		"Blocks":        func() error { return errorOf(c.Blocks(ctx)) },
		"Unblock":       func() error { return c.Unblock(ctx, 1) },
		"Identity":      func() error { return errorOf(c.Identity(ctx)) },
		"Log":           func() error { return errorOf(c.Log(ctx, 0)) },
		"Profile":       func() error { return errorOf(c.Profile(ctx, "heap")) },
		"MarkRequested": func() error { return c.MarkRequested(ctx, 1) },
		"MoveMessages":  func() error { return errorOf(c.MoveMessages(ctx, q, adminapi.Move{All: true}, nil)) },
		"RecordTimes":   func() error { return errorOf(c.RecordTimes(ctx, 7)) },
		"PauseQueue":    func() error { return errors.Join(c.PauseQueue(ctx, q, true), c.PauseQueue(ctx, q, false)) },
		"Publish":       func() error { return errorOf(c.Publish(ctx, q, adminapi.Publish{Text: "x"})) },
		"Purge":         func() error { return errorOf(c.Purge(ctx, q, nil)) },
		"Preview":       func() error { return errorOf(c.Preview().Purge(ctx, q, nil)) },
		"Queues":        func() error { return errorOf(c.Queues(ctx)) },
		"Ready": func() error {
			_, _, err := c.Ready(ctx)
			return err
		},
		"Remove":          func() error { return errorOf(c.Remove(ctx, q, []string{"4-1"}, nil)) },
		"RemoveSchedules": func() error { return errorOf(c.RemoveSchedules(ctx, adminapi.ScheduleFilter{Queue: q})) },
		"ReserveStop":     func() error { return c.ReserveStop(ctx, "n2") },
		"Schedules":       func() error { return errorOf(c.Schedules(ctx, adminapi.ListSchedules{Queue: q})) },
		"Restart":         func() error { return errorOf(c.Restart(ctx)) },
		"CheckRestart":    func() error { return c.CheckRestart(ctx) },
		"Kill":            func() error { return errorOf(c.Kill(ctx, 0)) },
		"Shutdown":        func() error { return errorOf(c.Shutdown(ctx)) },
		"Skip":            func() error { return c.Skip(ctx, adminapi.Skip{}) },
		"Status":          func() error { return errorOf(c.Status(ctx)) },
		"Subscriptions":   func() error { return errorOf(c.Subscriptions(ctx)) },
		"Topics":          func() error { return errorOf(c.Topics(ctx)) },
		"Transactions":    func() error { return errorOf(c.Transactions(ctx)) },
		"Transfer":        func() error { return errorOf(c.Transfer(ctx, "n2")) },
		"Unsubscribe":     func() error { return c.Unsubscribe(ctx, q, q, 0) },
		"Backup": func() error {
			r, _, err := c.Backup(ctx)
			if err != nil {
				return err
			}
			defer r.Close()
			return errorOf(io.ReadAll(r))
		},
		"Export":      func() error { return errorOf(c.Export(ctx, q, nil, func(adminapi.ExportEntry) error { return nil })) },
		"WriteExport": func() error { return errorOf(c.WriteExport(ctx, q, nil, io.Discard, nil)) },

		"PurgeSelection":      func() error { return errorOf(c.PurgeSelection(ctx, q, nil, nil)) },
		"RemoveScheduleSet":   func() error { return errorOf(c.RemoveScheduleSet(ctx, adminapi.ScheduleSet{IDs: []string{q}})) },
		"PurgeQueues":         func() error { return errorOf(c.PurgeQueues(ctx, adminapi.QueueSet{Queues: []string{q}}, nil)) },
		"DeleteQueues":        func() error { return errorOf(c.DeleteQueues(ctx, adminapi.QueueSet{Queues: []string{q}}, nil)) },
		"MarkFaultsRequested": func() error { return c.MarkFaultsRequested(ctx, time.Now()) },
	}
}

type fakeElections struct{}

func (fakeElections) State() adminapi.ElectionState { return adminapi.ElectionState{} }

func (fakeElections) OtherZnodes(context.Context) ([]group.Znode, error) { return nil, nil }

func (fakeElections) MarkRequested(uint64) error { return nil }

func (fakeElections) Recover(context.Context, adminapi.RecoveryRequest, bool) (adminapi.Recovery, error) {
	return adminapi.Recovery{}, nil
}

// The commands and the console send every request through adminapi.Client.
func TestEveryClientMethodWithEveryCredential(t *testing.T) {
	for name, connect := range map[string]func(*testing.T) *adminapi.Client{
		"none": func(t *testing.T) *adminapi.Client {
			c, _ := start(t, &fakeNode{shutdown: make(chan struct{})}, "")
			return c
		},
		"token": func(t *testing.T) *adminapi.Client {
			c, _ := start(t, &fakeNode{shutdown: make(chan struct{})}, "s3cret")
			c.HTTP = newHTTPClient(t, adminapi.Credentials{Token: "s3cret"})
			return c
		},
		"login": func(t *testing.T) *adminapi.Client {
			s := startWithUsers(t)
			return &adminapi.Client{
				Address: s.address,
				HTTP:    newHTTPClient(t, adminapi.Credentials{Login: "admin", Password: s.passcode}),
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			calls := clientCalls(t.Context(), connect(t))
			for method := range reflect.TypeFor[*adminapi.Client]().Methods() {
				if method.Name == "Events" || method.Name == "WatchEvents" { // endless streams
					continue
				}
				if method.Name == "Now" { // sends no request
					continue
				}
				require.Contains(t, calls, method.Name, "add the method to clientCalls")
				require.NoError(t, calls[method.Name](), method.Name)
			}
		})
	}
}

// Some proxies send an empty body in chunked encoding. Any other body must name the messages.
func TestPurgeWithAChunkedBody(t *testing.T) {
	c, _ := start(t, &fakeNode{}, "")
	for body, want := range map[string]int{
		"":                 http.StatusOK,
		" ":                http.StatusBadRequest,
		"{}":               http.StatusBadRequest,
		`{"refs":["4-1"]}`: http.StatusOK,
	} {
		resp, err := c.HTTP.Post("http://"+c.Address+"/v1/queues/q/purge", "application/json", io.MultiReader(strings.NewReader(body)))
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, want, resp.StatusCode, "body %q", body)
	}
}
