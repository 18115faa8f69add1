package stomptest

import (
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/protocol/stomp"
)

// patience bounds every wait: the machine may be busy.
const patience = time.Minute

// conn is one connection of a conversation.
type conn struct {
	t        *testing.T
	nc       net.Conn
	dec      *stomp.Decoder
	expected []string       // in any order
	seen     map[string]int // message ids, and how often they came
}

type frame struct {
	command string
	headers map[string]string
	body    string
}

func (f *frame) String() string { return fmt.Sprintf("%s %q %q", f.command, f.headers, f.body) }

func dial(t *testing.T, address string) *conn {
	nc, err := net.Dial("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { nc.Close() })
	return &conn{t: t, nc: nc, dec: stomp.NewDecoder(nc, stomp.Limits{}), seen: map[string]int{}}
}

func (c *conn) send(text string) {
	require.NoError(c.t, c.nc.SetWriteDeadline(time.Now().Add(patience)))
	_, err := io.WriteString(c.nc, text)
	require.NoError(c.t, err)
}

// next reads a frame. What follows CONNECTED is of the version that this names.
func (c *conn) next() (*frame, error) {
	if err := c.nc.SetReadDeadline(time.Now().Add(patience)); err != nil {
		return nil, err
	}
	in, err := c.dec.Next()
	if err != nil {
		return nil, err
	}
	f := &frame{in.Command, map[string]string{}, string(in.Body)}
	for _, h := range in.Headers {
		if _, again := f.headers[h.Name]; !again {
			f.headers[h.Name] = h.Value
		}
	}
	if in.Command == stomp.CmdMessage {
		c.seen[f.headers["message-id"]]++
	}
	if in.Command == stomp.CmdConnected {
		v, err := stomp.Negotiate(f.headers["version"])
		require.NoError(c.t, err)
		c.dec.Configure(v, stomp.Limits{})
	}
	return f, nil
}

// again says that a frame is a message that has come before.
func (c *conn) again(f *frame) bool { return c.seen[f.headers["message-id"]] > 1 }
