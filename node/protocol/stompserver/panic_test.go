package stompserver_test

import (
	"net"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
	"baton/store/record"
)

// liar is a connection that says it has read more than there is room for, once
// the client has sent something.
type liar struct{ net.Conn }

func (l liar) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if err == nil {
		n = len(p) + 1
	}
	return n, err
}

type liars struct{ net.Listener }

func (l liars) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return liar{nc}, err
}

// TestPanicOfAParser: a panic that touched a connection alone ends that one.
func TestPanicOfAParser(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s, err := newServer(config{Listener: liars{ln}, Config: connector.Config{Broker: brokertest.NewLog().Broker(t)}})
	require.NoError(t, err)
	go s.Serve()
	defer s.Close("end of test")
	for n := range 3 {
		nc, err := net.Dial("tcp", ln.Addr().String())
		require.NoError(t, err)
		defer nc.Close()
		_, err = nc.Write([]byte("CONNECT\n"))
		require.NoError(t, err)
		_, err = nc.Read(make([]byte, 1))
		require.Error(t, err, "cut off, and the next is served")
		require.EqualValues(t, n+1, s.Stats().Panics)
	}
}

type panicking struct{ *brokertest.Log }

func (panicking) Propose(*record.Batch, func(broker.Outcome)) { panic("injected") }

// TestPanicInTheBroker ends a process of its own: a panic where all clients work
// must not leave a leader that is half whole.
func TestPanicInTheBroker(t *testing.T) {
	if os.Getenv("BATON_TEST_PANIC") != "" {
		log := brokertest.NewLog()
		b := log.Broker(t, func(c *broker.Config) { c.Proposer = panicking{log} })
		_, address := startServer(t, log, func(c *config) { c.Broker = b })
		dial(t, address, "1.2").publish("q", "hello")
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestPanicInTheBroker$")
	cmd.Env = append(os.Environ(), "BATON_TEST_PANIC=1")
	out, err := cmd.CombinedOutput()
	require.Error(t, err)
	require.Equal(t, 2, cmd.ProcessState.ExitCode())
	require.Contains(t, string(out), "injected: it was changing what others share, so this process ends")
}
