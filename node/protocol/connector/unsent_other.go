//go:build !linux && !darwin

package connector

import "net"

// limitUnsent limits the size of the socket's send buffer to unsentMax bytes.
func limitUnsent(nc net.Conn) {
	if tcp, ok := nc.(*net.TCPConn); ok {
		_ = tcp.SetWriteBuffer(unsentMax)
	}
}
