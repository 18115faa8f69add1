package openwireserver_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// Paused consumers need more than the output memory. They stay connected, and receive their messages intact.
func TestPausedConsumersShareTheOutputMemory(t *testing.T) {
	const consumers, size = 12, 256 << 10
	for name, kind := range map[string]openwire.Type{"bytes": openwire.ActiveMQBytesMessage, "text": openwire.ActiveMQTextMessage} {
		memnet.Run(t, name, func(t *testing.T) {
			memnet.NetworkOf(t).SetBufferSize(4 << 10)
			s, address := serve(t, brokertest.NewLog(), func(cfg *connector.Config, _ *connector.Listener) {
				cfg.OutputMemory = 4 * size
				cfg.BodyMax = 2 * size
			})
			producer := dial(t, address, nil)
			contents := map[*consumer][]byte{}
			for i := range consumers {
				m := producer.message(queue(fmt.Sprint(i)), "")
				m.Kind = kind
				m.Content = binary.BigEndian.AppendUint32(nil, size)
				for n := range size / 8 {
					m.Content = fmt.Appendf(m.Content, "%02d%06d", i, n)
				}
				co := dial(t, address, nil).consume(m.Destination, nil)
				contents[co] = m.Content
				producer.mustRequest(m)
			}
			synctest.Sleep(20 * time.Second)
			require.Zero(t, s.Stats().OutputWaiting)
			require.Equal(t, consumers+1, s.Stats().Connections)

			for co, want := range contents {
				d := co.dispatched()
				require.True(t, bytes.Equal(want, d.Message.Content), "the content has changed")
				co.ack(standard, nil, d, nil)
			}
			require.Zero(t, s.Stats().OutputBytes)
		})
	}
}
