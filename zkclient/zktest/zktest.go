// Package zktest starts the embedded ZooKeeper server for tests. Its own tests run the same scripts
// against the embedded server and a real server, and compare the responses.
//
// Three groups of tests check that devserver behaves like ZooKeeper:
//
//  1. This package runs protocol scripts and compares the results with transcripts from a real
//     server. The flag -update records the transcripts. The scripts cover znodes, transactions,
//     ACLs, watches, sessions, malformed frames and four-letter commands.
//  2. This package runs ZooKeeper's shell (zkCli.sh) and the Python client kazoo against both
//     servers. Each client must produce the same output with both servers.
//  3. The tests of zkclient and group run against the embedded server, a real server and a real
//     ensemble. demo/ensemble/ensembletest starts the real servers.
//
// The known differences are the version text, the order of unordered lists (which devserver sorts),
// and the unsupported features.
package zktest

import (
	"cmp"
	"testing"
	"time"

	"baton/zkclient/devserver"
)

// The range of session timeouts that both the embedded and the real server grant.
const (
	MinSessionTimeout = 200 * time.Millisecond
	MaxSessionTimeout = 60 * time.Second
)

// Dev starts an in-memory embedded server on a free loopback port and returns its address. The
// server stops when the test ends.
func Dev(t testing.TB) string {
	t.Helper()
	return StartDev(t, devserver.Config{}).Addr()
}

// StartDev starts the embedded server with cfg. An unset address or timeout gets the value that
// [Dev] uses. The server stops when the test ends, unless the test closes it earlier.
func StartDev(t testing.TB, cfg devserver.Config) *devserver.Server {
	t.Helper()
	cfg.Listen = cmp.Or(cfg.Listen, "127.0.0.1:0")
	cfg.MinSessionTimeout = cmp.Or(cfg.MinSessionTimeout, MinSessionTimeout)
	cfg.MaxSessionTimeout = cmp.Or(cfg.MaxSessionTimeout, MaxSessionTimeout)
	server, err := devserver.Start(cfg)
	if err != nil {
		t.Fatalf("start embedded server: %v", err)
	}
	t.Cleanup(func() {
		if err := server.Close(); err != nil {
			t.Errorf("close embedded server: %v", err)
		}
	})
	return server
}
