package adminapi

import (
	"context"
	"errors"
	"fmt"
	"time"

	"baton/node/internal/host"
	"baton/zkclient/resolver"
)

// Startup describes a node that has not opened its store yet. Such a node has no [Status], because it does not know
// its log. It answers with [CodeStarting] instead, which no version of a client can mistake for an empty log.
type Startup struct {
	Node string `json:"node"`
	// Replicas is the number of members, as far as the node knows it without its store.
	Replicas int `json:"replicas"`
	// RebuildPercent is the share of the log that the index covers, from 0 to 99. It is nil unless the node is
	// applying its log to the index.
	RebuildPercent *int `json:"rebuild_percent,omitempty"`
}

// Activity returns what the node is doing, such as "rebuilding its index (43%)".
func (s *Startup) Activity() string {
	if s.RebuildPercent == nil {
		return "opening its store"
	}
	return fmt.Sprintf("rebuilding its index (%d%%)", *s.RebuildPercent)
}

// String returns a sentence such as "n2 is starting: opening its store".
func (s *Startup) String() string { return s.Node + " is starting: " + s.Activity() }

// StartupOf returns the state of the starting node that has caused err. It returns nil for any other error.
func StartupOf(err error) *Startup {
	e, ok := errors.AsType[*Error](err)
	if !ok || e.Code != CodeStarting {
		return nil
	}
	return e.Startup
}

// acceptTimeout limits the connection attempt of [AcceptsConnections].
const acceptTimeout = 3 * time.Second

// AcceptsConnections reports whether a TCP connection to an admin address succeeds. It sends no data. A nil network
// means that of the operating system.
//
// An address that accepts connections but does not respond belongs to a frozen node, to a node whose disk hangs, to an
// earlier version that is opening its store, or to a proxy.
func AcceptsConnections(ctx context.Context, network resolver.Network, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, acceptTimeout)
	defer cancel()
	dial := host.PinLocalhost(resolver.OrSystem(network).Dial)
	conn, err := dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}
