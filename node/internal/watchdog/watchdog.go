// Package watchdog disconnects the clients of a stopped leader process once another node serves.
// SIGSTOP, Ctrl+Z and debuggers stop a process in this way.
//
// The kernel keeps a stopped process's connections open and accepts new ones, so a client without
// heartbeats would wait forever. The watchdog is a child process of the leader. It holds none of
// the leader's sockets, so they still close at once if the leader dies. When needed, it duplicates
// them with pidfd_getfd(2), which requires Linux 5.6 and ptrace rights. Safety does not depend on
// the watchdog, because a stale leader cannot reach a quorum.
package watchdog

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"
)

// Config lists the addresses that a watchdog needs.
type Config struct {
	Own    []netip.AddrPort // the leader's client listeners
	Others []string         // STOMP addresses of the other nodes, as IP:port
}

// ErrUnavailable means that the operating system does not support or permit a watchdog.
var ErrUnavailable = errors.New("the watchdog is not supported on this system")

// ExitUnavailable is the watchdog's exit code for [ErrUnavailable] (EX_UNAVAILABLE in sysexits.h).
// Any other failure is a crash, after which a restart may succeed.
const ExitUnavailable = 69

const (
	pollInterval = 100 * time.Millisecond
	probeTimeout = 500 * time.Millisecond
)

// processName is the complete command line of a watchdog process.
const processName = "baton-watchdog"

// IsWatchdogProcess reports whether args is the command line of a process that [Run] started.
func IsWatchdogProcess(args []string) bool { return len(args) == 1 && args[0] == processName }

// isOwn reports whether a socket with this local address belongs to a client listener.
func (c Config) isOwn(local netip.AddrPort) bool {
	return slices.ContainsFunc(c.Own, func(own netip.AddrPort) bool {
		ip := own.Addr().Unmap().WithZone("")
		return own.Port() == local.Port() && (ip.IsUnspecified() || ip == local.Addr().Unmap())
	})
}

// anotherServes reports whether any other node serves clients.
func (c Config) anotherServes() bool {
	open := make(chan bool, len(c.Others))
	for _, address := range c.Others {
		go func() { open <- respondsToSTOMP(address) }()
	}
	for range c.Others {
		if <-open {
			return true
		}
	}
	return false
}

// respondsToSTOMP reports whether a node responds on its STOMP port. An accepted connection is not
// enough, because proxies and stopped processes also accept connections. The probe needs no
// credentials, because a serving node rejects it with an ERROR frame, with or without TLS.
func respondsToSTOMP(address string) bool {
	const question, refusal = "DISCONNECT\n\n\x00", "ERROR\n"
	conn, err := net.DialTimeout("tcp", address, probeTimeout)
	if err != nil {
		return false
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(probeTimeout))
	if _, err := io.WriteString(conn, question); err != nil {
		return false
	}
	answer, _ := io.ReadAll(io.LimitReader(conn, int64(len(refusal))))
	return string(answer) == refusal
}
