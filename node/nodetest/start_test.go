package nodetest_test

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node"
	"baton/node/listener"
	"baton/node/nodetest"
	"baton/store"
)

func TestStartErrorMessages(t *testing.T) {
	c := nodetest.New(t, nodetest.Config{Nodes: 1})
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	at := taken.Addr().String()

	for flag, set := range map[string]func(*node.Config){
		"--listen-stomp": func(cfg *node.Config) { cfg.Listen[listener.STOMP] = at },
		"--listen-repl":  func(cfg *node.Config) { cfg.Listen[listener.Repl] = at },
		"--listen-admin": func(cfg *node.Config) { cfg.Listen[listener.Admin] = at },
	} {
		t.Run(flag+" port is in use", func(t *testing.T) {
			cfg := c.NodeConfig("n1")
			set(&cfg)
			_, err := node.Start(cfg)
			require.ErrorContains(t, err, "cannot listen on "+at+" ("+flag+")")
			require.ErrorContains(t, err, "choose another address or stop the process that uses it")
		})
	}
	t.Run("the data directory is in use", func(t *testing.T) {
		c.StartNodes("n1")
		defer c.Stop("n1")
		cfg := c.NodeConfig("n1")
		cfg.Listen[listener.STOMP] = "127.0.0.1:0"
		_, err := node.Start(cfg)
		require.ErrorIs(t, err, store.ErrLocked)
		require.ErrorContains(t, err, cfg.DataDir)
		require.ErrorContains(t, err, "stop the other process or choose another directory")
	})
	t.Run("a failed start releases its resources", func(t *testing.T) {
		c.StartNodes("n1")
		c.Healthy()
		c.Traffic("orders").Send(1)
	})
}
