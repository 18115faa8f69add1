package queuecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/auth"
	"baton/node/broker/policy"
	"baton/node/broker/route"
	"baton/node/client"
)

// routedConfig returns a configuration that copies the messages of payments to ledger. Those of payments and plain expire.
func routedConfig(t *testing.T) node.Config {
	routes, err := route.Parse([]byte("routes: [{from: /queue/payments, to: [/queue/ledger]}]"))
	require.NoError(t, err)
	const expiry = "destinations: [{match: /queue/payments, expiry: {default: 1h}}, {match: /queue/plain, expiry: {default: 1h}}]"
	policies, err := policy.Parse([]byte(expiry), policy.Policy{})
	require.NoError(t, err)
	return node.Config{Routes: routes, Policies: policies}
}

// export returns the lines of an export of a queue.
func (n *testNode) export(queue string) string {
	var lines strings.Builder
	_, err := n.admin.WriteExport(n.t.Context(), queue, nil, &lines, nil)
	require.NoError(n.t, err)
	return lines.String()
}

// load is like run for the command send --load with the given input.
func (n *testNode) load(lines, args string, code int, texts ...string) string {
	n.t.Helper()
	return n.runWith(strings.NewReader(lines), &transcript{}, "send --load - "+args, code, texts...)
}

func TestOnlyAMessageThatReturnsToItsQueueBypassesTheRoutes(t *testing.T) {
	n := startNodeWith(t, routedConfig(t))
	n.send("payments", "a", "b", "c")
	n.send("other", "o")
	saved := n.export("payments")
	purge := func() { n.run("queue purge payments ledger --yes", cli.ExitOK) }

	for _, flags := range []string{"", "--window 2"} {
		purge()
		n.load(saved, "payments "+flags, cli.ExitOK, "3 messages returned to the original queue and bypassed its routes.")
		require.Equal(t, contents{"payments": "a b c", "ledger": "", "other": "o"}, n.queues())
		page, err := n.admin.Browse(t.Context(), "payments", adminapi.Browse{Limit: 3})
		require.NoError(t, err)
		for _, m := range page.Messages {
			require.NotZero(t, m.Expires, "the expiry policy applies")
		}
	}

	for name, lines := range map[string]string{
		"another cluster": strings.ReplaceAll(saved, `"baton-cluster":"`, `"baton-cluster":"x`),
		"no cluster":      strings.ReplaceAll(saved, "baton-cluster", "baton-other"),
		"another queue":   strings.ReplaceAll(saved, "/queue/payments", "/queue/other"),
	} {
		purge()
		require.Equal(t, "3 sent to /queue/payments\n", n.load(lines, "payments", cli.ExitOK), name)
		require.Equal(t, "a b c", n.queues()["ledger"], name)
	}

	purge()
	n.load(saved+n.export("other")+saved, "payments -o json", cli.ExitOK, `"bypassed_routes": 6`, `"sent": 7`)
	require.Equal(t, contents{"payments": "a b c o a b c", "ledger": "o", "other": "o"}, n.queues())
	require.NotContains(t, n.load(saved, "payments,other", cli.ExitOK), "bypassed")
	require.NotContains(t, n.load(saved, "payments --header AMQ_SCHEDULED_DELAY=3600000", cli.ExitOK), "bypassed")

	purge()
	n.send("payments", "r")
	var received strings.Builder
	require.Equal(t, cli.ExitOK, n.execute("receive payments --count 1 -o json", nil, &received, &transcript{}))
	n.load(received.String(), "payments", cli.ExitOK, "bypassed")
	require.Equal(t, "r", n.queues()["ledger"])
}

func TestOnlyAQueueWithARouteNeedsThePermissionBypass(t *testing.T) {
	dir := t.TempDir()
	passcode, hash := auth.NewPasscode()
	all := []string{"/queue/>"}
	var users []byte
	for _, e := range []auth.Entry{
		{Name: "guest", Anonymous: true, Send: all},
		{Name: "mover", Passcode: hash, Send: all, Bypass: all},
		{Name: "reader", Passcode: hash, Receive: all, Role: "admin"},
	} {
		var err error
		users, err = auth.Add(users, e)
		require.NoError(t, err)
	}
	cfg := routedConfig(t)
	cfg.Users = filepath.Join(dir, "users.yaml")
	require.NoError(t, os.WriteFile(cfg.Users, users, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "passcode"), []byte(passcode), 0o600))
	n := startNodeWith(t, cfg)
	n.admin.HTTP = adminapi.NewHTTPClient(adminapi.HTTPConfig{Login: "reader", Password: passcode})
	n.send("payments", "a", "b")
	n.send("plain", "p")
	saved, plain := n.export("payments"), n.export("plain")

	n.load(plain, "plain", cli.ExitOK, "1 sent")
	n.load(plain+saved+plain, "payments", cli.ExitFailure, "1 sent", "cannot load line 2", `the permission "bypass"`)
	n.load(saved, "payments --login mover --passcode-file "+filepath.Join(dir, "passcode"), cli.ExitOK, "2 messages returned")
	require.Equal(t, contents{"payments": "a b p a b", "ledger": "a b p", "plain": "p p"}, n.queues())

	denials := func(login, queue string) []bool {
		cfg := client.Config{Shovel: true, CheckQueue: queue}
		if login != "" {
			cfg.Login, cfg.Passcode = login, passcode
		}
		peer, err := n.connect(cfg).Peer(t.Context())
		require.NoError(t, err)
		return []bool{peer.SendDenial != "", peer.RestoreDenial != ""}
	}
	require.Equal(t, []bool{false, false}, denials("", "/queue/plain"))
	require.Equal(t, []bool{false, true}, denials("", "/queue/payments"))
	require.Equal(t, []bool{false, false}, denials("mover", "/queue/payments"))
	require.Equal(t, []bool{true, false}, denials("reader", "/queue/plain"))
}

func TestBrokerRefusesAnInvalidRestore(t *testing.T) {
	n := startNodeWith(t, routedConfig(t))
	peer, err := n.connect(client.Config{Shovel: true}).Peer(t.Context())
	require.NoError(t, err)
	for to, headers := range map[string]map[string]string{
		"/queue/payments": {"baton-restore": "another"},
		"/topic/news":     {"baton-restore": peer.BrokerID},
		"payments,other":  {"baton-restore": peer.BrokerID},
		"payments":        {"baton-restore": peer.BrokerID, "AMQ_SCHEDULED_DELAY": "1000"},
	} {
		_, err := n.connect(client.Config{Shovel: true}).Send(t.Context(), to, "", nil, headers)
		require.ErrorContains(t, err, "the baton-restore header", to)
	}
	require.Empty(t, n.queues())
}
