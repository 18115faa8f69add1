package openwireserver

import (
	"errors"
	"time"

	"baton/node/broker/limit"
	"baton/node/health"
	"baton/node/internal/panics"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// NewHandler implements [connector.Protocol].
func (p *Protocol) NewHandler(shared *connector.Conn) connector.Handler {
	c := &conn{
		Conn:      shared,
		p:         p,
		consumers: map[openwire.ConsumerID]*consumer{},
		windows:   map[openwire.ProducerID]bool{},
		trackers:  map[openwire.ConsumerID]func(){},
		producers: map[openwire.ProducerID]func(){},
		batches:   map[string]*transactionBatch{},
		tagOffset: time.Now().UnixMicro(),
	}
	c.dec = openwire.NewDecoder(c)
	c.dec.SetLimiter(c.BodyMemory(c.peekSend))
	return c
}

// ServeClient implements [connector.Handler].
func (c *conn) ServeClient() error {
	defer c.dec.Release()
	defer c.removeProducers(anyProducer)
	defer c.endRestoration()
	defer c.recordBreak()
	defer c.rememberPrefetches()
	releaseFrame := c.dec.Release
	for {
		err := c.Session.AwaitRoom(releaseFrame)
		if err != nil {
			return err
		}
		c.prefetchRecovery.beginRead()
		cmd, err := panics.Parse((*openwire.Decoder).Next, c.dec)
		c.prefetchRecovery.endRead()
		if err != nil {
			tooLarge, skipped := errors.AsType[*openwire.TooLargeError](err)
			if skipped && c.hasClient() && !closesConnection(err) {
				c.refuseOversized(tooLarge)
				continue
			}
			return c.handleDecodeError(err)
		}

		err = c.dispatchCommand(cmd)
		if err == nil {
			continue
		}
		if errors.Is(err, connector.ErrDisconnected) {
			return nil
		}
		if closesConnection(err) {
			c.Config().Logger.Debug("client disconnected after an error", "remote", c.Host, "command", int(cmd.Type()), "cause", err)
			return err
		}
		if c.Session.Consumes() && c.Config().Broker.LacksTransactionMemory(err) {
			// The client would count the failed commit as a failed delivery, and soon dead-letter its messages.
			// A non-durable subscriber stays connected, because it would lose all messages of its subscription.
			c.sendError(operationOf(cmd), cmd.Base(), err)
			return nil
		}
		c.refuse(cmd, err)
		if msg, ok := cmd.(*openwire.Message); ok && msg.TransactionID.IsNull() { // a commit reports its own failure
			c.Session.SendFailed(err)
		}
		if !c.hasClient() { // the login was refused
			return nil
		}
	}
}

// handleDecodeError handles an error that ends the input. It returns nil if the connection ends
// gracefully.
func (c *conn) handleDecodeError(err error) error {
	if _, exceeded := errors.AsType[*limit.Error](err); exceeded { // the rest of the frame cannot be skipped
		c.sendError(health.Sends, &openwire.BaseCommand{}, err)
		return nil
	}
	if c.loggedOut && !panics.InParser(err) { // a client closes its socket after a logout
		return nil
	}
	c.Config().Logger.Debug("client rejected", "remote", c.Host, "cause", err)
	return err
}

// dispatchCommand passes a command to the handler for the login state of the connection.
func (c *conn) dispatchCommand(cmd openwire.Command) error {
	if !c.hasClient() {
		return c.handleBeforeLogin(cmd)
	}
	c.setSource(cmd)
	err := c.trackReplay(cmd)
	if err == nil && c.restoration != nil {
		err = c.handleRestoring(cmd)
	} else if err == nil {
		err = c.handleCommand(cmd)
	}
	c.recoverPrefetches()
	clear(c.to) // do not retain the names of the command's destinations
	return err
}

// handleCommand executes a command of a client that has logged in. It returns errUnexpected for an
// unsupported command.
func (c *conn) handleCommand(cmd openwire.Command) error {
	switch x := cmd.(type) {
	case *openwire.Message:
		c.recordProgress(x.ProducerID.SessionID)
		return c.handleMessage(x)
	case *openwire.MessageAck:
		c.recordProgress(x.ConsumerID.SessionID)
		return c.handleAck(x)
	case *openwire.ConsumerInfo:
		return c.handleConsumerInfo(x)
	case *openwire.ProducerInfo:
		return c.handleProducerInfo(x)
	case *openwire.TransactionInfo:
		c.rolledBack = c.rolledBack || x.Operation == txRollback
		if x.Operation == txCommitOnePhase || x.Operation == txCommit || x.Operation == txRollback {
			c.RecordSettlement()
		}
		defer c.checkAllTransacted()
		return c.handleTransaction(x)
	case *openwire.MessagePull:
		return c.handlePull(x)
	case *openwire.ConsumerControl:
		return c.handleConsumerControl(x)
	case *openwire.RemoveInfo:
		return c.handleRemove(x)
	case *openwire.DestinationInfo:
		return c.handleDestinationInfo(x)
	case *openwire.RemoveSubscriptionInfo:
		return c.handleRemoveSubscription(x)
	case *openwire.KeepAliveInfo:
		if x.ResponseRequired { // replying to every keep-alive would cause an endless exchange
			c.writeCommand(&openwire.KeepAliveInfo{})
		}
		return nil
	case *openwire.ShutdownInfo:
		c.Session.JMS.SetFailover("")
		return connector.ErrDisconnected
	case *openwire.Response: // failover clients can send unsolicited responses
		return nil
	case *openwire.SessionInfo:
		c.countSession(x.SessionID, 1)
		return c.sendResponse(cmd.Base())
	case *openwire.ConnectionControl, *openwire.ConnectionInfo:
		return c.sendResponse(cmd.Base())
	}
	return errUnexpected
}
