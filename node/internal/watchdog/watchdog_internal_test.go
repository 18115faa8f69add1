package watchdog

import (
	"bufio"
	"io"
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProbeRequiresSTOMPResponse(t *testing.T) {
	listen := func() net.Listener {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { ln.Close() })
		return ln
	}
	answers := func(answer string) string {
		ln := listen()
		go func() {
			if conn, err := ln.Accept(); err == nil {
				bufio.NewReader(conn).ReadString(0)
				io.WriteString(conn, answer)
				conn.Close()
			}
		}()
		return ln.Addr().String()
	}
	stopped, proxy, stranger := listen().Addr().String(), answers(""), answers("HTTP/1.1 400 Bad Request\r\n")
	require.False(t, Config{Others: []string{stopped, proxy, stranger}}.anotherServes())
	require.True(t, Config{Others: []string{stopped, answers("ERROR\n\n\x00")}}.anotherServes())
}

func TestClientSocketSelection(t *testing.T) {
	at := netip.MustParseAddrPort
	cfg := Config{Own: []netip.AddrPort{at("[::]:61613"), at("10.0.0.1:61616")}}
	for local, own := range map[string]bool{
		"10.0.0.2:61613": true, "[::1]:61613": true, "[::ffff:10.0.0.1]:61616": true,
		"10.0.0.2:61616": false, "10.0.0.1:61619": false,
	} {
		require.Equal(t, own, cfg.isOwn(at(local)), local)
	}
}
