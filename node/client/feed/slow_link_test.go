package feed

import (
	"context"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/client"
	"baton/node/client/clienttest"
)

const (
	slowRate       = 20_000 // bytes per second
	defaultTimeout = 30 * time.Second
)

// A slowLink carries slowRate bytes per second to the broker.
type slowLink struct {
	tunnel bool // the link accepts megabytes at once
	// limits holds the number of bytes after which each connection breaks. Further connections do not break.
	limits []int
}

// slowConn is the client's end of a slowLink.
type slowConn struct {
	net.Conn
	left     int
	deadline time.Time
}

func (c *slowConn) SetWriteDeadline(t time.Time) error {
	c.deadline = t
	return nil
}

func (c *slowConn) Write(b []byte) (int, error) {
	batontest.AdvanceClock(time.Duration(len(b)) * time.Second / slowRate)
	c.left -= len(b)
	if c.left < 0 || !c.deadline.IsZero() && time.Now().After(c.deadline) {
		c.Close()
	}
	return c.Conn.Write(b)
}

// slowListener accepts connections that read slowRate bytes per second.
type slowListener struct{ net.Listener }

func (l slowListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return slowReader{nc}, err
}

type slowReader struct{ net.Conn }

func (c slowReader) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	batontest.AdvanceClock(time.Duration(n) * time.Second / slowRate)
	return n, err
}

// start returns a broker, and a sender that reaches it through the link.
func (l slowLink) start(t *testing.T, window int) (*clienttest.Server, *Sender) {
	ln := memnet.Listen(t)
	if l.tunnel {
		memnet.NetworkOf(t).SetBufferSize(4 << 20)
		ln = slowListener{ln}
	}
	broker, err := clienttest.New(clienttest.Config{Listener: ln}, nil)
	require.NoError(t, err)
	t.Cleanup(broker.Close)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := memnet.For(t).Dial(ctx, network, address)
		if err != nil || l.tunnel {
			return nc, err
		}
		c := &slowConn{Conn: nc, left: 1 << 30}
		if len(l.limits) > 0 {
			c.left = l.limits[0]
			l.limits = l.limits[1:]
		}
		return c, nil
	}
	conn, err := client.Dial(t.Context(), client.Config{Addresses: []string{broker.Addr()}, Dial: dial, HeartBeat: -1})
	require.NoError(t, err)
	t.Cleanup(func() {
		conn.Close()
		synctest.Sleep(time.Hour) // the link finishes its last write
	})
	return broker, NewSender(conn, Config{To: queue, Window: window, Timeout: defaultTimeout})
}

func sendSizes(t *testing.T, s *Sender, sizes ...int) error {
	return s.Send(t.Context(), func(yield func([]byte, error) bool) {
		for _, size := range sizes {
			if !yield(make([]byte, size), nil) {
				return
			}
		}
	})
}

// largeSize needs 45 s on a slowLink.
const largeSize = 900_000

func TestSlowLinkCausesNoTimeout(t *testing.T) {
	lines := slices.Concat(slices.Repeat([]int{5}, 600), slices.Repeat([]int{15_000}, 140))
	for name, c := range map[string]struct {
		link   slowLink
		window int
		sizes  []int
	}{
		"lines":                  {sizes: lines},
		"lines with a window":    {sizes: lines, window: 1000},
		"window in a tunnel":     {sizes: lines, window: 1000, link: slowLink{tunnel: true}},
		"large message":          {sizes: []int{largeSize}},
		"repeated large message": {sizes: []int{largeSize}, link: slowLink{limits: []int{largeSize - 1}}},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			broker, s := c.link.start(t, c.window)
			require.NoError(t, sendSizes(t, s, c.sizes...))
			require.Equal(t, len(c.sizes), broker.Depth(queue))
			require.Zero(t, broker.Stats().Duplicates)
		})
	}
}

func TestTimeoutFollowsTheUpload(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		broker, s := slowLink{}.start(t, 0)
		broker.Mute(true)
		began := time.Now()
		require.ErrorIs(t, sendSizes(t, s, largeSize), ErrUnconfirmed)
		require.Equal(t, largeSize/slowRate*time.Second+defaultTimeout, time.Since(began).Truncate(time.Second))
	})
}

func TestLinkThatAlwaysBreaksCausesATimeout(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, s := slowLink{limits: slices.Repeat([]int{256<<10 + 1000}, 8)}.start(t, 0)
		require.ErrorIs(t, sendSizes(t, s, largeSize), ErrUnconfirmed)
	})
}
