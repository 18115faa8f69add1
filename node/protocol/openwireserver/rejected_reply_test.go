package openwireserver_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
)

func TestRejectedReplyIsDeadLetteredOnlyWithoutLogins(t *testing.T) {
	withoutUsers := func(t *testing.T) *tenants {
		x := newTenants(t)
		x.failOver(nil)
		return x
	}
	for _, test := range []struct {
		name    string
		start   func(*testing.T) *tenants
		letters int
	}{
		{"no users file", withoutUsers, 1},
		{"no logins", newClusterWithoutLogins, 1},
		{"logins", newTenants, 0},
	} {
		memnet.Run(t, test.name, func(t *testing.T) {
			x := test.start(t)
			owner := x.login("shop", "ID:shop")
			inbox := owner.createTemporary()
			responder := x.login("service", "ID:service")
			late := responder.message(inbox, "expired")
			late.Expiration = time.Now().Add(time.Second).UnixMilli()
			responder.mustRequest(late)
			responder.send(inbox, "rejected")
			synctest.Sleep(2 * time.Second)

			co := owner.consume(inbox, nil)
			d := co.want("rejected")[0]
			co.ack(poison, d, d, nil)
			synctest.Sleep(time.Second)
			require.Equal(t, test.letters, x.log.Depth("DLQ"))
			require.EqualValues(t, 2-test.letters, x.broker.Stats().Dropped)
			require.Zero(t, x.broker.Stats().MemoryBytes)
		})
	}
}

func TestRejectedRepliesWaitInBoundedMemory(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		x := newResumeTest(t, withTopicMemory(1<<20))
		inbox := x.newInbox()
		x.log.FailProposals(broker.ErrDiskFull)
		text := strings.Repeat("x", 10_000)
		for range 200 {
			reply := x.producer.message(inbox.info.Destination, text)
			x.producer.mustRequest(reply)
			d := inbox.want(text)[0]
			inbox.ack(poison, d, d, nil)
		}
		require.Less(t, x.broker.Stats().MemoryBytes, int64(600_000))

		x.log.FailProposals(nil)
		synctest.Sleep(5 * time.Second)
		require.Zero(t, x.broker.Stats().MemoryBytes)
		require.Equal(t, 200, x.log.Depth("DLQ")+int(x.broker.Stats().Dropped))
	})
}
