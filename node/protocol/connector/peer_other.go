//go:build !linux

package connector

import "net"

// readTCPState always reports an unknown state on this platform. TCP keep-alive detects a dead
// connection shortly after the client's first attempt to reconnect.
func peerOf(net.Conn) (Peer, bool) { return Peer{}, false }
