package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

// TestPythonExampleLeavesFrozenNodes runs the producer against nodes that freeze at three points: before the handshake,
// during a send that exceeds the socket buffers, and before the producer closes its connection.
// One further node closes the connection, which the producer must notice without heartbeats.
func TestPythonExampleLeavesFrozenNodes(t *testing.T) {
	batontest.Long(t, "waits for the timeouts of the example")
	t.Parallel()
	credentials := newExampleCredentials(t)
	certificate, err := tls.LoadX509KeyPair(credentials.path("n1/tls.crt"), credentials.path("n1/tls.key"))
	require.NoError(t, err)
	// Real nodes send no session tickets either. stomp.py 8 can lose a frame that it sends while it reads a ticket.
	nodeTLS := &tls.Config{Certificates: []tls.Certificate{certificate}, SessionTicketsDisabled: true}

	// The variants mostly wait, so they share one of the slots for parallel tests.
	var variants sync.WaitGroup
	defer variants.Wait()
	for name, prepare := range map[string]func(*testing.T) example{"Debian": pythonExample, "PyPI": pyPIExample} {
		for transport, config := range map[string]*tls.Config{"TCP": nil, "TLS": nodeTLS} {
			variants.Go(func() {
				t.Run(name+" "+transport, func(t *testing.T) {
					e := prepare(t)
					if config != nil {
						e.env = append(e.env, credentials.passwordEnv()...)
					}
					nodes := []string{
						freezingNode(t, config, func(net.Conn) {}),
						freezingNode(t, config, func(conn net.Conn) { acceptLogin(conn, "2000,2000") }),
						freezingNode(t, config, closeAfterSend),
						freezingNode(t, config, confirmOneSend),
					}
					line := strings.Repeat("x", 16<<20) + "\n"
					var stderr strings.Builder
					producer := e.command("produce")
					cmd := exec.CommandContext(within(t), producer.Path, producer.Args[1:]...)
					cmd.Env = slices.Concat(os.Environ(), e.env, []string{"BROKERS=" + strings.Join(nodes, ",")})
					cmd.Stdin, cmd.Stderr = strings.NewReader(line), &stderr
					out, err := cmd.Output()
					require.NoError(t, err, "%s", &stderr)
					require.Equal(t, len("confirmed "+line), len(out), "%s", &stderr)
					require.NotContains(t, stderr.String(), nodes[2]+": Empty", "the producer waited on a closed connection")
				})
			})
		}
	}
}

// A node refuses an oversized frame, and closes the connection while the producer is still sending it.
func TestPythonExampleReportsARefusalDuringASend(t *testing.T) {
	batontest.Long(t, "runs Python")
	t.Parallel()
	node := freezingNode(t, nil, func(conn net.Conn) {
		_, _ = acceptLogin(conn, "0,0").ReadString('x') // the client reconnects after an error
		_, _ = io.WriteString(conn, "ERROR\nmessage:too large\n\n\x00")
		_ = conn.(*net.TCPConn).CloseWrite()
	})
	pyPIExample(t).requireFailure(t, strings.Repeat("x", 32<<20)+"\n", "refused: too large", "BROKERS="+node)
}

// freezingNode returns the address of a server that calls serve for each connection. Afterwards, it neither reads
// nor writes, and keeps the connection open until the test ends. config is nil for a server without TLS.
func freezingNode(t *testing.T, config *tls.Config, serve func(net.Conn)) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { conn.Close() })
			if config == nil {
				go serve(conn)
			} else {
				go serve(tls.Server(conn, config))
			}
		}
	}()
	return listener.Addr().String()
}

// acceptLogin answers the first frame, and returns the reader for the following ones.
func acceptLogin(conn net.Conn, heartbeats string) *bufio.Reader {
	frames := bufio.NewReader(conn)
	if _, err := frames.ReadString(0); err == nil {
		_, _ = io.WriteString(conn, "CONNECTED\nversion:1.2\nheart-beat:"+heartbeats+"\n\n\x00") // the client reconnects after an error
	}
	return frames
}

func closeAfterSend(conn net.Conn) {
	_, _ = acceptLogin(conn, "0,0").ReadString(0) // an error also ends the connection
	conn.Close()
}

var receiptHeader = regexp.MustCompile(`\nreceipt:(.*)\n`)

// confirmOneSend disables heartbeats, so that the client waits for a busy machine.
func confirmOneSend(conn net.Conn) {
	send, err := acceptLogin(conn, "0,0").ReadString(0)
	if receipt := receiptHeader.FindStringSubmatch(send); err == nil && receipt != nil {
		_, _ = io.WriteString(conn, "RECEIPT\nreceipt-id:"+receipt[1]+"\n\n\x00") // the client resends after an error
	}
}
