// Package load generates STOMP traffic at a fixed rate and records every message in a
// [ledger.Ledger]. Each producer and each consumer uses its own failover client, like a separate
// application.
//
// A producer waits for each receipt before it sends the next message. If the connection fails
// first, the producer resends the message with the same deduplication ID, so any duplicate is the
// broker's fault. Each producer sends to one queue. Message order is checked only for queues with a
// single consumer.
//
// A load runs one runProducer goroutine per producer, one runSample goroutine, and the goroutines
// of the clients. Close stops all of them.
package load

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"time"
)

// Config configures a [Load]. Addresses is required.
type Config struct {
	Addresses []string // STOMP addresses of the nodes
	Login     string
	Passcode  string
	TLS       *tls.Config // TLS settings of the clients; nil disables TLS

	Rate      float64  // total messages per second; 0 pauses the producers
	Producers int      // number of producers; default 4
	Window    int      // maximum number of unconfirmed sends per producer; default 1
	Consumers int      // number of consumers, assigned to the queues round-robin; default 1 per queue
	Queues    []string // queue names, assigned to the producers round-robin; default demo.orders
	BodySize  int      // body size in bytes; default 256
	Prefetch  int      // prefetch limit of each consumer; default 100
	// PauseLastQueue pauses the consumers of the last queue for up to 15 s in every 25 s, so that its
	// depth rises and falls. The first pause begins with the load.
	PauseLastQueue bool

	// OnReceipt, if not nil, is called for each confirmed send. It receives the time at which the
	// producer connected and the time of the confirmation.
	OnReceipt func(connectedAt, at time.Time)
	Logger    *slog.Logger
}

const (
	bodyMax      = 16 << 20
	producersMax = 1024
)

func (c Config) withDefaults() Config {
	if c.Producers <= 0 {
		c.Producers = 4
	}
	c.Window = max(c.Window, 1)
	if len(c.Queues) == 0 {
		c.Queues = []string{"demo.orders"}
	}
	if c.Consumers <= 0 {
		c.Consumers = len(c.Queues)
	}
	if c.BodySize <= 0 {
		c.BodySize = 256
	}
	if c.Prefetch <= 0 {
		c.Prefetch = 100
	}
	if c.OnReceipt == nil {
		c.OnReceipt = func(time.Time, time.Time) {}
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Validate returns an error if the configuration is invalid.
func (c Config) Validate() error {
	switch {
	case math.IsNaN(c.Rate):
		return fmt.Errorf("message rate %v must be a number", c.Rate)
	case c.Rate < 0:
		return fmt.Errorf("message rate %v must not be negative", c.Rate)
	case c.BodySize > bodyMax:
		return fmt.Errorf("message size of %d bytes exceeds the limit of %d", c.BodySize, bodyMax)
	case c.Producers > producersMax || c.Consumers > producersMax:
		return fmt.Errorf("the number of producers or consumers exceeds the limit of %d", producersMax)
	case c.Consumers > 0 && c.Consumers < len(c.Queues):
		return fmt.Errorf("%d consumers cannot drain %d queues; use at least one consumer per queue", c.Consumers, len(c.Queues))
	}
	for _, q := range c.Queues {
		if q == "" || strings.ContainsAny(q, "/,*>\n\r\x00") {
			return fmt.Errorf("%q is not a valid queue name", q)
		}
	}
	return nil
}
