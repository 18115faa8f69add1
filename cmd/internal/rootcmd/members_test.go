package rootcmd

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node"
	"baton/node/listener"
	"baton/zkclient"
	"baton/zkclient/devserver"
)

func TestMemberAddReportsRevokedCertificate(t *testing.T) {
	isolate(t)
	zk, err := devserver.Start(devserver.Config{Listen: "127.0.0.1:0"})
	require.NoError(t, err)
	t.Cleanup(func() { zk.Close() })
	start := func(id string) (admin string) {
		admin = batontest.ReserveAddress(t)
		n, err := node.Start(node.Config{
			ID:         id,
			DataDir:    "data-" + id,
			Replicas:   1,
			ZK:         []string{zk.Addr()},
			TLS:        "prod/" + id,
			AdminToken: "s3cret",
			Listen: listener.Addresses{
				listener.Admin:    admin,
				listener.STOMP:    batontest.ReserveAddress(t),
				listener.Repl:     "127.0.0.1:0",
				listener.OpenWire: listener.None,
			},
			Logger: slog.New(slog.DiscardHandler),
		})
		require.NoError(t, err)
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			_ = n.Run(context.Background())
		}()
		t.Cleanup(func() {
			n.Shutdown()
			<-stopped
		})
		return admin
	}
	await := func(line string) {
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			code, output := run(t, line)
			require.Zero(c, code, output)
		}, time.Minute, 10*time.Millisecond, line)
	}
	await("cluster init prod --nodes n1=127.0.0.1 --zk " + zk.Addr())
	await("cert issue prod n2 --address 127.0.0.1")
	require.NoError(t, os.RemoveAll("baton")) // the context would supply the operator's certificate
	require.NoError(t, os.WriteFile("token", []byte("s3cret"), 0o600))
	credentials := " --yes --ca prod/ca.crt --token-file token"
	endpoint := " --endpoints " + start("n1")
	await("topic list" + credentials + endpoint)
	await("cert revoke --file prod/n2/tls.crt" + credentials + endpoint)
	start("n2")

	for _, target := range []string{endpoint, " --zk " + zk.Addr()} {
		var timeout time.Duration
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			timeout += 300 * time.Millisecond // a busy machine needs more time
			code, output := run(t, "member add n2 --timeout "+timeout.String()+credentials+target)
			require.NotZero(c, code, output)
			lines := strings.Split(strings.TrimSpace(output), "\n")
			require.Regexp(c, `n2.*the certificate was revoked .* issue a new one`, lines[len(lines)-1])
		}, time.Minute, 10*time.Millisecond, target)
	}
}

func TestCommandsRecognizeActiveMQMembers(t *testing.T) {
	isolate(t)
	server, err := devserver.Start(devserver.Config{Listen: "127.0.0.1:0"})
	require.NoError(t, err)
	defer server.Close()
	zk, err := zkclient.Connect(zkclient.Config{Servers: []string{server.Addr()}})
	require.NoError(t, err)
	defer zk.Close()
	session, err := zk.Session(t.Context())
	require.NoError(t, err)
	require.NoError(t, session.CreateAll(t.Context(), "/mq"))
	const member = `{"id":"mq","container":null,"address":null,"position":-1,"weight":1,"elected":null}`
	_, err = session.Create(t.Context(), "/mq/0", []byte(member), zkclient.Ephemeral|zkclient.Sequential)
	require.NoError(t, err)

	for _, command := range []string{"status", "member list", "queue list", "receive q"} {
		code, output := run(t, command+" --zk-path /mq --zk "+server.Addr())
		require.NotZero(t, code, command)
		require.Contains(t, output, "ActiveMQ brokers", command)
	}
}
