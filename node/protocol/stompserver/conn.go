package stompserver

import (
	"errors"
	"sync/atomic"

	"baton/node/broker/destination"
	"baton/node/broker/schedule"
	"baton/node/internal/panics"
	"baton/node/protocol/connector"
	"baton/node/protocol/stomp"
)

// conn handles one STOMP connection. Only the connection's reader uses its fields, except version
// and aliases.
type conn struct {
	*connector.Conn
	cfg *Config
	dec *stomp.Decoder

	version   atomic.Uint32 // negotiated stomp.Version, set by CONNECT
	connected bool
	shovel    bool // the client uses the shovel extension

	consumers []*consumer          // sorted by consumer.number
	byID      map[string]*consumer // consumers that have a subscription ID
	lastSub   uint64
	own       ownNames                  // safe for concurrent use
	headers   []headerField             // buffer reused for each SEND
	to        []destination.Destination // buffer reused for each SEND and SUBSCRIBE
	plan      schedule.Plan             // schedule of the latest SEND
}

// NewHandler implements [connector.Protocol].
func (p *Protocol) Attach(shared *connector.Conn) connector.Handler {
	c := &conn{Conn: shared, cfg: &p.cfg, byID: map[string]*consumer{}}
	c.dec = stomp.NewDecoder(c, stomp.ConnectLimits())
	c.dec.Share(c.Room())
	return c
}

// RejectionFrame implements [connector.Protocol].
func (p *Protocol) Refusal(why string) []byte { return appendError(nil, stomp.V10, why, "") }

func (c *conn) v() stomp.Version { return stomp.Version(c.version.Load()) }

// Protocol implements [connector.Handler].
func (c *conn) Protocol() string { return "STOMP " + c.v().String() }

// AppendHeartbeat implements [connector.Handler].
func (c *conn) AppendBeat(b []byte) []byte { return append(b, '\n') }

// AppendDisconnectError implements [connector.Handler].
func (c *conn) AppendFarewell(b []byte, why string) []byte { return appendError(b, c.v(), why, "") }

// ServeClient implements [connector.Handler].
func (c *conn) ServeClient() error {
	defer c.dec.Release()
	for {
		f, err := panics.Parse((*stomp.Decoder).Next, c.dec)
		if err == nil {
			err = c.handle(f)
		} else if errors.Is(err, stomp.ErrMalformed) || errors.Is(err, stomp.ErrTooLarge) {
			f, err = nil, refuseFatally("%s", err)
		}
		switch {
		case err == nil:
			continue
		case errors.Is(err, connector.ErrGone):
			return nil
		}
		if r, ok := errors.AsType[*connector.Refused](err); ok {
			err = refuseFatally("%s", r)
		}
		var no *refusal
		if !errors.As(err, &no) {
			return err
		}
		receipt := ""
		if f != nil {
			receipt = f.Get("receipt")
		}
		c.sendRefusal(no, receipt)
		if no.fatal {
			c.Config().Logger.Debug("client refused", "remote", c.Host, "error", no.text)
			return nil
		}
	}
}

func (c *conn) sendRefusal(no *refusal, receipt string) {
	c.Denied(no.denial)
	c.Write(func(b []byte) []byte { return appendRefusal(b, c.v(), no, receipt) })
}

func (c *conn) sendReceipt(id string) {
	if id == "" {
		return
	}
	c.Confirmed(1, false)
	c.Write(func(b []byte) []byte { return appendReceipt(b, c.v(), id) })
}
