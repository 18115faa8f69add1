package openwireserver_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/protocol/openwire"
)

func TestKeepAlivesAndEmptyPullsLeaveAClientIdle(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, c := serveAndDial(t)
		idle := func() string {
			c.wantNoFrames()
			return s.Connections("")[0].Idle().String()
		}
		c.send(queue("q"), "1")
		co := c.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.PrefetchSize = 0 })
		pull := func() { c.write(&openwire.MessagePull{ConsumerID: co.info.ConsumerID, Timeout: -1}) }
		pull()
		got := co.want("1")[0]
		require.Equal(t, "0s", idle())

		batontest.AdvanceClock(5 * time.Second)
		c.write(&openwire.KeepAliveInfo{})
		pull()
		require.Nil(t, co.dispatched().Message)
		require.Equal(t, "5s", idle())

		co.ack(standard, nil, got, nil)
		require.Equal(t, "0s", idle())
	})
}
