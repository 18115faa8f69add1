package stompserver_test

import (
	"testing"
	"time"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
)

func startWithSlowPolicy(t *testing.T, slow policy.SlowSubscriber) (address string) {
	log := brokertest.NewLog()
	_, address = startServer(t, log, func(c *config) {
		c.Broker.Close()
		c.Broker = log.Broker(t, func(c *broker.Config) {
			c.Policies = brokertest.Policies(func(p *policy.Policy) { p.SlowSubscriber = slow })
		})
	})
	return address
}

func TestSlowSubscriberIsDisconnected(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		address := startWithSlowPolicy(t, policy.SlowSubscriber{Action: policy.Disconnect, Messages: 2})
		slow := dial(t, address, "1.2")
		p := dial(t, address, "1.2")
		slow.listen("1", "/topic/t", "ack:client-individual", "activemq.prefetchSize:1")
		p.post("/topic/t", "0")
		slow.wantBodies("0")
		for _, body := range numbers(1, 5) {
			p.post("/topic/t", body)
		}
		slow.wantError("slow subscriber")
		slow.wantClosed()
	})
}

func TestTimedOutTopicSendGetsNoReceipt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		address := startWithSlowPolicy(t, policy.SlowSubscriber{
			Action:   policy.Block,
			Messages: 1,
			Timeout:  time.Millisecond,
		})
		slow := dial(t, address, "1.2")
		p := dial(t, address, "1.2")
		slow.listen("1", "/topic/t", "ack:client-individual", "activemq.prefetchSize:1")
		p.post("/topic/t", "0")
		p.post("/topic/t", "1")
		p.frame("SEND", "destination:/topic/t", "receipt:r")
		p.wantError("backlog of a subscriber of /topic/t is full")
	})
}
