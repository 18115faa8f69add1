package stompserver_test

import (
	"net"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
	"baton/store/record"
)

// overreadingConn reports more bytes than the buffer holds, which makes a decoder panic.
type overreadingConn struct{ net.Conn }

func (l overreadingConn) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if err == nil {
		n = len(p) + 1
	}
	return n, err
}

type overreadingListener struct{ net.Listener }

func (l overreadingListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return overreadingConn{nc}, err
}

func TestPanicInDecoderEndsConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ln := memnet.Listen(t)
		s, err := newServer(config{
			Listener: overreadingListener{ln},
			Config:   connector.Config{Broker: brokertest.NewLog().Broker(t)},
		})
		require.NoError(t, err)
		go s.Serve()
		defer s.Close("end of test")
		for n := range 3 {
			nc, err := memnet.Dial(t, ln.Addr().String())
			require.NoError(t, err)
			defer nc.Close()
			_, err = nc.Write([]byte("CONNECT\n"))
			require.NoError(t, err)
			_, err = nc.Read(make([]byte, 1))
			require.Error(t, err, "the connection is closed")
			require.EqualValues(t, n+1, s.Stats().Panics)
		}
	})
}

type panickingProposer struct{ *brokertest.Log }

func (panickingProposer) Propose(*record.Batch, func(broker.Outcome)) { panic("injected") }

// TestPanicInBrokerEndsProcess runs in a child process. The batch is proposed from a callback of
// the decoder, where the panic must not be taken for a panic in a parser.
func TestPanicInBrokerEndsProcess(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		if os.Getenv("BATON_TEST_PANIC") != "" {
			log := brokertest.NewLog()
			b := log.Broker(t, func(c *broker.Config) { c.Proposer = panickingProposer{log} })
			_, address := startServer(t, log, func(c *config) { c.Broker = b })
			dial(t, address, "1.2").publish("q", "hello")
			return
		}
		cmd := exec.Command(os.Args[0], "-test.run=^TestPanicInBrokerEndsProcess$")
		cmd.Env = append(os.Environ(), "BATON_TEST_PANIC=1")
		out, err := cmd.CombinedOutput()
		require.Error(t, err)
		require.Equal(t, 2, cmd.ProcessState.ExitCode())
		require.Contains(t, string(out), "injected: the process exits")
	})
}
