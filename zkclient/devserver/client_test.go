package devserver_test

import (
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/zkclient/devserver"
	"baton/zkclient/devserver/wire"
	"baton/zkclient/zktest"
)

// patience bounds every wait: the machine may be busy.
const patience = time.Minute

func start(t testing.TB, cfg devserver.Config) *devserver.Server {
	t.Helper()
	if cfg.Listen == "" {
		cfg.Listen = "127.0.0.1:0"
	}
	if cfg.TickTime == 0 && cfg.MinSessionTimeout == 0 && cfg.MaxSessionTimeout == 0 { // requested session timeout
		cfg.MinSessionTimeout = 100 * time.Millisecond
		cfg.MaxSessionTimeout = time.Minute
	}
	s, err := devserver.Start(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

// client is one connection with a session.
type client struct {
	t        testing.TB
	net      net.Conn
	xid      int32
	session  int64
	password []byte
	timeout  int32
}

// figures returns the numbers from the mntr command, without the prefix zk_.
func figures(t testing.TB, s *devserver.Server) map[string]int64 {
	t.Helper()
	c := dial(t, s.Addr())
	defer c.net.Close()
	_, err := io.WriteString(c.net, "mntr")
	require.NoError(t, err)
	answer, err := io.ReadAll(c.net)
	require.NoError(t, err)
	out := map[string]int64{}
	for line := range strings.Lines(string(answer)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "\t")
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			out[strings.TrimPrefix(key, "zk_")] = n
		}
	}
	return out
}

func dial(t testing.TB, addr string) *client {
	t.Helper()
	nc, err := net.DialTimeout("tcp", addr, patience)
	require.NoError(t, err)
	t.Cleanup(func() { nc.Close() })
	require.NoError(t, nc.SetDeadline(time.Now().Add(patience)))
	return &client{t: t, net: nc}
}

func connect(t testing.TB, addr string, timeout time.Duration) *client {
	t.Helper()
	c := dial(t, addr)
	require.NoError(t, c.attach(wire.ConnectRequest{
		TimeoutMillis: int32(timeout.Milliseconds()),
		Password:      make([]byte, 16),
	}))
	require.NotZero(t, c.session)
	return c
}

// reattach resumes the session of another client on a new connection.
func reattach(t testing.TB, addr string, old *client) *client {
	t.Helper()
	c := dial(t, addr)
	require.NoError(t, c.attach(wire.ConnectRequest{
		TimeoutMillis: old.timeout,
		SessionID:     old.session,
		Password:      old.password,
	}))
	return c
}

func (c *client) attach(r wire.ConnectRequest) error {
	if _, err := c.net.Write(wire.Frame(zktest.EncodeConnect(r))); err != nil {
		return err
	}
	packet, err := wire.ReadFrame(c.net)
	if err != nil {
		return err
	}
	response, err := zktest.DecodeConnectResponse(packet)
	c.session = response.SessionID
	c.password = response.Password
	c.timeout = response.TimeoutMillis
	return err
}

func (c *client) send(op wire.Op, fill func(*wire.Encoder)) error {
	c.xid++
	var e wire.Encoder
	e.Int32(c.xid)
	e.Int32(int32(op))
	if fill != nil {
		fill(&e)
	}
	_, err := c.net.Write(wire.Frame(e.Bytes()))
	return err
}

// call returns the answer to a request; events before it are skipped.
func (c *client) call(op wire.Op, fill func(*wire.Encoder)) (zxid int64, code wire.Code, body *wire.Decoder, err error) {
	if err := c.send(op, fill); err != nil {
		return 0, 0, nil, err
	}
	for {
		packet, err := wire.ReadFrame(c.net)
		if err != nil {
			return 0, 0, nil, err
		}
		d := wire.NewDecoder(packet)
		xid := d.Int32()
		zxid := d.Int64()
		code := wire.Code(d.Int32())
		if xid != wire.XidNotification {
			require.Equal(c.t, c.xid, xid)
			return zxid, code, d, nil
		}
	}
}

// must sends a request and requires success.
func (c *client) must(op wire.Op, fill func(*wire.Encoder)) (zxid int64, body *wire.Decoder) {
	c.t.Helper()
	zxid, code, body, err := c.call(op, fill)
	require.NoError(c.t, err)
	require.Equal(c.t, wire.OK, code)
	return zxid, body
}

// code sends a request and returns its error code.
func (c *client) code(op wire.Op, fill func(*wire.Encoder)) wire.Code {
	c.t.Helper()
	_, code, _, err := c.call(op, fill)
	require.NoError(c.t, err)
	return code
}

// ended waits for the server to close the connection.
func (c *client) ended() {
	c.t.Helper()
	_, err := io.Copy(io.Discard, c.net)
	if nerr, ok := err.(net.Error); ok {
		require.False(c.t, nerr.Timeout(), "the connection is still open")
	}
}

var world = []wire.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}

func create(path string, data []byte, mode int32) func(*wire.Encoder) {
	return func(e *wire.Encoder) {
		e.String(path)
		e.Buffer(data)
		e.ACLs(world)
		e.Int32(mode)
	}
}

func path(path string, watched bool) func(*wire.Encoder) {
	return func(e *wire.Encoder) {
		e.String(path)
		e.Bool(watched)
	}
}

func versioned(path string, version int32) func(*wire.Encoder) {
	return func(e *wire.Encoder) {
		e.String(path)
		e.Int32(version)
	}
}

func setData(path string, data []byte) func(*wire.Encoder) {
	return func(e *wire.Encoder) {
		e.String(path)
		e.Buffer(data)
		e.Int32(-1)
	}
}
