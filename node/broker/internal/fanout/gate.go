package fanout

import (
	"sync"
	"sync/atomic"

	"baton/node/broker/internal/dispatch"
	"baton/node/broker/internal/settings"
)

// A Gate admits messages to the queues of a hub. It is safe for concurrent use.
type Gate struct {
	hub      *dispatch.Hub
	unrouted atomic.Uint64 // messages dropped by forward-only routes
	routers  sync.Pool     // unused routers of commits
}

// NewGate returns the gate for a hub.
func NewGate(h *dispatch.Hub) *Gate { return &Gate{hub: h} }

// ReadStats sets the fields of stats that describe routes.
func (g *Gate) ReadStats(stats *settings.Stats) {
	stats.Unrouted = g.unrouted.Load()
}
