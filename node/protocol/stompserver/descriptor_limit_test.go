package stompserver_test

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
)

func TestLackOfDescriptorsEvictsASilentConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var accepted atomic.Int64
		_, address := startServer(t, brokertest.NewLog(), func(c *config) {
			c.ConnectTimeout = time.Hour
			c.Admit = func(net.Conn) error {
				if accepted.Add(1) > 1 {
					return errors.New("no descriptors")
				}
				return nil
			}
		})
		silent, err := memnet.Dial(t, address)
		require.NoError(t, err)
		defer silent.Close()
		var closed atomic.Bool
		go func() {
			_, _ = io.Copy(io.Discard, silent)
			closed.Store(true)
		}()
		require.Eventually(t, func() bool {
			refused, err := memnet.Dial(t, address)
			if err == nil {
				refused.Close()
			}
			return closed.Load()
		}, 30*time.Second, 100*time.Millisecond)
	})
}
