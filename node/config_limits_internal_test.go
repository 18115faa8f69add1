package node

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
)

func TestLimitsAreChecked(t *testing.T) {
	require.Empty(t, Limits{}.validate())
	require.Empty(t, Limits{Memory: 3200 << 20, Body: 100 << 20}.validate())
	type server = connector.Limits
	for want, l := range map[string]Limits{
		"--max-body is 209715200, but the log format allows at most 104857600": {Body: 200 << 20},
		"--memory is 64MiB, but must be at least 256MiB":                       {Memory: 64 << 20},
		"--max-body is 100MiB, which needs a --memory of at least 3200MiB":     {Memory: 2 << 30, Body: 100 << 20},
		"--max-transaction-size is 65MiB, which needs a --memory of at least 2080MiB": {
			Memory: 2 << 30,
			Broker: broker.Limits{TransactionBytes: 65 << 20},
		},
		"--max-headers is 1001, but the log format allows at most 1000":   {Headers: 1001},
		"--heartbeat-grace is 1, but must be from 2 to 1000":              {HeartBeatGrace: 1},
		"--jms-inactivity is 999ms, but must be from 1s to 30s":           {JMSInactivity: 999 * time.Millisecond},
		"--jms-inactivity is 31s, but must be from 1s to 30s":             {JMSInactivity: 31 * time.Second},
		"--max-connections must not be negative":                          {Server: server{MaxConnections: -1}},
		"--connect-timeout must not be negative: specify a duration":      {Server: server{ConnectTimeout: -1}},
		"--max-transaction-size is 1073741824, but":                       {Broker: broker.Limits{TransactionBytes: 1 << 30}},
		"--max-header-line is 1048576, but the log format allows at most": {HeaderLine: 1 << 20},
	} {
		errs := l.validate()
		require.Len(t, errs, 1, want)
		require.True(t, strings.HasPrefix(errs[0].Error(), want), errs[0].Error())
	}
}

// The documented defaults must be a valid configuration.
func TestDefaultLimitsAreAccepted(t *testing.T) {
	l := Limits{}.Like("")
	log := brokertest.NewLog()
	b := log.Broker(t, func(c *broker.Config) { c.Limits = l.Broker })
	s := connector.Config{Broker: b, Limits: l.Server, BodyMax: l.Body}
	require.NoError(t, s.Validate())
}

// For any memory, the defaults are valid, and all that they allow fits into 90/128 of it.
func TestDefaultLimitsFitTheMemory(t *testing.T) {
	for _, like := range []string{"", "activemq"} {
		for memory := int64(MemoryMin); memory < 1<<41; memory += memory / 199 {
			l := Limits{Memory: memory}.Like(like)
			require.Empty(t, l.validate(), "%d bytes", memory)
			require.Empty(t, l.memoryWarnings(DefaultDedupCount), "%d bytes", memory)

			s, b := l.Server, l.Broker
			shares := s.BodyMemory + s.OutputMemory + b.MemoryBytes + b.ReplyBytes + b.ConnectionBytes + b.BatchReserve +
				b.TransactionMemory + b.ProposalBytes + b.WaitingBytes + b.SelectorBytes
			objectKiB := int64(160*s.MaxConnections + 5*b.Queues + b.Consumers + 12*b.Durables)
			beyondShares := b.ConnectionBytes + b.SelectorBytes/4 + 2*l.Body + 5*b.TransactionBytes
			require.Equal(t, shares+objectKiB<<10+beyondShares, l.clientMemory(), "%d bytes", memory)
			require.LessOrEqual(t, l.clientMemory(), memory/128*90, "%d bytes", memory)
			require.Greater(t, b.TransactionBytes, l.Body, "a transaction holds the largest message at %d bytes", memory)
			if memory >= 1280<<20 {
				require.GreaterOrEqual(t, l.Body, int64(16<<20))
			}
		}
	}
}

// A host that is sold with 2 GiB reports less, because the kernel keeps a part.
func TestSmallHostAllowsOrdinaryLoads(t *testing.T) {
	l := Limits{HostMemory: 1800<<20 + 4096}.Like("")
	require.EqualValues(t, 1800<<20, l.Memory)
	require.Greater(t, l.Server.MaxConnections, 1100)
	require.Greater(t, l.Broker.Durables, 3000)
	require.Less(t, int64(l.Broker.Durables)*6<<10, l.Broker.SelectorBytes, "each may have an ordinary selector")
}

func TestLimitsBeyondTheMemoryCauseAWarning(t *testing.T) {
	for want, l := range map[string]Limits{
		"memory is 4GiB, but the host or container has only 2GiB":     {Memory: 4 << 30, HostMemory: 2 << 30},
		"memory is 256MiB, but the host or container has only 128MiB": {HostMemory: 128 << 20},
		"memory (2GiB) leaves them only 1440MiB":                      {Memory: 2 << 30, Server: connector.Limits{MaxConnections: 10_000}},
		"memory (1GiB) leaves them only 720MiB":                       {Memory: 1 << 30, Broker: broker.Limits{Queues: math.MaxInt}},
	} {
		require.Empty(t, l.validate())
		warnings := Config{Limits: l}.Warnings()
		require.Len(t, warnings, 1, want)
		require.Contains(t, warnings[0], want)
	}
}

func TestNodesOfDifferentSizesHaveTheSameSettings(t *testing.T) {
	for _, like := range []string{"", "activemq"} {
		settings := func(l Limits) string { return Config{Like: like, Limits: l}.withDefaults().initialSettings() }
		small := settings(Limits{HostMemory: 512 << 20})
		require.Empty(t, differentSettings(small, settings(Limits{Memory: 64 << 30})))
		require.Empty(t, differentSettings(small, settings(Limits{Memory: 64 << 30, Body: 6 << 20})), "the values are equal")
		require.Equal(t, []string{"max-body"}, differentSettings(small, settings(Limits{Memory: 64 << 30, Body: 7 << 20})))
	}
}

// The values are those of the section "Deduplication" in the manual's guarantees.
func TestDeduplicationLimitsCoverAFailover(t *testing.T) {
	c := Config{}.withDefaults()
	require.Equal(t, 10*time.Minute, c.DedupWindow)
	require.EqualValues(t, 1_000_000, c.DedupCount)
	require.EqualValues(t, 512<<20, c.DedupBytes)

	require.Equal(t, 20*time.Second, Config{}.ResendTime())
	require.Equal(t, 40*time.Second, Config{SessionTimeout: 30 * time.Second}.ResendTime())
	require.Equal(t, 48*time.Second, Config{ElectionTimeout: 10 * time.Second}.ResendTime())
	require.Equal(t, 14*time.Second, Config{SessionTimeout: time.Second, QuorumTimeout: time.Second}.ResendTime())
}

func TestDeduplicationIDsCountAsClientMemory(t *testing.T) {
	cfg := Config{Limits: Limits{Memory: 16 << 30}, DedupCount: 10_000_000}
	require.Empty(t, cfg.Warnings())
	cfg.Limits.Memory = 1 << 30
	require.Contains(t, strings.Join(cfg.Warnings(), "\n"), "dedup-count")
}
