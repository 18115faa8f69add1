package stompserver

import (
	"cmp"

	"baton/node/protocol/stomp"
)

// Config configures the STOMP protocol. The zero value of a field selects its default.
type Config struct {
	Limits         stomp.Limits // limits for frames after CONNECT
	HeartBeatGrace float64      // read timeout as a multiple of the heartbeat interval; at least 1, default 2
	Prefetch       int          // used if SUBSCRIBE specifies no prefetch; default 1000
	BrokerID       string       // the value of [stomp.HeaderBrokerID]; "" means unknown
}

// Protocol implements [connector.Protocol] for STOMP.
type Protocol struct{ cfg Config }

// New returns the protocol for a [connector.Listener].
func New(c Config) *Protocol {
	c.Limits = c.Limits.WithDefaults()
	c.HeartBeatGrace = max(cmp.Or(c.HeartBeatGrace, 2), 1)
	c.Prefetch = cmp.Or(c.Prefetch, 1000)
	return &Protocol{c}
}
