package tui

import (
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/clocktest"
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
	c.bytes, c.maxRows = c.bytes+len(b), max(c.maxRows, strings.Count(string(b), "\n")+1)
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
			clocktest.Advance(time.Second)
		}
		send(strings.Repeat("\x1b[<64;72;15M", 10_000) + "\x1b[200~" + strings.Repeat("q", 1<<20))
		require.Empty(t, ended, "pasted text must not quit")
		send("\x03")
		require.NoError(t, <-ended)
		require.Equal(t, maxRemoteHeight, out.maxRows)
		require.Less(t, out.bytes, 1<<20)
	})
}
