package openwireserver

import (
	"fmt"
	"time"

	"baton/node/protocol/openwire"
)

// After a reconnect, a failover client restores its state by sending the original commands again. They still request
// a response, but no caller waits for it. A refusal must therefore also reach the ExceptionListener.
//
// No field marks a restored command. The client sends these commands in a fixed order, without a pause, and before
// any command of the application:
//
//	ConnectionInfo DestinationInfo* (SessionInfo ProducerInfo* ConsumerInfo*)*
//
// The restoration ends with the first command that breaks this order, or with a pause. The client reports a pause
// with a keep-alive. Unlike a timeout, that report cannot overtake commands that the network or the broker has delayed.
//
// A new command that continues the order without a pause is identical to a restored one, and is treated as such.

// restorePause is the time without a command after which a keep-alive ends the restoration.
const restorePause = 500 * time.Millisecond

// A restoration follows the commands with which a client restores its state.
type restoration struct {
	session      openwire.SessionID // the session that is being restored; zero before the first
	hasConsumers bool               // a consumer of that session has been restored

	handledAt time.Time   // when the broker finished the latest command
	timer     *time.Timer // requests a keep-alive after restorePause
}

// continuesWith reports whether cmd can be the next command of the restoration, and records it.
func (r *restoration) continuesWith(cmd openwire.Command) bool {
	switch x := cmd.(type) {
	case *openwire.DestinationInfo:
		return r.session == openwire.SessionID{}
	case *openwire.SessionInfo:
		r.session = x.SessionID
		r.hasConsumers = false
		return true
	case *openwire.ProducerInfo:
		return !r.hasConsumers && r.session == openwire.SessionID{ConnectionID: x.ProducerID.ConnectionID, Value: x.ProducerID.SessionID}
	case *openwire.ConsumerInfo:
		r.hasConsumers = true
		return r.session == openwire.SessionID{ConnectionID: x.ConsumerID.ConnectionID, Value: x.ConsumerID.SessionID}
	case *openwire.KeepAliveInfo:
		return time.Since(r.handledAt) < restorePause
	}
	return false
}

// beginRestoration starts to follow the commands of a client that has reconnected.
func (c *conn) beginRestoration() {
	requestKeepAlive := func() {
		c.writeCommand(&openwire.KeepAliveInfo{BaseCommand: openwire.BaseCommand{ResponseRequired: true}})
	}
	c.restoration = &restoration{handledAt: time.Now(), timer: time.AfterFunc(restorePause, requestKeepAlive)}
}

// endRestoration ends the restoration, if one is in progress.
func (c *conn) endRestoration() {
	if c.restoration != nil {
		c.restoration.timer.Stop()
		c.restoration = nil
	}
}

// handleRestoring executes a command during a restoration. It reports the refusal of a restored command to the
// client's ExceptionListener. The caller still sends the response, which a call that the reconnect has interrupted needs.
func (c *conn) handleRestoring(cmd openwire.Command) error {
	r := c.restoration
	if !r.continuesWith(cmd) {
		c.endRestoration()
		return c.handleCommand(cmd)
	}
	err := c.handleCommand(cmd)
	if _, isKeepAlive := cmd.(*openwire.KeepAliveInfo); !isKeepAlive {
		r.handledAt = time.Now()
		r.timer.Reset(restorePause)
	}
	// Without a request for a response, the caller's error already goes to the listener.
	if err != nil && !closesConnection(err) && cmd.Base().ResponseRequired {
		c.notifyListener(fmt.Errorf("cannot restore %s after a reconnect; create it again: %w", describeRestored(cmd), err))
	}
	return err
}

// describeRestored names the object that a command restores.
func describeRestored(cmd openwire.Command) string {
	switch x := cmd.(type) {
	case *openwire.ConsumerInfo:
		return fmt.Sprintf("the consumer of %.200s", x.Destination)
	case *openwire.ProducerInfo:
		return "a producer"
	}
	return "a temporary destination"
}
