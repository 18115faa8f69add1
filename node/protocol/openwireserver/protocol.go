package openwireserver

import (
	"cmp"
	"hash/maphash"
	"time"

	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// Config configures the OpenWire protocol. The zero value of a field selects its default.
type Config struct {
	// BrokerID identifies the cluster to clients and is the same on all nodes. The default is
	// "baton".
	BrokerID string
	// Version is the software version reported to clients.
	Version string
}

// Protocol implements [connector.Protocol] for OpenWire.
type Protocol struct {
	cfg  Config
	seed maphash.Seed

	transacted connectionSet // transacted connections, whose consumers skip probing after a reconnect
}

// New returns the protocol for a [connector.Listener].
func New(c Config) *Protocol {
	c.BrokerID, c.Version = cmp.Or(c.BrokerID, "baton"), cmp.Or(c.Version, "1")
	return &Protocol{cfg: c, seed: maphash.MakeSeed()}
}

// NewHandler implements [connector.Protocol].
func (p *Protocol) NewHandler(shared *connector.Conn) connector.Handler {
	c := &conn{Conn: shared, p: p, consumers: map[openwire.ConsumerID]*consumer{}, windows: map[openwire.ProducerID]bool{},
		advisoryConsumers: map[openwire.ConsumerID]func(){}, tagOffset: time.Now().UnixMicro()}
	c.dec = openwire.NewDecoder(c)
	c.dec.SetLimiter(c.BodyMemory())
	return c
}

// RejectionFrame implements [connector.Protocol]. It returns nil, because a client retries if the
// socket is closed without an error.
func (p *Protocol) RejectionFrame(string) []byte { return nil }
