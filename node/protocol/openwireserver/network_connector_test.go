package openwireserver_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

func TestNetworkConnectorIsReportedAtALimitedRate(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		server, address := serve(t, brokertest.NewLog(), func(cfg *connector.Config, _ *connector.Listener) {
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		})
		const attempts = 100
		for range attempts {
			c := dialRaw(t, address)
			c.negotiateWireFormat("5.17.2")
			c.write(&openwire.BrokerInfo{BrokerName: "branch", NetworkConnection: true})
			c.wantClosed()
			synctest.Sleep(100 * time.Millisecond)
		}
		synctest.Wait()
		require.Regexp(t, "network connector.*JMS bridge", log.String())
		require.Less(t, strings.Count(log.String(), "\n"), attempts/2)
		require.Regexp(t, "network connector.*JMS bridge", server.Symptoms())
	})
}
