//go:build linux || darwin

package connector

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// boundUnsent keeps the kernel from taking more than unsentMax bytes that it
// cannot send yet, because the client does not read. How much may be on its way
// through the network is not bounded by this.
func boundUnsent(nc net.Conn) {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := sc.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // without it more is lost with a client, nothing else
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentMax)
		})
	}
}
