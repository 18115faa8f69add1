package openwireserver_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/jms/primitive"
	"baton/node/broker/policy"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver"
	"baton/store/record"
)

const shortInactivity = 3 * time.Second

func offerShortInactivity(_ *connector.Config, l *connector.Listener) {
	l.Protocol = openwireserver.New(openwireserver.Config{
		BrokerID:           "prod",
		FailoverInactivity: func() time.Duration { return shortInactivity },
	})
}

// Only a Java failover client without a value of its own gets the short offer. The offer never changes how long
// the server tolerates a silent client.
func TestInactivityOffer(t *testing.T) {
	const standard = openwire.DefaultInactivity
	for name, c := range map[string]struct {
		version    int32
		provider   string
		host       string
		inactivity time.Duration
		offer      time.Duration
	}{
		"Java with failover":     {version: 12, provider: "ActiveMQ", inactivity: standard, offer: shortInactivity},
		"Java without failover":  {version: 12, provider: "ActiveMQ", host: "n1", inactivity: standard, offer: standard},
		"Java with a short time": {version: 12, provider: "ActiveMQ", inactivity: 20 * time.Second, offer: standard},
		"Java with a long time":  {version: 12, provider: "ActiveMQ", inactivity: 2 * time.Minute, offer: standard},
		".NET":                   {version: 10, provider: "ActiveMQ", inactivity: standard, offer: standard},
		"C++":                    {version: 11, inactivity: standard, offer: standard},
		"unknown library":        {version: 12, inactivity: standard, offer: standard},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			properties := primitive.Map{
				{Name: "MaxInactivityDuration", Value: c.inactivity.Milliseconds()},
				{Name: "ProviderName", Value: c.provider},
			}
			if c.host != "" {
				properties = append(properties, primitive.Entry{Name: "Host", Value: c.host})
			}
			_, address := serve(t, brokertest.NewLog(), offerShortInactivity)
			cl := dialRaw(t, address)
			cl.write(&openwire.WireFormatInfo{Version: c.version, Properties: primitive.AppendMapUTF8(nil, properties)})
			offered, err := openwire.Negotiate(cl.next().(*openwire.WireFormatInfo))
			require.NoError(t, err)
			require.Equal(t, c.offer, offered.Inactivity)
			require.Equal(t, min(c.offer, 10*time.Second), offered.InitialDelay)

			cl.mustRequest(&openwire.ConnectionInfo{ConnectionID: cl.id})
			began := time.Now()
			cl.wantClosed()
			require.Equal(t, 2*min(c.inactivity, standard), time.Since(began))
		})
	}
}

// A client whose sends wait must not conclude that the leader is dead, even if the server no longer reads from it.
// Package nodetest covers the waits for a disk and for a quorum.
func TestKeepAlivesContinueWhileSendsWait(t *testing.T) {
	for name, c := range map[string]struct {
		messages    int64 // limit of the queue
		storeBytes  int64
		limits      broker.Limits
		bodyMemory  int64
		holdCommits bool
	}{
		"full queue":               {messages: 1},
		"full store":               {storeBytes: 1},
		"memory for waiting sends": {messages: 1, limits: broker.Limits{WaitingBytes: 1}},
		"memory for proposals":     {holdCommits: true, limits: broker.Limits{ProposalBytes: 1 << 20}},
		"memory for bodies":        {holdCommits: true, limits: broker.Limits{ProposalBytes: 1 << 20}, bodyMemory: 1 << 20},
		"window of the session":    {holdCommits: true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := serve(t, log, offerShortInactivity, func(cfg *connector.Config, _ *connector.Listener) {
				cfg.BodyMax = 512 << 10
				cfg.BodyMemory = c.bodyMemory
				cfg.Broker = log.Broker(t, func(cfg *broker.Config) {
					cfg.Limits = c.limits
					cfg.StoreBytes = c.storeBytes
					cfg.Policies = brokertest.Policies(func(p *policy.Policy) {
						p.Limits = policy.Limits{Messages: c.messages, Wait: policy.Unlimited}
					})
				})
			})
			log.Enqueue("out", record.Message{Body: []byte("fills the queue and the store")})
			if c.holdCommits {
				log.Hold()
				defer log.Release()
			}
			for range 2 { // the second client waits for the memory that the first one holds
				cl := dial(t, address, nil)
				var frames []byte
				for range 30 {
					m := cl.message(queue("out"), "")
					m.Kind = openwire.ActiveMQBytesMessage
					m.Content = make([]byte, 400<<10)
					m.ResponseRequired = true
					frames = openwire.Append(frames, m)
				}
				go cl.nc.Write(frames)

				for range 20 {
					cl.nc.SetReadDeadline(time.Now().Add(shortInactivity / 3))
					cmd, err := cl.dec.Next()
					require.NoError(t, err)
					require.IsType(t, &openwire.KeepAliveInfo{}, cmd, "%+v", cmd)
				}
			}
		})
	}
}
