// Package singlenode runs a cluster of one node in the process of a test.
package singlenode

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/zkclient/devserver"
)

// A Node is a leader with its own ZooKeeper server.
type Node struct {
	Admin           *adminapi.Client
	STOMP, OpenWire string // addresses
	DataDir         string
	Stop            func() // returns when the node has stopped; can be called repeatedly
}

// Start starts a node, and waits until it is ready. It overwrites the ID, the directory, the replicas, the addresses and
// the logger in cfg. The node stops when the test ends.
func Start(t *testing.T, cfg node.Config) Node {
	zk, err := devserver.Start(devserver.Config{Listen: "127.0.0.1:0"})
	require.NoError(t, err)
	t.Cleanup(func() { zk.Close() })

	n := Node{
		Admin:    &adminapi.Client{Address: batontest.ReserveAddress(t)},
		STOMP:    batontest.ReserveAddress(t),
		OpenWire: batontest.ReserveAddress(t),
		DataDir:  t.TempDir(),
	}
	cfg.ID = "n1"
	cfg.DataDir = n.DataDir
	cfg.Replicas = 1
	cfg.ZK = []string{zk.Addr()}
	cfg.Listen = listener.Addresses{
		listener.Admin: n.Admin.Address, listener.STOMP: n.STOMP, listener.OpenWire: n.OpenWire, listener.Repl: "127.0.0.1:0",
	}
	cfg.Logger = slog.New(slog.DiscardHandler)
	running, err := node.Start(cfg)
	require.NoError(t, err)

	var wg sync.WaitGroup
	wg.Go(func() { _ = running.Run(context.Background()) }) // a failure shows in the test's requests
	n.Stop = sync.OnceFunc(func() {
		running.Shutdown()
		wg.Wait()
	})
	t.Cleanup(n.Stop)
	require.Eventually(t, func() bool {
		ready, _, _ := n.Admin.Ready(t.Context())
		return ready
	}, time.Minute, time.Millisecond, "the node is ready")
	return n
}
