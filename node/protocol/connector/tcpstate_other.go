//go:build !linux

package connector

import "net"

// readTCPState always reports an unknown state on this platform. TCP keep-alive detects a dead
// connection shortly after the client's first attempt to reconnect.
func readTCPState(net.Conn) (TCPState, bool) { return TCPState{}, false }

// limitProbeInterval has no effect on this platform.
func limitProbeInterval(net.Conn) {}
