package nodetest_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/client"
	"baton/node/listener"
	"baton/node/nodetest"
	"baton/node/protocol/stompserver/stomptest"
)

// A cluster with authentication fails over, reloads a changed users file, and ignores an invalid
// one.
func TestPasswordAuthentication(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		passcode, kept := auth.NewPasscode()
		path := filepath.Join(t.TempDir(), "users.yaml")
		write := func(list ...auth.Entry) {
			text := []byte{}
			for _, e := range append(list, auth.Entry{Name: "ann", Role: "view"}) {
				e.Passcode = kept
				var err error
				text, err = auth.Add(text, e)
				require.NoError(t, err)
			}
			require.NoError(t, os.WriteFile(path, text, 0o600))
		}
		orders := []string{"/queue/orders"}
		write(auth.Entry{Name: "a", Send: orders}, auth.Entry{Name: "b", Receive: orders})
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) { cfg.Users = path }})
		dial := func(login string) (*stomptest.Conn, error) {
			return stomptest.DialOn(memnet.For(t), []string{c.Stomp(c.Healthy())}, "login:"+login, "passcode:"+passcode)
		}
		a, err := dial("a")
		require.NoError(t, err)
		defer a.Close()
		require.NoError(t, a.Request("SEND", "one", "destination:/queue/orders"))
		require.ErrorContains(t, a.Request("SUBSCRIBE", "", "id:1", "destination:/queue/orders"), "a may not receive from /queue/orders")
		_, err = dial("c")
		require.ErrorContains(t, err, "authentication failed (wrong user name or password)")

		leader := c.Healthy()
		ctx, cancel := context.WithTimeout(t.Context(), nodetest.WaitTimeout)
		defer cancel()
		ask := adminapi.Client{Address: c.Status(leader).Addresses[listener.Admin], HTTP: c.HTTP(adminapi.HTTPConfig{})}
		_, err = ask.Status(ctx)
		require.ErrorIs(t, err, adminapi.ErrDenied)
		ask.HTTP = c.HTTP(adminapi.HTTPConfig{Credentials: adminapi.Credentials{Login: "ann", Password: passcode}})
		st, err := ask.Status(ctx)
		require.NoError(t, err)
		require.Equal(t, 3, st.Users.Count)
		_, err = ask.Transfer(ctx, "")
		require.ErrorContains(t, err, "ann has the role view, but this operation requires the role operate")

		c.Stop(leader)
		b, err := dial("b")
		require.NoError(t, err)
		defer b.Close()
		require.NoError(t, b.Request("SUBSCRIBE", "", "id:1", "destination:/queue/orders"))
		require.Equal(t, []string{"one"}, []string{string(message(t, b).Body)})
		c.StartNodes(leader)
		leader = c.Healthy()

		require.NoError(t, os.WriteFile(path, []byte("users: [{name: b, passcode: clear}]"), 0o600))
		c.Reload(leader)
		c.AwaitEvent(leader, adminapi.KindUsers, func(e nodetest.Event) bool {
			return strings.Contains(e.Text, "line 1: the passcode must be a password hash")
		})
		require.Contains(t, c.Status(leader).Users.Problem, "users.yaml, line 1")
		require.NoError(t, b.Request("SEND", "", "destination:/temp-queue/x"), "it goes on")

		write(auth.Entry{Name: "a", Send: orders})
		c.Reload(leader)
		_, err = b.Await("RECEIPT")
		require.ErrorContains(t, err, "reconnect to continue")
		require.Eventually(t, func() bool {
			return c.Status(leader).Users.Problem == ""
		}, nodetest.WaitTimeout, time.Millisecond)
	})
}

// A user certificate replaces the password, on the client ports and on the admin port.
func TestCertificateAuthentication(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		a, dirs := issueNodeCertificates(t)
		text, err := auth.Add(nil, auth.Entry{Name: "ann", Role: "view", Send: []string{"/queue/orders"}})
		require.NoError(t, err)
		path := filepath.Join(t.TempDir(), "users.yaml")
		require.NoError(t, os.WriteFile(path, text, 0o600))
		c := nodetest.Start(t, nodetest.Config{
			Nodes: 1,
			Edit:  func(cfg *node.Config) { cfg.TLS, cfg.Users = dirs[cfg.ID], path },
		})
		leader := c.Healthy()
		ctx, cancel := context.WithTimeout(t.Context(), nodetest.WaitTimeout)
		defer cancel()
		send := func(as *certs.Keys, queue string) error {
			cl, err := client.Dial(ctx, client.Config{
				Dial:                 memnet.For(t).Dial,
				Addresses:            []string{c.Stomp(leader)},
				Secure:               true,
				TLS:                  as.NodeClientConfig(""),
				MaxReconnectAttempts: 1,
			})
			if err != nil {
				return err
			}
			defer cl.Close()
			_, err = cl.Send(ctx, queue, "", []byte("hello"), nil)
			return err
		}
		ann := certstest.Keys(t, a, certs.User, "ann")
		ben := certstest.Keys(t, a, certs.User, "ben")
		require.NoError(t, send(ann, "/queue/orders"))
		require.ErrorContains(t, send(ann, "/queue/other"), "ann may not send to /queue/other")
		require.ErrorContains(t, send(ben, "/queue/orders"), "authentication failed (wrong user name or password)")
		nobody, err := certs.Open(certs.Files{CA: certs.FilesIn(dirs["n1"]).CA}, "", nil)
		require.NoError(t, err)
		require.ErrorContains(t, send(nobody, "/queue/orders"), "authentication failed (no user name was given)")
		n1, err := certs.Open(certs.FilesIn(dirs["n1"]), "n1", nil)
		require.NoError(t, err)
		require.ErrorContains(t, send(n1, "/queue/orders"), "authentication failed (no user name was given)", "a node is no client")

		ask := func(as *certs.Keys) *adminapi.Client {
			return &adminapi.Client{
				Address: c.Status(leader).Addresses[listener.Admin],
				HTTP:    c.HTTP(adminapi.HTTPConfig{TLS: as.NodeClientConfig(leader)}),
			}
		}
		_, err = ask(ann).Queues(ctx)
		require.NoError(t, err)
		_, err = ask(ann).Transfer(ctx, "")
		require.ErrorContains(t, err, "ann has the role view, but this operation requires the role operate")
		for _, as := range []*certs.Keys{ben, nobody} {
			_, err = ask(as).Queues(ctx)
			require.ErrorIs(t, err, adminapi.ErrDenied)
		}
		_, err = ask(n1).Queues(ctx)
		require.NoError(t, err)
	})
}
