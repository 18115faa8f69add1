package openwireserver

import (
	"errors"
	"time"

	"baton/node/broker/jms/primitive"
	"baton/node/internal/panics"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// errUnexpected ends a connection after a protocol violation.
var errUnexpected = errors.New("unexpected command")

// handleBeforeLogin handles the commands that arrive while the client is not logged in.
func (c *conn) greet(cmd openwire.Command) error {
	if c.agreed.Version == 0 {
		if x, ok := cmd.(*openwire.WireFormatInfo); ok {
			return c.negotiate(x)
		}
		return errUnexpected
	}
	switch x := cmd.(type) {
	case *openwire.ConnectionInfo:
		return c.connect(x)
	case *openwire.KeepAliveInfo, *openwire.ShutdownInfo:
		return c.handle(cmd)
	case *openwire.ConnectionControl: // a failover client sends this first after a reconnect
		return nil
	}
	if c.left { // the logout has already released the client's resources
		return c.answer(cmd.Base())
	}
	return errUnexpected
}

// frameOverhead is the number of bytes that a message frame may have in addition to its body.
const frameExtra = 1 << 20

// keepAlives is the number of keep-alives sent per inactivity timeout.
const keepAlives = 3

// handleWireFormat negotiates the wire format and sends the server's WireFormatInfo and BrokerInfo.
func (c *conn) negotiate(x *openwire.WireFormatInfo) error {
	agreed, err := panics.Parse(openwire.Agree, x)
	if panics.InParser(err) {
		return err
	}
	if err != nil {
		c.Config().Logger.Warn("client refused", "remote", c.Host, "error", err)
		return errUnexpected
	}
	c.agreed = agreed
	c.Pace.Store(int64(agreed.Inactivity / keepAlives))
	c.dec.Limit(openwire.LoginMax)
	var extensions []primitive.Entry
	if agreed.Shovel {
		extensions = append(extensions, primitive.Entry{Name: openwire.ShovelProperty, Value: true})
	}
	c.write(openwire.Answer("Baton", c.p.cfg.Version, extensions...))
	id := c.p.cfg.BrokerID
	c.write(&openwire.BrokerInfo{BrokerID: openwire.BrokerID{Value: id}, BrokerName: id})
	return nil
}

// handleConnectionInfo logs a client in.
func (c *conn) connect(x *openwire.ConnectionInfo) error {
	err := c.Enter(connector.Client{ID: x.ClientID, Login: x.UserName, Passcode: x.Password, Object: x.ConnectionID.Value})
	if err != nil {
		return err
	}
	if c.agreed.Shovel {
		c.Session.RequireReceiver()
	}
	x.Password = ""
	c.client, c.connected, c.replay, c.work = x, time.Now(), replay{}, work{}
	if x.FailoverReconnect {
		c.replay = replay{room: replayMax, open: map[openwire.TransactionID]*replayed{}, numbers: map[int32]bool{}}
	}
	c.Session.OnExpiry(c.Cut) // otherwise the client would keep requeued messages and suppress their redelivery
	c.Silence = 2 * c.agreed.Inactivity
	c.dec.Limit(int(c.Config().BodyMax) + frameExtra)
	return c.answer(&x.BaseCommand)
}

// CloseConsumers implements [connector.Handler].
func (c *conn) Left() {
	for _, co := range c.consumers {
		c.drop(co, lastUnknown)
	}
}

// lastUnknown is the LastDeliveredSequenceID with which a client reports that it does not know the
// last delivered message.
const lastUnknown = -2

// handleRemove removes a consumer, a producer, a session with its consumers, or the connection.
func (c *conn) remove(x *openwire.RemoveInfo) error {
	switch id := x.ObjectID.(type) {
	case *openwire.ConsumerID:
		c.unwatch(*id)
		if co := c.consumers[*id]; co != nil {
			c.drop(co, x.LastDeliveredSequenceID)
		}
	case *openwire.SessionID:
		for _, co := range c.consumers {
			if co.id.ConnectionID == id.ConnectionID && co.id.SessionID == id.Value {
				c.drop(co, x.LastDeliveredSequenceID)
			}
		}
		for w := range c.watchers {
			if w.ConnectionID == id.ConnectionID && w.SessionID == id.Value {
				c.unwatch(w)
			}
		}
	case *openwire.ProducerID:
		delete(c.windows, *id)
	case *openwire.ConnectionID:
		if err := c.leave(x.LastDeliveredSequenceID); err != nil {
			return err
		}
	default:
		return errUnexpected
	}
	return c.answer(&x.BaseCommand)
}

// logOut releases all resources of the client. The client then closes the socket or, in a
// connection pool, logs in again on it.
func (c *conn) leave(last int64) error {
	for _, co := range c.consumers {
		c.drop(co, last)
	}
	if err := errors.Join(c.Session.Leave(false), c.Leave()); err != nil {
		return err
	}
	c.Session.CloseTemporaries()
	clear(c.windows)
	clear(c.watchers)
	c.client, c.left = nil, true
	return nil
}
