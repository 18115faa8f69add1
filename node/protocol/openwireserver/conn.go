package openwireserver

import (
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"baton/node/broker/destination"
	"baton/node/internal/panics"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
	"baton/store/record"
)

// conn is one client. Its fields belong to its reader, but for what is said to be fixed.
type conn struct {
	*connector.Conn
	p      *Protocol
	dec    *openwire.Decoder
	agreed openwire.Agreement       // fixed by WireFormatInfo
	client *openwire.ConnectionInfo // nil before there is one, and when the client has removed it; fixed while anything goes on
	left   bool                     // it has removed one
	base   int64                    // fixed: added to the tags of deliveries, so that a client which comes again has no number twice

	connected     time.Time   // when the client sent its ConnectionInfo
	transactional atomic.Bool // it has used a transaction on this socket; dispatchers read it

	consumers map[openwire.ConsumerID]*consumer
	watchers  map[openwire.ConsumerID]func() // consumers that hear of temporary destinations, and what ends each
	windows   map[openwire.ProducerID]bool   // those that want ProducerAcks
	work      work
	replay    replay

	to      []destination.Destination // scratch
	headers []record.HeaderField      // scratch
}

// Protocol implements connector.Handler.
func (c *conn) Protocol() string { return "OpenWire " + strconv.Itoa(c.agreed.Version) }

// AppendBeat implements connector.Handler.
func (c *conn) AppendBeat(b []byte) []byte { return openwire.Append(b, &openwire.KeepAliveInfo{}) }

// AppendFarewell implements connector.Handler.
func (c *conn) AppendFarewell(b []byte, why string) []byte {
	return openwire.Append(b, &openwire.ConnectionError{Exception: c.exception(errors.New(why))})
}

// modified says how the client reads strings in maps: NMS, which speaks version 10, in
// another way than Java.
func (c *conn) modified() bool { return c.agreed.Version == openwire.VersionMin }

// tag is that of a delivery by its number, 0 for one of an earlier connection.
func (c *conn) tag(number int64) uint64 { return uint64(max(number-c.base, 0)) }

func (c *conn) write(cmd openwire.Command) {
	c.Write(func(b []byte) []byte { return openwire.Append(b, cmd) })
}

// ServeClient implements connector.Handler.
func (c *conn) ServeClient() error {
	defer c.dec.Release()
	for {
		cmd, err := panics.Parse((*openwire.Decoder).Next, c.dec)
		var large *openwire.TooLargeError
		switch {
		case errors.As(err, &large) && c.client != nil:
			c.refuseLarge(large)
			continue
		case err != nil && c.left && !panics.InParser(err):
			return nil
		case err != nil:
			c.Config().Logger.Debug("client refused", "remote", c.Host, "error", err)
			return err
		case c.client == nil:
			err = c.greet(cmd)
		default:
			c.follow(cmd)
			err = c.handle(cmd)
		}
		switch {
		case err == nil:
		case errors.Is(err, connector.ErrGone):
			return nil
		case unanswerable(err):
			c.Config().Logger.Debug("client cut off", "remote", c.Host, "command", int(cmd.Type()), "error", err)
			return err
		default:
			c.refuse(cmd.Base(), err)
			if c.client == nil { // its login was refused
				return nil
			}
		}
	}
}

// answer answers a command that wants it.
func (c *conn) answer(cmd *openwire.BaseCommand) error {
	if cmd.ResponseRequired {
		c.write(&openwire.Response{CorrelationID: cmd.CommandID})
	}
	return nil
}

// handle does what a command asks for.
func (c *conn) handle(cmd openwire.Command) error {
	switch x := cmd.(type) {
	case *openwire.Message:
		return c.send(x)
	case *openwire.MessageAck:
		return c.settle(x)
	case *openwire.ConsumerInfo:
		return c.subscribe(x)
	case *openwire.ProducerInfo:
		return c.produce(x)
	case *openwire.TransactionInfo:
		return c.transact(x)
	case *openwire.MessagePull:
		return c.pull(x)
	case *openwire.ConsumerControl:
		return c.control(x)
	case *openwire.RemoveInfo:
		return c.remove(x)
	case *openwire.DestinationInfo:
		return c.announce(x)
	case *openwire.RemoveSubscriptionInfo:
		return c.forget(x)
	case *openwire.KeepAliveInfo:
		if x.ResponseRequired { // to answer others as well is to be answered for ever
			c.write(&openwire.KeepAliveInfo{})
		}
		return nil
	case *openwire.ShutdownInfo:
		return connector.ErrGone
	case *openwire.Response: // a failover client's answer to what nobody has asked
		return nil
	case *openwire.SessionInfo, *openwire.ConnectionControl, *openwire.ConnectionInfo:
		return c.answer(cmd.Base())
	}
	return errUnexpected
}
