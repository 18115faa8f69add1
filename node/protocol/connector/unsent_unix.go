//go:build linux || darwin

package connector

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// limitUnsent caps the unsent data in the kernel's socket buffer at unsentMax bytes. Bytes in
// flight are not limited.
func limitUnsent(nc net.Conn) {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := sc.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // best effort: a failure only enlarges the kernel's buffer
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentMax)
		})
	}
}
