package openwireserver_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/openwire"
)

// staleCopy returns a delivery as an earlier socket would have numbered it.
func staleCopy(d *openwire.MessageDispatch, sequence int64) *openwire.MessageDispatch {
	out := detach(d).(*openwire.MessageDispatch)
	out.Message.MessageID.BrokerSequenceID = sequence
	return out
}

// inTransaction puts an acknowledgement of count messages into a transaction.
func inTransaction(tx openwire.TransactionID, count int32) func(*openwire.MessageAck) {
	return func(a *openwire.MessageAck) { a.TransactionID, a.MessageCount = tx, count }
}

func counting(count int32) func(*openwire.MessageAck) {
	return inTransaction(openwire.TransactionID{}, count)
}

// A consumer rolled back 0, 2 and 3, and receives 0, 1 and 3 after a reconnect. Its retry
// acknowledges "from 0 to 3, three messages", which must not delete 1.
func TestTransactionAcrossFailover(t *testing.T) {
	for name, from := range map[string]openwire.Destination{
		"single queue":    queue("in"),
		"composite queue": queue("in,other"),
	} {
		memnet.Run(t, name, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := serve(t, log)
			c := dial(t, address, asReconnect(dial(t, address, nil)))
			c.send(queue("in"), "0", "1", "3")
			co := c.consume(from, nil)
			got := co.want("0", "1", "3")
			first := staleCopy(got[0], 1)
			last := staleCopy(got[2], 3)

			tx := begin(c, 1)
			m := c.message(queue("out"), "result")
			m.TransactionID = tx
			c.write(m)
			co.ack(standard, first, last, inTransaction(tx, 3))
			c.wantException("TransactionRolledBackException", &openwire.TransactionInfo{
				TransactionID: tx,
				Operation:     onePhase,
			})
			require.Equal(t, 3, log.Depth("in"))
			require.Zero(t, log.Depth("out"))

			// The client would retry for as long as its policy allows. A reconnect ends that.
			c.write(&openwire.MessageAck{
				ConsumerID:     co.info.ConsumerID,
				TransactionID:  begin(c, 2),
				AckType:        standard,
				MessageCount:   3,
				FirstMessageID: first.Message.MessageID,
				LastMessageID:  last.Message.MessageID,
			})
			c.wantClosed()
			c = dial(t, address, asReconnect(c))
			co = c.consume(from, nil)
			got = co.want("0", "1", "3")
			tx = begin(c, 3)
			co.ack(standard, got[0], got[2], inTransaction(tx, 3))
			require.IsType(t, &openwire.Response{}, finish(c, tx, onePhase))
			require.Zero(t, log.Depth("in"))
		})
	}
}

// The broker has delivered 1 to 4. Negative numbers in the table are stale copies.
func TestRangeAckWithStaleCopies(t *testing.T) {
	all := []string{"1", "2", "3", "4"}
	for name, x := range map[string]struct {
		first, last int
		count       int32
		left        []string
	}{
		"only new deliveries":                 {1, 3, 3, []string{"4"}},
		"one stale copy":                      {-1, -1, 1, all},
		"two stale copies":                    {-1, -2, 2, all},
		"three stale copies":                  {-1, -3, 3, all},
		"stale copy before new deliveries":    {-1, 3, 3, all},
		"new delivery before a stale copy":    {1, -3, 3, all},
		"stale copy between new deliveries":   {1, 2, 3, all},
		"reversed range":                      {3, 1, 2, all},
		"discarded delivery inside the range": {1, 3, 2, all},
	} {
		for variant, v := range map[string]struct {
			from  string
			xa    bool
			clock int64 // base of the earlier socket's sequences
		}{
			"queue":      {"in", false, 0},
			"composite":  {"in,other", false, 0},
			"XA":         {"in", true, 0},
			"clock skew": {"in", false, math.MaxInt64 / 2},
		} {
			memnet.Run(t, name+"/"+variant, func(t *testing.T) {
				if v.xa && name == "stale copy between new deliveries" {
					t.Skip("the count of an XA range may include an earlier range")
				}
				log := brokertest.NewLog()
				_, address := serve(t, log)
				c := dial(t, address, asReconnect(dial(t, address, nil)))
				c.send(queue("in"), all...)
				co := c.consume(queue(v.from), nil)
				got := co.want(all...)
				pick := func(n int) *openwire.MessageDispatch {
					if n < 0 {
						return staleCopy(got[-n-1], v.clock-int64(n))
					}
					return got[n-1]
				}
				tx := branch
				if v.xa {
					c.write(&openwire.TransactionInfo{TransactionID: tx})
				} else {
					tx = begin(c, 1)
				}
				co.ack(standard, pick(x.first), pick(x.last), inTransaction(tx, x.count))
				_, refused := finish(c, tx, onePhase).(*openwire.ExceptionResponse)
				require.Equal(t, len(x.left) == len(all), refused)
				co.closeConsumer(0)
				require.Equal(t, len(x.left), log.Depth("in"))
				c.consume(queue("in"), nil).want(x.left...)
			})
		}
	}
}

// After a rollback, a race in the client can reorder the deliveries of a listener. The range then
// names other messages than the transaction consumed, even if the client has never reconnected.
func TestReorderedRangeBeforeTheFirstFailover(t *testing.T) {
	for name, x := range map[string]struct {
		first, last int
		count       int32
	}{
		"consumed 2, 1, 3": {2, 3, 3},
		"consumed 1, 3":    {1, 3, 2},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := serve(t, log)
			c := dial(t, address, func(x *openwire.ConnectionInfo) { x.FaultTolerant = true })
			c.send(queue("in"), "1", "2", "3")
			co := c.consume(queue("in"), nil)
			got := co.want("1", "2", "3")
			tx := begin(c, 1)
			co.ack(standard, got[x.first-1], got[x.last-1], inTransaction(tx, x.count))
			require.IsType(t, &openwire.ExceptionResponse{}, finish(c, tx, onePhase))
			require.Equal(t, 3, log.Depth("in"))
		})
	}
}

// A client that gives up on a range with stale copies also discards the new deliveries in it.
func TestStalePoisonRangeIsRedelivered(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := serve(t, log)
		c := dial(t, address, asReconnect(dial(t, address, nil)))
		c.send(queue("q"), "1", "2", "3")
		co := c.consume(queue("q"), nil)
		got := co.want("1", "2", "3")
		c.write(&openwire.MessageAck{
			ConsumerID:     co.info.ConsumerID,
			AckType:        poison,
			MessageCount:   3,
			FirstMessageID: staleCopy(got[0], 1).Message.MessageID,
			LastMessageID:  got[2].Message.MessageID,
		})
		c.wantClosed()
		dial(t, address, asReconnect(c)).consume(queue("q"), nil).want("1", "2", "3")
		require.Zero(t, log.Depth("DLQ"))
	})
}

// Client-acknowledge and dups-ok sessions have no transaction to roll back.
func TestStaleRangeOutsideATransaction(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := serve(t, log)
		c := dial(t, address, asReconnect(dial(t, address, nil)))
		c.send(queue("q"), "1", "2", "3", "4")
		co := c.consume(queue("q"), nil)
		got := co.want("1", "2", "3", "4")
		co.ack(standard, staleCopy(got[0], 1), staleCopy(got[2], 3), counting(3))
		require.Equal(t, 4, log.Depth("q"))
		co.ack(standard, staleCopy(got[3], 1), got[1], counting(3))
		co.closeConsumer(0)
		c.consume(queue("q"), nil).want("3", "4")
	})
}
