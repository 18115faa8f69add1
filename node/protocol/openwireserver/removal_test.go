package openwireserver_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/openwire"
)

func TestWhichAcksRemoveAMessage(t *testing.T) {
	const redelivered = 3
	for kind, want := range map[int8][]int{ // depths of the queue and of the dead-letter queue
		delivered: {2, 0}, redelivered: {2, 0}, standard: {0, 0}, individual: {1, 0}, poison: {1, 1}, expired: {1, 1},
	} {
		memnet.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := serve(t, log)
			c := dial(t, address, nil)
			for range 2 {
				m := c.message(queue("q"), "x")
				m.Expiration = time.Now().Add(time.Hour).UnixMilli()
				c.mustRequest(m)
			}
			co := c.consume(queue("q"), nil)
			co.ack(kind, nil, co.want("x", "x")[1], nil)
			synctest.Wait()
			require.Equal(t, want, []int{log.Depth("q"), log.Depth("DLQ")}, kind)
		})
	}
}

func TestOnlyACommitRemovesATransactedMessage(t *testing.T) {
	const forget = 6
	local := openwire.TransactionID{Kind: openwire.LocalTransactionID, Value: 1}
	for _, id := range []openwire.TransactionID{local, branch} {
		for _, test := range []struct {
			operations []int8
			left       int
		}{
			{[]int8{onePhase}, 0}, {[]int8{rollback}, 1}, {[]int8{forget}, 1},
			{[]int8{prepare, commit}, 0}, {[]int8{prepare, onePhase}, 0}, {[]int8{prepare, rollback}, 1}, {[]int8{prepare, forget}, 1},
		} {
			isPrepared := len(test.operations) > 1
			if id == local && isPrepared {
				continue
			}
			memnet.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				_, address := serve(t, log)
				c := dial(t, address, nil)
				c.send(queue("q"), "x")
				co := c.consume(queue("q"), nil)
				d := co.want("x")[0]
				inTransaction := func(a *openwire.MessageAck) { a.TransactionID = id }
				c.mustRequest(&openwire.TransactionInfo{TransactionID: id})
				co.ack(individual, nil, d, inTransaction)
				c.mustRequest(&openwire.TransactionInfo{TransactionID: id}) // a failover client repeats the begin
				for i, operation := range test.operations {
					if i > 0 { // it also repeats the acknowledgement of a prepared transaction
						co.ack(individual, nil, d, inTransaction)
					}
					require.Equal(t, 1, log.Depth("q"))
					_, failed := finish(c, id, operation).(*openwire.ExceptionResponse)
					require.False(t, failed, "%v %v", id, test)
				}
				require.Equal(t, test.left, log.Depth("q"), "%v %v", id, test)
			})
		}
	}
}

func TestRejectionInATransactionKeepsADeadLetter(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := serve(t, log)
		c := dial(t, address, nil)
		c.send(queue("q"), "x")
		co := c.consume(queue("q"), nil)
		d := co.want("x")[0]
		id := openwire.TransactionID{Kind: openwire.LocalTransactionID, Value: 1}
		c.mustRequest(&openwire.TransactionInfo{TransactionID: id})
		co.ack(poison, nil, d, func(a *openwire.MessageAck) { a.TransactionID = id })
		finish(c, id, onePhase)
		synctest.Wait()
		require.Equal(t, []int{0, 1}, []int{log.Depth("q"), log.Depth("DLQ")})
	})
}

// A failover client that holds stale copies must reconnect. Otherwise it would discard the new deliveries with them.
func TestWhichUnmatchedAcksCloseTheSocket(t *testing.T) {
	const suppressed = "Suppressing duplicate delivery"
	for name, test := range map[string]struct {
		failover, reconnected bool
		kind                  int8
		cause                 string
		transactions          [2]int64 // of the two acknowledgements; 0 for none
		closes                bool
	}{
		"retried transaction":      {true, true, standard, "", [2]int64{1, 2}, true},
		"repeated in transaction":  {true, true, standard, "", [2]int64{1, 1}, false},
		"no transaction":           {true, true, standard, "", [2]int64{1, 0}, false},
		"no failover":              {false, false, standard, "", [2]int64{1, 2}, false},
		"rejected":                 {true, true, poison, "", [2]int64{}, true},
		"rejected on first socket": {true, false, poison, "", [2]int64{}, false},
		"suppressed":               {true, true, poison, suppressed, [2]int64{}, false},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := serve(t, log)
			c := dial(t, address, func(info *openwire.ConnectionInfo) {
				info.FaultTolerant, info.FailoverReconnect = test.failover, test.reconnected
			})
			co := c.consume(queue("q"), nil)
			for _, number := range test.transactions {
				ack := &openwire.MessageAck{ConsumerID: co.info.ConsumerID, AckType: test.kind, MessageCount: 1}
				ack.LastMessageID = c.message(queue("q"), "stale").MessageID
				ack.LastMessageID.BrokerSequenceID = 1
				ack.PoisonCause = openwire.Throwable{Class: "java.lang.Throwable", Message: test.cause}
				if number > 0 {
					ack.TransactionID = openwire.TransactionID{Kind: openwire.LocalTransactionID, Value: number}
				}
				c.write(ack)
				if test.kind == poison {
					break
				}
			}
			if test.closes {
				c.wantClosed()
			} else {
				c.send(queue("other"), "the socket is open")
			}
		})
	}
}

func TestClientCannotNameAForeignTemporaryDestination(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, c := serveAndDial(t)
		own := c.id.Value + ":"
		for _, name := range []string{"1", own + "1:2", own + "1,other", own + "1.>"} {
			d := openwire.Destination{Kind: openwire.ActiveMQTempQueue, PhysicalName: name}
			require.IsType(t, &openwire.ExceptionResponse{}, c.request(&openwire.DestinationInfo{Destination: d, OperationType: 1}), name)
		}
	})
}
