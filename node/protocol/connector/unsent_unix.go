//go:build linux || darwin

package connector

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// limitUnsent caps the unsent data in the kernel's socket buffer at unsentMax bytes. Bytes in
// flight are not limited.
func limitUnsent(nc net.Conn) { setTCPOption(nc, unix.TCP_NOTSENT_LOWAT, unsentMax) }

// setTCPOption sets a socket option. It ignores errors, because the connection also works with the
// kernel's default.
func setTCPOption(nc net.Conn, option, value int) {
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
