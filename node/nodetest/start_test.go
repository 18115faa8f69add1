package nodetest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/listener"
	"baton/node/nodetest"
	"baton/store"
)

func TestStartErrorMessages(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.New(t, nodetest.Config{Nodes: 1})
		taken := memnet.Listen(t)
		defer taken.Close()
		at := taken.Addr().String()

		for flag, set := range map[string]func(*node.Config){
			"--listen-stomp": func(cfg *node.Config) { cfg.Listen[listener.STOMP] = at },
			"--listen-repl":  func(cfg *node.Config) { cfg.Listen[listener.Repl] = at },
			"--listen-admin": func(cfg *node.Config) { cfg.Listen[listener.Admin] = at },
		} {
			cfg := c.NodeConfig("n1")
			set(&cfg)
			_, err := node.Start(cfg)
			require.ErrorContains(t, err, "cannot listen on "+at+" ("+flag+")")
			require.ErrorContains(t, err, "choose another address or stop the process that uses it")
		}

		// The data directory is in use.
		c.StartNodes("n1")
		cfg := c.NodeConfig("n1")
		cfg.Listen[listener.STOMP] = "127.0.0.1:0"
		_, err := node.Start(cfg)
		require.ErrorIs(t, err, store.ErrLocked)
		require.ErrorContains(t, err, cfg.DataDir)
		require.ErrorContains(t, err, "stop the other process or choose another directory")
		c.Stop("n1")

		// A failed start releases its resources.
		c.StartNodes("n1")
		c.Healthy()
		c.Traffic("orders").Send(1)
	})
}
