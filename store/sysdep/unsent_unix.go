//go:build linux || darwin

package sysdep

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// LimitUnsent limits the unsent bytes that the kernel buffers for a TCP connection. Bytes in flight are not limited.
// It has no effect on any other connection.
func LimitUnsent(nc net.Conn, bytes int) { SetTCPOption(nc, unix.TCP_NOTSENT_LOWAT, bytes) }

// SetTCPOption sets a socket option. It ignores errors, because the connection also works with the
// kernel's default.
func SetTCPOption(nc net.Conn, option, value int) {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, option, value)
	})
}
