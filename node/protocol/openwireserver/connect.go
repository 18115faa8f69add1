package openwireserver

import (
	"errors"
	"time"

	"baton/node/broker/jms/primitive"
	"baton/node/internal/panics"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// errUnexpected ends a connection whose client says what no client says.
var errUnexpected = errors.New("unexpected command")

// greet handles what comes before the client has said who it is.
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
	case *openwire.ConnectionControl: // what a failover client says first when it is back
		return nil
	}
	if c.left { // what it had is gone anyway
		return c.answer(cmd.Base())
	}
	return errUnexpected
}

// frameExtra is what a message may have beside its body, in bytes.
const frameExtra = 1 << 20

// keepAlives is how often in the time after which it is given up a side says something.
const keepAlives = 3

// negotiate answers a WireFormatInfo.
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

// connect lets a client in.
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
	c.Session.OnExpiry(c.Cut) // the client holds messages that are another's, and would take them for dead ones when they come again
	c.Silence = 2 * c.agreed.Inactivity
	c.dec.Limit(int(c.Config().BodyMax) + frameExtra)
	return c.answer(&x.BaseCommand)
}

// Left implements connector.Handler.
func (c *conn) Left() {
	for _, co := range c.consumers {
		c.drop(co, lastUnknown)
	}
}

// lastUnknown is a client's word for not knowing what the last message was that anybody saw.
const lastUnknown = -2

// remove ends a consumer, a session with all its consumers, or the connection.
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

// leave ends all that the client has. It closes the socket then, or begins anew on it: that is
// how connections go back into a pool.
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
