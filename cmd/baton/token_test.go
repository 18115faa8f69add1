package main_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/cluster/clustertest"
)

// commandsWithFlag returns the commands below parent whose help lists a flag.
func commandsWithFlag(t *testing.T, flag string, parent ...string) (list []string) {
	help := baton(t, "", append(parent, "--help")...).stdout
	if regexp.MustCompile(`(?m)^ +` + flag + ` `).MatchString(help) {
		list = append(list, strings.Join(parent, " "))
	}
	_, commands, _ := strings.Cut(help, "Available Commands:\n")
	commands, _, _ = strings.Cut(commands, "\n\n")
	for line := range strings.Lines(commands) {
		list = append(list, commandsWithFlag(t, flag, append(parent[:len(parent):len(parent)], strings.Fields(line)[0])...)...)
	}
	return list
}

// startSingleNode starts a one-node cluster and returns the flags that find it.
func startSingleNode(t *testing.T, flags ...string) (at []string) {
	at = []string{"--zk", zooKeeper(t), "--zk-path", "/single"}
	stomp := "127.0.0.1:" + strconv.Itoa(clustertest.FreeBase(t))
	start(t, append(append([]string{"node", "--id", "n1", "--replicas", "1", "--data-dir", t.TempDir(), "--listen-stomp", stomp,
		"--listen-openwire", "none", "--listen-repl", "127.0.0.1:0", "--listen-admin", "127.0.0.1:0"}, at...), flags...)...)
	await(t, "the node serves", func() bool { return baton(t, "", append([]string{"status"}, at...)...).code == 0 })
	return at
}

// TestEveryCommandWithAToken runs each command that accepts the admin token against
// a node that requires it. A command that cannot succeed on this cluster must fail
// for the operation's own reason.
func TestEveryCommandWithAToken(t *testing.T) {
	dir := t.TempDir()
	token := filepath.Join(dir, "token")
	require.NoError(t, os.WriteFile(token, []byte("s3cret-s3cret-s3cret\n"), 0o600))
	at := startSingleNode(t, "--admin-token-file", token)
	sent := baton(t, "", append([]string{"send", "a/b%", "--body", "x", "--count", "5"}, at...)...)
	require.Zero(t, sent.code, sent.stderr)

	tested := map[string]bool{
		"node":   true, // its --token-file is the replication secret
		"attach": true, // needs a terminal; TestEveryClientMethodWithEveryCredential in node/admin covers its requests
	}
	for _, x := range []struct {
		command, args string
		code          int
		output        string
	}{
		{"status", "", 0, "n1"},
		{"queues", "", 0, "a/b%"},
		{"browse", "a/b%", 0, "4-5"},
		{"pause", "a/b%", 0, ""},
		{"resume", "a/b%", 0, ""},
		{"move", "a/b% --to c --message 4-1", 0, "1 moved"},
		{"purge", "a/b% --yes --message 4-2", 0, "1 purged"},
		{"purge", "a/b% --yes", 0, "3 purged"},
		{"purge", "c --yes --delete", 0, "1 purged"},
		{"clients", "", 0, ""},
		{"disconnect", "999", 1, "no such client"},
		{"schedules", "", 0, ""},
		{"unschedule", "--all --yes", 0, "0 removed"},
		{"subscriptions", "", 0, ""},
		{"unsubscribe", "me name --yes", 1, "no such durable subscription"},
		{"transactions", "", 0, ""},
		{"transactions commit", "1:2:3 --yes", 1, "no transaction"},
		{"transactions rollback", "1:2:3 --yes", 1, "no transaction"},
		{"trace", "", 0, ""},
		{"audit", "", 0, "purge"},
		{"backup", filepath.Join(dir, "backup"), 0, "backup"},
		{"skip", "", 0, ""},
		{"form", "--dry-run", 1, "no data is lost"},
		{"transfer", "--to n9", 1, "n9"},
		{"grow", "n1", 0, "n1"},
		{"shrink", "n1", 1, "member"},
		{"replace", "n8 --with n9", 1, "n8"},
		{"shutdown", "n1", 0, ""},
	} {
		tested[x.command] = true
		o := baton(t, "", append(append(strings.Fields(x.command+" "+x.args), at...), "--token-file", token)...)
		if output := o.stdout + o.stderr; o.code != x.code || !strings.Contains(output, x.output) || strings.Contains(output, "token-file") {
			t.Errorf("%s %s: exit %d, output %q; want exit %d and %q", x.command, x.args, o.code, output, x.code, x.output)
		}
	}
	commands := commandsWithFlag(t, "--token-file")
	require.Contains(t, commands, "purge")
	for _, command := range commands {
		require.True(t, tested[command], "add %q to this test", command)
	}
}

// The address 0.0.0.0 reaches this machine, but it is not a loopback address.
func TestTokenGoesToARemoteAddressOnlyWithEndpoints(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("s3cret-s3cret-s3cret\n"), 0o600))
	port := strconv.Itoa(clustertest.FreeBase(t))
	remote := "0.0.0.0:" + port
	viaZooKeeper := startSingleNode(t, "--admin-token-file", token, "--listen-admin", "127.0.0.1:"+port, "--advertise-admin", remote)
	run := func(at []string, args ...string) outcome {
		return baton(t, "", append(append(args, at...), "--token-file", token)...)
	}

	require.Zero(t, run(viaZooKeeper, "status").code, "the status needs no token")
	require.Zero(t, baton(t, "", append([]string{"send", "orders", "--body", "x"}, viaZooKeeper...)...).code)
	o := run(viaZooKeeper, "pause", "orders")
	require.NotZero(t, o.code)
	require.Contains(t, o.stderr, "--endpoints "+remote)
	o = run([]string{"--endpoints", remote}, "pause", "orders")
	require.Zero(t, o.code, o.stderr)
}
