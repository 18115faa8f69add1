package openwireserver_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/policy"
	"baton/node/protocol/openwire"
)

func (c *client) wantConnectionError(text string) {
	c.t.Helper()
	cmd := c.next()
	require.IsType(c.t, &openwire.ConnectionError{}, cmd)
	require.Contains(c.t, cmd.(*openwire.ConnectionError).Exception.Message, text)
}

func TestOwnerOfFullTemporaryQueueHearsOfLostReplies(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serveWithSlowPolicy(t, policy.Default().SlowSubscriber)
		owner, responder := dial(t, address, nil), dial(t, address, nil)
		inbox := owner.createTemporary()
		reply := strings.Repeat("x", 20_000)
		responder.send(inbox, reply, reply)

		responder.wantException("InvalidDestinationException", responder.message(inbox, reply))
		transacted := responder.message(inbox, reply)
		transacted.TransactionID = begin(responder, 1)
		responder.write(transacted)
		responder.wantConnectionError("temporary queue is full")
		owner.wantNoFrames() // the responder can repeat both sends

		for range 3 {
			responder.write(responder.message(inbox, reply))
			responder.wantConnectionError("temporary queue is full")
		}
		owner.wantConnectionError("was lost, because the queue is full")
		owner.wantNoFrames()

		owner.consume(inbox, nil).want(reply, reply)
		responder.write(responder.message(inbox, reply))
		owner.wantConnectionError("--memory, share topics")
	})
}

func TestReturningOwnerHearsOfDroppedReplies(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		x := newReplyTest(t)
		x.responder.send(x.jmsQueue, "reply")
		advanceClock(11 * time.Second)
		owner := dial(t, x.address, asReconnect(x.requester))
		owner.mustRequest(&openwire.DestinationInfo{Destination: x.jmsQueue})
		owner.wantConnectionError("were dropped while the client reconnected")
		owner.wantNoFrames()
	})
}
