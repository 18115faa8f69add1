package openwireserver_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

func TestXA(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := serve(t, log)
		c := dial(t, address, nil)
		xid := openwire.TransactionID{
			Kind:                openwire.XATransactionID,
			FormatID:            -7,
			GlobalTransactionID: "g\x00\xff",
			BranchQualifier:     "b",
		}
		start := func(c *client) {
			c.write(&openwire.TransactionInfo{TransactionID: xid})
			m := c.message(queue("q"), "x")
			m.TransactionID = xid
			c.write(m)
			require.IsType(t, &openwire.Response{}, finish(c, xid, end))
		}
		start(c)
		require.Contains(t, c.wantException("XAException", &openwire.TransactionInfo{
			TransactionID: xid,
			Operation:     commit,
		}).Message, " xaErrorCode:-6")
		require.Zero(t, finish(c, xid, prepare).(*openwire.IntegerResponse).Result)
		c.nc.Close()

		c = dial(t, address, nil)
		require.Equal(t, []openwire.Structure{&xid}, finish(c, openwire.TransactionID{}, recovery).(*openwire.DataArrayResponse).Data)
		start(c)
		require.Zero(t, finish(c, xid, prepare).(*openwire.IntegerResponse).Result, "a failover client repeats all")
		require.Zero(t, log.Depth("q"))
		require.IsType(t, &openwire.IntegerResponse{}, finish(c, xid, commit))
		c.consume(queue("q"), nil).want("x")
		require.Equal(t, 1, log.Depth("q"))
		require.Equal(t, []openwire.Structure{}, finish(c, openwire.TransactionID{}, recovery).(*openwire.DataArrayResponse).Data)
		require.Contains(t, c.wantException("XAException", &openwire.TransactionInfo{
			TransactionID: xid,
			Operation:     commit,
		}).Message, " xaErrorCode:-4")

		c.write(&openwire.TransactionInfo{TransactionID: xid})
		require.EqualValues(t, 3, finish(c, xid, prepare).(*openwire.IntegerResponse).Result, "there is nothing in it")
	})
}

var branch = openwire.TransactionID{Kind: openwire.XATransactionID, GlobalTransactionID: "g", BranchQualifier: "b"}

// sendInXA begins or joins an XA transaction and sends a text in it.
func (c *client) sendInXA(to openwire.Destination, text string) {
	c.t.Helper()
	c.write(&openwire.TransactionInfo{TransactionID: branch})
	m := c.message(to, text)
	m.TransactionID = branch
	c.write(m)
	c.mustRequest(&openwire.TransactionInfo{TransactionID: branch, Operation: end})
}

// A transaction manager can roll back on another connection while the prepare waits for a full queue.
func TestRollbackEndsWaitingPrepare(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, func(cfg *broker.Config) {
			cfg.Policies = brokertest.Policies(func(p *policy.Policy) {
				p.Limits = policy.Limits{Messages: 1, Wait: policy.Unlimited}
			})
		})
		_, address := serve(t, log, func(cfg *connector.Config, _ *connector.Listener) { cfg.Broker = b })
		c := dial(t, address, nil)
		c.send(queue("q"), "fills the queue")
		c.sendInXA(queue("q"), "waits")
		request := &openwire.TransactionInfo{TransactionID: branch, Operation: prepare}
		request.ResponseRequired = true
		c.write(request)
		prepareID := c.last
		finish(c, openwire.TransactionID{}, recovery) // the response shows that the prepare was read

		require.IsType(t, &openwire.IntegerResponse{}, finish(dial(t, address, nil), branch, rollback))
		failure := c.answer(prepareID).(*openwire.ExceptionResponse)
		require.Contains(t, failure.Exception.Message, " xaErrorCode:100")
	})
}

// A transaction manager can share one transaction between two connections to the same broker, and
// complete it on either.
func TestConnectionsShareXATransaction(t *testing.T) {
	for name, operations := range map[string][]int8{
		"two-phase commit": {prepare, commit},
		"one-phase commit": {onePhase},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := serve(t, log)
			a := dial(t, address, nil)
			b := dial(t, address, nil)
			for _, ender := range []*client{a, b, dial(t, address, nil)} {
				b.send(queue("in"), "order")
				co := b.consume(queue("in"), nil)
				got := co.want("order")[0]
				a.sendInXA(queue("out"), "of a")
				b.sendInXA(queue("out"), "of b")
				co.ack(standard, got, got, func(x *openwire.MessageAck) { x.TransactionID = branch })
				co.closeConsumer(0)
				for _, operation := range operations {
					require.IsType(t, &openwire.IntegerResponse{}, finish(ender, branch, operation))
				}
			}
			a.consume(queue("out"), nil).want("of a", "of b", "of a", "of b", "of a", "of b")
			require.Zero(t, log.Depth("in"))
		})
	}
	memnet.Run(t, "a refused branch prevents the commit", func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		a := dial(t, address, nil)
		b := dial(t, address, nil)
		for n := range int64(1000) {
			begin(b, n)
		}
		b.write(&openwire.TransactionInfo{TransactionID: branch})
		b.wantNoFrames()
		a.sendInXA(queue("out"), "of a")
		b.wantException("XAException", &openwire.TransactionInfo{TransactionID: branch, Operation: end})
		a.wantException("XAException", &openwire.TransactionInfo{TransactionID: branch, Operation: prepare})
	})
	memnet.Run(t, "replayed branches are rolled back at the limit", func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, asReconnect(dial(t, address, nil)))
		old := branch
		for old.FormatID = 1; old.FormatID < 1500; old.FormatID++ {
			c.mustRequest(&openwire.TransactionInfo{TransactionID: old})
			c.mustRequest(&openwire.TransactionInfo{TransactionID: old, Operation: end})
		}
		c.sendInXA(queue("out"), "new")
		require.IsType(t, &openwire.IntegerResponse{}, finish(c, branch, onePhase))
		old.FormatID = 1
		c.wantException("XAException", &openwire.TransactionInfo{TransactionID: old, Operation: prepare})
	})
	memnet.Run(t, "the transaction ends with the connection that began it", func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		a := dial(t, address, nil)
		b := dial(t, address, nil)
		a.sendInXA(queue("out"), "of a")
		b.sendInXA(queue("out"), "of b")
		a.mustRequest(&openwire.RemoveInfo{ObjectID: &a.id})
		require.Contains(t, b.wantException("XAException", &openwire.TransactionInfo{
			TransactionID: branch,
			Operation:     prepare,
		}).Message, " xaErrorCode:-4")
		require.Contains(t, b.wantException("XAException", &openwire.TransactionInfo{
			TransactionID: branch,
			Operation:     end,
		}).Message, " xaErrorCode:100")
		require.IsType(t, &openwire.IntegerResponse{}, finish(b, branch, rollback))
	})
}

func TestXACompletionFailureIsRetryable(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := serve(t, log)
		c := dial(t, address, nil)
		c.sendInXA(queue("q"), "x")
		require.IsType(t, &openwire.IntegerResponse{}, finish(c, branch, prepare))
		log.FailProposals(broker.ErrDiskFull)
		require.Contains(t, c.wantException("XAException", &openwire.TransactionInfo{
			TransactionID: branch,
			Operation:     commit,
		}).Message, " xaErrorCode:-7", "it is not rolled back")
		log.FailProposals(nil)
		require.IsType(t, &openwire.IntegerResponse{}, finish(c, branch, commit))
		c.consume(queue("q"), nil).want("x")
	})
}
