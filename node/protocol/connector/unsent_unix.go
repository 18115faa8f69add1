//go:build linux || darwin

package connector

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// limitUnsent limits the bytes that the kernel buffers but cannot send yet to unsentMax. Bytes in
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
