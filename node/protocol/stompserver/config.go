package stompserver

import (
	"cmp"
	"time"

	"baton/node/protocol/stomp"
)

// Config of the protocol. The zero value of a field means its default.
type Config struct {
	Limits         stomp.Limits  // of frames after CONNECT
	HeartBeatFloor time.Duration // never more often than this; 100 ms
	HeartBeatGrace float64       // silence is a fault after interval times this, which is at least 1; 2
	Prefetch       int           // if the client names none; 1000
	BrokerID       string        // the value of [stomp.HeaderBrokerID]; "" means unknown
}

// Protocol implements connector.Protocol.
type Protocol struct{ cfg Config }

// New returns a protocol for a connector.Listener.
func New(c Config) *Protocol {
	c.Limits = c.Limits.WithDefaults()
	c.HeartBeatFloor, c.HeartBeatGrace = cmp.Or(c.HeartBeatFloor, 100*time.Millisecond), max(cmp.Or(c.HeartBeatGrace, 2), 1)
	c.Prefetch = cmp.Or(c.Prefetch, 1000)
	return &Protocol{c}
}
