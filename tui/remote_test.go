package tui

import (
	"context"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/page"
	"baton/tui/tuitest"
)

// frameCounter is a remote terminal that records the size of its output.
type frameCounter struct {
	mu             sync.Mutex
	bytes, maxRows int
}

func (c *frameCounter) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += len(b)
	c.maxRows = max(c.maxRows, strings.Count(string(b), "\n")+1)
	return len(b), nil
}

func TestRemoteConsoleSurvivesItsTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := NewHub(&fakeSource{})
		hub.mu.last = tuitest.MustState("healthy")
		in, keyboard := io.Pipe()
		defer keyboard.Close()
		resizeFlood := func(yield func(w, h int) bool) {
			for i := 0; i < 10_000 && yield(65535-i%2*65535, 65535); i++ {
			}
			yield(65535, 65535)
		}
		var out frameCounter
		ended := make(chan error, 1)
		go func() { ended <- RunRemote(t.Context(), Config{Source: hub.Viewer()}, in, &out, resizeFlood) }()
		send := func(input string) {
			_, err := io.WriteString(keyboard, input)
			require.NoError(t, err)
			synctest.Sleep(time.Second)
		}
		send(strings.Repeat("\x1b[<64;72;15M", 10_000) + "\x1b[200~" + strings.Repeat("q", 1<<20))
		require.Empty(t, ended, "pasted text must not quit")
		send("\x03")
		require.NoError(t, <-ended)
		require.Equal(t, maxRemoteHeight, out.maxRows)
		require.Less(t, out.bytes, 1<<20)
	})
}

// hungQueues is a leader that never answers a request to browse a queue.
type hungQueues struct {
	page.Queues
	requests atomic.Int64
}

func (q *hungQueues) Browse(ctx context.Context, _ string, _ adminapi.Browse) (adminapi.Page, error) {
	q.requests.Add(1)
	<-ctx.Done()
	return adminapi.Page{}, ctx.Err()
}

func (q *hungQueues) Schedules(context.Context, adminapi.ListSchedules) (adminapi.SchedulePage, error) {
	return adminapi.SchedulePage{}, nil
}

func (q *hungQueues) Connections(context.Context, string) ([]adminapi.Connection, error) {
	return nil, nil
}

func TestRemoteConsoleLimitsPendingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := NewHub(&fakeSource{})
		hub.mu.last = tuitest.MustState("healthy")
		in, keyboard := io.Pipe()
		defer keyboard.Close()
		queues := &hungQueues{}
		cfg := Config{Source: hub.Console(), Queues: queues}
		size := func(yield func(w, h int) bool) { yield(80, 24) }
		ended := make(chan error, 1)
		go func() { ended <- RunRemote(t.Context(), cfg, in, io.Discard, size) }()
		send := func(input string) {
			synctest.Sleep(100 * time.Millisecond)
			_, err := io.WriteString(keyboard, input)
			require.NoError(t, err)
			synctest.Sleep(100 * time.Millisecond)
		}
		flood := func() int64 {
			for range 10 {
				send(strings.Repeat("6\r", 100)) // closes and opens the queue
			}
			return queues.requests.Swap(0)
		}
		send(":queue orders\r")
		require.InDelta(t, maxRemoteCommands, flood(), 10)

		synctest.Sleep(time.Minute)
		require.InDelta(t, maxRemoteCommands, flood(), 10, "the keys work again after the requests have timed out")

		send("\x03")
		require.NoError(t, <-ended, "ctrl+c works at the limit")
	})
}
