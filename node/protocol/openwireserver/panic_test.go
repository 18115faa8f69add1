package openwireserver_test

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
)

// panickingListener accepts connections whose Read panics inside the decoder's call.
type panickingListener struct{ net.Listener }

func (l panickingListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return panickingConn{nc}, err
}

type panickingConn struct{ net.Conn }

func (panickingConn) Read([]byte) (int, error) { panic("injected") }

func TestPanicInDecoderEndsConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := serve(t, brokertest.NewLog(), func(_ *connector.Config, l *connector.Listener) {
			l.Listener = panickingListener{l.Listener}
		})
		for n := range 3 {
			dialRaw(t, address).wantClosed()
			require.EqualValues(t, n+1, s.Stats().Panics)
		}
	})
}
