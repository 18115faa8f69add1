//go:build !linux

package connector

import "net"

// peerOf knows nothing: TCP's keep-alive finds out who is gone, a moment after
// the client has come back for the first time.
func peerOf(net.Conn) (Peer, bool) { return Peer{}, false }
