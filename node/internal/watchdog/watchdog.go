// Package watchdog cuts off the clients of a leader whose process is stopped, by SIGSTOP,
// ctrl+z or a debugger, once another node serves.
//
// The kernel keeps the connections of a stopped process alive and accepts new ones for it,
// so a client without heart-beats would wait for ever. Only another process can help: the
// watchdog is a child of the leader. It holds none of its sockets, so they cost nothing more
// and close at once if the leader dies; when its time comes it borrows them with
// pidfd_getfd(2), of Linux 5.6. No safety rests on it: a deposed leader gets no quorum.
package watchdog

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"
)

// Config says what a watchdog looks at.
type Config struct {
	Own    []netip.AddrPort // where the leader listens for clients
	Others []string         // host:port where each other node does for STOMP while it serves, and only then
}

// ErrUnavailable means that this system has no watchdogs, or does not allow them.
var ErrUnavailable = errors.New("no watchdog on this system")

// ExitUnavailable is the exit code that says so (EX_UNAVAILABLE of sysexits.h). With any
// other a watchdog has crashed, and the next one may work.
const ExitUnavailable = 69

const (
	lookEvery    = 100 * time.Millisecond
	probeTimeout = 500 * time.Millisecond
)

// processName is the whole command line of a watchdog.
const processName = "baton-watchdog"

// Called tells whether a command line is that of a process which Run has started.
func Called(args []string) bool { return len(args) == 1 && args[0] == processName }

// isOwn tells whether a socket with this local address is for clients.
func (c Config) isOwn(local netip.AddrPort) bool {
	return slices.ContainsFunc(c.Own, func(own netip.AddrPort) bool {
		ip := own.Addr().Unmap().WithZone("")
		return own.Port() == local.Port() && (ip.IsUnspecified() || ip == local.Addr().Unmap())
	})
}

// anotherServes tells whether one of the others does.
func (c Config) anotherServes() bool {
	open := make(chan bool, len(c.Others))
	for _, address := range c.Others {
		go func() { open <- serves(address) }()
	}
	for range c.Others {
		if <-open {
			return true
		}
	}
	return false
}

// serves tells whether a node answers at its port for STOMP. That a connection is accepted
// says too little: a proxy does that, and the kernel for another process that is stopped.
// The question needs no login and no certificate, for it is refused with and without TLS.
func serves(address string) bool {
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
