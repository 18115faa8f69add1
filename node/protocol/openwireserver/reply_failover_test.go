package openwireserver_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/convert"
)

// A replyTest has a new leader that has inherited one request of a STOMP client and one of a JMS client.
type replyTest struct {
	log        *brokertest.Log
	broker     *broker.Broker
	address    string
	requester  *client // the JMS client's connection to the earlier leader
	responder  *client
	stompQueue openwire.Destination
	jmsQueue   openwire.Destination
}

func newReplyTest(t *testing.T) *replyTest {
	x := &replyTest{log: brokertest.NewLog()}
	earlier := x.lead(t)
	x.requester = dial(t, x.address, nil)
	x.stompQueue = x.generateDeletedQueue(t)
	x.jmsQueue = x.requester.createTemporary()
	x.requester.mustRequest(x.requester.messageWithReplyTo(queue("requests"), x.stompQueue))
	x.requester.mustRequest(x.requester.messageWithReplyTo(queue("requests"), x.jmsQueue))
	earlier.Close("failover")
	x.lead(t)
	x.responder = dial(t, x.address, nil)
	return x
}

func (x *replyTest) lead(t *testing.T) (server *connector.Server) {
	x.broker = x.log.Broker(t)
	server, x.address = serve(t, x.log, func(cfg *connector.Config, _ *connector.Listener) { cfg.Broker = x.broker })
	return server
}

// generateDeletedQueue returns the reply address of a STOMP client that has disconnected from the current leader.
func (x *replyTest) generateDeletedQueue(t *testing.T) openwire.Destination {
	owner := x.broker.NewSession(nil).Temporaries
	defer owner.DeleteAll()
	d, err := owner.Resolve(destination.Destination{Kind: destination.TempQueue, Name: "replies"})
	require.NoError(t, err)
	return convert.Destination(d.String())
}

func TestReplyToMissingDestinationIsConfirmedAndCounted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		x := newReplyTest(t)
		c := x.responder
		missing := []openwire.Destination{x.stompQueue, x.jmsQueue, x.generateDeletedQueue(t),
			convert.Destination("/remote-temp-topic/ID:c:1")}
		began := time.Now()
		for n, to := range missing {
			c.send(to, "reply")

			delayed := c.message(to, "reply")
			delayed.Properties = primitive.AppendMapUTF8(nil, primitive.Map{{Name: "AMQ_SCHEDULED_DELAY", Value: int64(1000)}})
			c.mustRequest(delayed)

			for i, operation := range []int8{onePhase, rollback} {
				transacted := c.message(to, "reply")
				transacted.TransactionID = begin(c, int64(2*n+i+1))
				c.mustRequest(transacted)
				require.IsType(t, &openwire.Response{}, finish(c, transacted.TransactionID, operation))
			}

			c.send(queue("audit,temp-queue://"+to.PhysicalName), "reply")
		}
		require.Less(t, time.Since(began), time.Second)

		synctest.Sleep(12 * time.Second)
		require.Equal(t, len(missing), x.log.Depth("audit"))
		require.Equal(t, 2, x.log.Depth("requests"))
		require.Zero(t, x.log.Depth("DLQ"))
		require.EqualValues(t, 4*len(missing), x.broker.Stats().Dropped)
	})
}

func TestRequesterReceivesKeptReplyAfterFailover(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		x := newReplyTest(t)
		x.responder.send(x.jmsQueue, "reply")
		x.responder.sendInXA(x.jmsQueue, "xa")
		for _, operation := range []int8{prepare, commit} {
			require.IsType(t, &openwire.IntegerResponse{}, finish(x.responder, branch, operation))
		}
		synctest.Sleep(9 * time.Second)
		requester := dial(t, x.address, asReconnect(x.requester))
		requester.mustRequest(&openwire.DestinationInfo{Destination: x.jmsQueue})
		requester.consume(x.jmsQueue, nil).want("reply", "xa")
	})
}

func TestMissingReplyAddressIsAnnounced(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		x := newReplyTest(t)
		deleted := x.generateDeletedQueue(t)
		x.responder.mustRequest(x.responder.messageWithReplyTo(queue("requests"), deleted))
		tracker := x.responder.listen()
		requests := x.responder.consume(queue("requests"), nil)
		for _, d := range []openwire.Destination{x.stompQueue, x.jmsQueue, deleted} {
			tracker.wantAdvisory(d, convert.DestinationAdd)
			require.Equal(t, d, requests.dispatched().Message.ReplyTo)
		}
	})
}
