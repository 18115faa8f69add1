package client_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/client"
)

// Thousands of clients dial no more often than a few would. All of them connect as soon as one
// does.
func TestConcurrentDialsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open atomic.Bool
		var tries atomic.Int64
		dial := func(_ context.Context, _, address string) (net.Conn, error) {
			if !open.Load() || address != "leader:1" {
				tries.Add(1)
				return nil, syscall.ECONNREFUSED
			}
			here, there := net.Pipe()
			go func() {
				in := bufio.NewReader(there)
				_, _ = in.ReadString(0)
				batontest.AdvanceClock(time.Millisecond)
				_, _ = io.WriteString(there, "CONNECTED\nversion:1.2\n\n\x00")
				_, _ = io.Copy(io.Discard, in)
			}()
			return here, nil
		}
		const many = 1000
		var clients []*client.Client
		for range many {
			c, err := client.New(client.Config{
				Addresses: []string{"leader:1", "follower:1"},
				HeartBeat: -1,
				Dial:      dial,
			})
			require.NoError(t, err)
			clients = append(clients, c)
		}
		synctest.Sleep(time.Second)
		require.Less(t, tries.Swap(0), int64(4*many), "each alone would try two dozen times")
		open.Store(true)
		since := time.Now()
		for _, c := range clients {
			require.NoError(t, c.Wait(t.Context()))
		}
		require.Less(t, time.Since(since), 500*time.Millisecond, "of a clock that only waiting moves")
		require.Less(t, tries.Load(), int64(many/4), "not each asks the follower")
		for _, c := range clients {
			go c.Close() // each Close waits for its DISCONNECT receipt
		}
		for _, c := range clients {
			require.NoError(t, c.Close())
		}
		synctest.Sleep(time.Second) // all dial slots are free again
	})
}
