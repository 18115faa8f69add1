package nodetest_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/nodetest"
)

// testDNS is the name server of this test process. It resolves the names in `known` to 127.0.0.1.
var testDNS struct {
	known sync.Map // keyed by the first label of a name
	down  atomic.Bool
}

func init() {
	net.DefaultResolver = &net.Resolver{
		PreferGo: true,
		Dial: func(context.Context, string, string) (net.Conn, error) {
			if testDNS.down.Load() {
				return nil, errors.New("the name server is down")
			}
			client, server := net.Pipe()
			go answerDNSQuery(server)
			return client, nil
		},
	}
}

// answerDNSQuery answers one query in the TCP format of RFC 1035.
func answerDNSQuery(conn net.Conn) {
	defer conn.Close()
	var size uint16
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return
	}
	query := make([]byte, size)
	if _, err := io.ReadFull(conn, query); err != nil {
		return
	}
	const header, typeA, nxdomain = 12, 1, 3
	question := query[header : header+bytes.IndexByte(query[header:], 0)+5]
	reply := append([]byte{query[0], query[1], 0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, question...)
	if _, ok := testDNS.known.Load(string(question[1 : 1+question[0]])); !ok {
		reply[3] |= nxdomain
	} else if question[len(question)-3] == typeA {
		reply[7] = 1
		reply = append(reply, 0xc0, header, 0, typeA, 0, 1, 0, 0, 0, 1, 0, 4, 127, 0, 0, 1)
	}
	conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...))
}

func withHostName(label, address string) string {
	return strings.Replace(address, "127.0.0.1", label+".test", 1)
}

// The nodes start before ZooKeeper's name exists. Failover then works without a name server,
// although no node has dialed the new leader before.
func TestFailoverWithoutDNS(t *testing.T) {
	// Real time: the in-memory network has no host names.
	c := nodetest.New(t, nodetest.Config{
		Links: true,
		Edit: func(cfg *node.Config) {
			testDNS.known.Store(cfg.ID, true)
			cfg.ZK = []string{withHostName("zk", cfg.ZK[0])}
			cfg.ReplVia = nil
			cfg.Advertise[listener.Repl] = withHostName(cfg.ID, cfg.Listen[listener.Repl])
		},
	})
	c.StartNodes("n1", "n2", "n3")
	testDNS.known.Store("zk", true)
	leader := c.Healthy()
	traffic := c.Traffic("orders")
	traffic.Send(3)
	testDNS.down.Store(true)
	defer testDNS.down.Store(false)
	c.Stop(leader)
	c.StopZooKeeper()
	c.StartZooKeeper()
	traffic.Send(3)
	traffic.ExactlyOnce()
}

// onWrite calls a function with each log line.
type onWrite func(line string)

func (f onWrite) Write(b []byte) (int, error) {
	f(string(b))
	return len(b), nil
}

func TestWaitForNames(t *testing.T) {
	// wait calls onWarning when the node logs that it waits for a name.
	wait := func(ctx context.Context, listen string, onWarning func()) error {
		return node.WaitForNames(ctx, node.Config{
			ID:      "n1",
			DataDir: t.TempDir(),
			ZK:      []string{"127.0.0.1:1"},
			Listen:  listener.Addresses{listener.Repl: listen},
			Plain:   []string{"repl"},
			Token:   "0123456789abcdef0123456789abcdef",
			Logger: slog.New(slog.NewTextHandler(onWrite(func(line string) {
				if strings.Contains(line, "waiting for host name to resolve") {
					onWarning()
				}
			}), nil)),
		})
	}
	require.NoError(t, wait(t.Context(), "late.test:1", func() { testDNS.known.Store("late", true) }))
	ctx, stop := context.WithCancel(t.Context())
	require.ErrorIs(t, wait(ctx, "never.test:1", stop), context.Canceled)
	err := wait(t.Context(), "10.0.0.256:1", t.Fail)
	require.ErrorIs(t, err, node.ErrConfig)
	require.ErrorContains(t, err, `invalid --listen-repl: "10.0.0.256" is not a valid host name or IP address`)
}

func TestAdminTimeoutNamesUnresolvedHost(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	_, err := (&adminapi.Client{Address: "unknown.test:1"}).Status(ctx)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.ErrorContains(t, err, "DNS lookup of unknown.test")
}
