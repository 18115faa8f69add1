//go:build !linux && !darwin

package sysdep

import "net"

// LimitUnsent sets the size of a TCP connection's send buffer. It has no effect on any other connection.
func LimitUnsent(nc net.Conn, bytes int) {
	if tcp, ok := nc.(*net.TCPConn); ok {
		_ = tcp.SetWriteBuffer(bytes)
	}
}
