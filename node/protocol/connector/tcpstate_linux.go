package connector

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"baton/store/sysdep"
)

// TCP states in the Linux kernel.
const (
	tcpClose     = 7 // TCP_CLOSE, after a reset
	tcpCloseWait = 8 // TCP_CLOSE_WAIT
)

// readTCPState reads the socket's TCP_INFO. known is false if that is unavailable.
func readTCPState(nc net.Conn) (state TCPState, known bool) {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return state, false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return state, false
	}
	var info *unix.TCPInfo
	var infoErr error
	err = raw.Control(func(fd uintptr) {
		info, infoErr = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	})
	if err != nil || infoErr != nil {
		return state, false
	}

	state.Idle = time.Duration(min(info.Last_ack_recv, info.Last_data_recv)) * time.Millisecond
	state.Closed = info.State == tcpCloseWait || info.State == tcpClose
	state.Pending = info.Unacked > 0 || info.Notsent_bytes > 0
	state.Unanswered = int(info.Probes)
	// Retransmits also counts the segments that a host has answered but had no memory for.
	ackedSinceLastSend := info.Last_data_sent >= info.Last_ack_recv // both fields are ages
	if !ackedSinceLastSend {
		state.Unanswered = max(state.Unanswered, int(info.Retransmits))
	}
	return state, true
}

// limitProbeInterval makes the kernel retransmit, and probe a full receive window, at least once per
// probeInterval. Linux before 6.15 lacks the option, and lets the interval grow to two minutes.
func limitProbeInterval(nc net.Conn) {
	sysdep.SetTCPOption(nc, unix.TCP_RTO_MAX_MS, int(probeInterval.Milliseconds()))
}
