package openwireserver

import (
	"cmp"
	"hash/maphash"
	"time"

	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// Config of the protocol. The zero value of a field means its default.
type Config struct {
	// BrokerID is what clients know the cluster by, whoever leads it; "baton".
	BrokerID string
	// Version of this program, for people.
	Version string
}

// Protocol implements connector.Protocol.
type Protocol struct {
	cfg  Config
	seed maphash.Seed

	transacted connectionSet // connections whose consumers must not probe
}

// New returns a protocol for a connector.Listener.
func New(c Config) *Protocol {
	c.BrokerID, c.Version = cmp.Or(c.BrokerID, "baton"), cmp.Or(c.Version, "1")
	return &Protocol{cfg: c, seed: maphash.MakeSeed()}
}

// Attach implements connector.Protocol.
func (p *Protocol) Attach(shared *connector.Conn) connector.Handler {
	c := &conn{Conn: shared, p: p, consumers: map[openwire.ConsumerID]*consumer{}, windows: map[openwire.ProducerID]bool{},
		watchers: map[openwire.ConsumerID]func(){}, base: time.Now().UnixMicro()}
	c.dec = openwire.NewDecoder(c)
	c.dec.Share(c.Room())
	return c
}

// Refusal implements connector.Protocol. Who is told nothing tries again.
func (p *Protocol) Refusal(string) []byte { return nil }
