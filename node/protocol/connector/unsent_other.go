//go:build !linux && !darwin

package connector

import "net"

// boundUnsent bounds all that the kernel holds for a client.
func boundUnsent(nc net.Conn) {
	if tcp, ok := nc.(*net.TCPConn); ok {
		_ = tcp.SetWriteBuffer(unsentMax)
	}
}
