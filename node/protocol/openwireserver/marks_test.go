package openwireserver_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/protocol/openwire"
)

// newMarkTest starts a leader that keeps delivery marks, and has the default policy of another broker, or of Baton.
func newMarkTest(t *testing.T, like string) *resumeTest {
	defaults, err := policy.Like(like)
	require.NoError(t, err)
	x := &resumeTest{t: t, log: brokertest.NewLog()}
	x.change = append(x.change, x.log.KeepMarks, func(c *broker.Config) {
		c.Policies = brokertest.Policies(func(p *policy.Policy) { *p = defaults })
	})
	x.lead()
	return x
}

func TestPullWaitsForTheMarkOfItsMessage(t *testing.T) {
	for name, test := range map[string]struct {
		from    string
		timeout int64
		commit  time.Duration
	}{
		"short timeout": {"q", 1, 10 * time.Millisecond},
		"wildcard":      {"*", 1, 10 * time.Millisecond},
		"slow commit":   {"q", 1, 5 * time.Second},
		"no wait":       {"q", -1, 5 * time.Second},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			x := newMarkTest(t, "")
			x.producer.send(queue("q"), "job")
			co := x.producer.consume(queue(test.from), func(info *openwire.ConsumerInfo) { info.PrefetchSize = 0 })
			pull := &openwire.MessagePull{ConsumerID: co.info.ConsumerID, Timeout: test.timeout}
			x.log.Hold()
			co.c.write(pull)
			synctest.Sleep(test.commit)
			x.log.Release()
			co.want("job")

			began := time.Now()
			co.c.write(pull)
			require.Nil(t, co.dispatched().Message)
			require.LessOrEqual(t, time.Since(began), time.Millisecond)
		})
	}
}

func TestPolicyDecidesWhetherAMarkSetsTheFlag(t *testing.T) {
	for name, test := range map[string]struct {
		like                   string
		sessions, transactions int64 // that the client restores; a new client restores no session
		counter                int32
	}{
		"default":                           {counter: 1},
		"default, transacted":               {sessions: 1, transactions: 1, counter: 1},
		"like ActiveMQ":                     {like: "activemq"},
		"alias":                             {like: "activemq", sessions: 1, counter: 1},
		"alias, transacted":                 {like: "activemq", sessions: 2, transactions: 2},
		"alias beside a transacted session": {like: "activemq", sessions: 2, transactions: 1, counter: 1},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			x := newMarkTest(t, test.like)
			x.producer.send(queue("q"), "job")
			co := x.dialFailover().consume(queue("q"), nil)
			co.want("job")
			x.failOver()
			if test.sessions == 0 {
				require.Equal(t, test.counter, x.producer.consume(queue("q"), nil).want("job")[0].RedeliveryCounter)
				return
			}

			co.info.PrefetchSize = 0 // the listener is busy
			c := x.restore(co)
			c.write(&openwire.SessionInfo{SessionID: openwire.SessionID{ConnectionID: c.id.Value, Value: -1}})
			for n := range test.sessions {
				c.write(&openwire.SessionInfo{SessionID: openwire.SessionID{ConnectionID: c.id.Value, Value: n + 1}})
			}
			for n := range test.transactions {
				begin(c, n+1)
			}
			c.write(&openwire.ConsumerControl{ConsumerID: co.info.ConsumerID, Prefetch: 10})
			d := co.want("job")[0]
			require.Contains(t, d.Message.MessageID.ProducerID.ConnectionID, "baton-redelivery")
			require.Equal(t, test.counter, d.RedeliveryCounter)
		})
	}
}
