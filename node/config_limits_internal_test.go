package node

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
)

func TestLimitsAreChecked(t *testing.T) {
	require.Empty(t, Limits{}.validate())
	require.Empty(t, DefaultLimits().validate())
	type server = connector.Limits
	for want, l := range map[string]Limits{
		"--max-body is 209715200, but the log format allows at most 104857600": {
			Body:   200 << 20,
			Server: server{BodyMemory: 1 << 30, OutputMemory: 1 << 30},
		},
		"--body-memory is 1048576, but must be at least":                {Server: server{BodyMemory: 1 << 20}},
		"--output-memory is 1048576, but must be at least":              {Server: server{OutputMemory: 1 << 20}},
		"--max-headers is 1001, but the log format allows at most 1000": {Headers: 1001},
		"--heartbeat-grace is 1, but must be from 2 to 1000":            {HeartBeatGrace: 1},
		"--max-connections must not be negative":                        {Server: server{MaxConnections: -1}},
		"--connect-timeout must not be negative: specify a duration":    {Server: server{ConnectTimeout: -1}},
		"--transaction-memory is 1024, but must be at least":            {Broker: broker.Limits{TransactionMemory: 1024}},
		"--max-transaction-size is 1073741824, but": {Broker: broker.Limits{
			TransactionBytes:  1 << 30,
			TransactionMemory: 1 << 30,
		}},
		"--max-header-line is 1048576, but the log format allows at most": {HeaderLine: 1 << 20},
	} {
		errs := l.validate()
		require.Len(t, errs, 1, want)
		require.True(t, strings.HasPrefix(errs[0].Error(), want), errs[0].Error())
	}
}

// The documented defaults must be a valid configuration.
func TestDefaultLimitsAreAccepted(t *testing.T) {
	l := Limits{}.withDefaults()
	require.Equal(t, DefaultLimits(), l)
	log := brokertest.NewLog()
	b := log.Broker(t, func(c *broker.Config) { c.Limits = l.Broker })
	s := connector.Config{Broker: b, Limits: l.Server, BodyMax: l.Body}
	require.NoError(t, s.Validate())
}

// The scaled defaults must be valid and must fit into the given memory.
func TestLimitsScaleDownForSmallMemory(t *testing.T) {
	require.Equal(t, DefaultLimits(), DefaultLimits().Within(0))
	require.Equal(t, DefaultLimits(), DefaultLimits().Within(64<<30))
	for _, mib := range []int64{1, 64, 256, 300, 512, 1000, 1024, 2048, 4095} {
		l := DefaultLimits().Within(mib << 20)
		require.Empty(t, l.validate(), "%d MiB", mib)
		like := l
		like.Body, like.Broker.TransactionBytes = 0, 0
		require.Empty(t, like.Like("activemq").validate(), "%d MiB", mib)
		total := l.Server.BodyMemory + l.Server.OutputMemory + l.Broker.TransactionMemory +
			l.Broker.MemoryBytes + l.Broker.ProposalBytes + l.Broker.WaitingBytes
		total += l.Broker.ConnectionBytes
		require.LessOrEqual(t, total, max(mib/2, 7*32)<<20, "%d MiB", mib)
	}
}
