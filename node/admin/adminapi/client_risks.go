package adminapi

import (
	"slices"
	"strings"
)

// Risk is a client setting that can lose messages, duplicate them or prolong an outage.
type Risk struct {
	Code        string `json:"code"`        // stable identifier, such as "no-heartbeats"
	Explanation string `json:"explanation"` // consequence of the setting, in one sentence
	Remedy      string `json:"remedy"`
}

// Risks returns the risky settings of a client, with the most serious first. A node that does not
// report [Activity] reveals only the acknowledgement mode.
func (c Connection) Risks() []Risk {
	a, openWire := c.ActivityOrEstimate(), c.IsOpenWire()
	known := c.Activity != nil
	byProtocol := func(stomp, jms string) string {
		if openWire {
			return jms
		}
		return stomp
	}
	var risks []Risk
	for _, rule := range [...]struct {
		applies bool
		Risk
	}{
		{a.Unconfirmed > 0, Risk{"unconfirmed-sends", "A failover can lose sent messages unnoticed.",
			byProtocol("Add a receipt header to SEND or COMMIT, and wait for it.", "Send persistent messages without jms.useAsyncSend.")}},
		{a.AutoAck, Risk{"auto-ack", "A consumer crash loses unprocessed messages.",
			"Use ack:client-individual, and ACK after processing."}},
		{known && openWire && !a.FailoverTransport, Risk{"no-failover", "The client library will not reconnect.",
			"Use failover:(tcp://HOST1:PORT,...) with all nodes."}},
		{known && a.BrokerHeartbeatMS == 0, Risk{"no-heartbeats", "The client cannot detect a frozen leader.",
			byProtocol("Set heart-beat:2000,2000 in CONNECT.", "Set wireFormat.maxInactivityDuration=5000.")}},
		{a.BrokerHeartbeatMS > 0 && !a.ClientHeartbeats && len(a.ReceivesFrom) > 0, Risk{"one-way-heartbeats", "A frozen consumer keeps its messages.",
			"Set heart-beat:2000,2000 in CONNECT."}},
		{!openWire && a.WithoutDedupID > 0 && slices.ContainsFunc(a.SendsTo, isQueue), Risk{"no-dedup-id", "A resend after a failover can be stored twice.",
			"Set a unique baton-dedup-id header on each message."}},
		{a.OptimizedAck, Risk{"optimized-ack", "A failover redelivers processed messages.",
			"Remove jms.optimizeAcknowledge=true."}},
	} {
		if rule.applies {
			risks = append(risks, rule.Risk)
		}
	}
	return risks
}

// RiskCodes returns the codes of the client's risky settings.
func (c Connection) RiskCodes() (codes []string) {
	for _, r := range c.Risks() {
		codes = append(codes, r.Code)
	}
	return codes
}

func isQueue(destination string) bool { return strings.HasPrefix(destination, "/queue/") }

// IsOpenWire reports whether the client uses OpenWire instead of STOMP.
func (c Connection) IsOpenWire() bool { return strings.HasPrefix(c.Protocol, "OpenWire") }

// ActivityOrEstimate returns the connection's activity. If the node does not report it, only
// ReceivesFrom and AutoAck are set, from the connection's consumers.
func (c Connection) ActivityOrEstimate() (a Activity) {
	if c.Activity != nil {
		return *c.Activity
	}
	for _, x := range c.Consumers {
		a.ReceivesFrom = append(a.ReceivesFrom, strings.Split(x.Destination, ",")...)
		a.AutoAck = a.AutoAck || x.Ack == "auto" && !x.Browser && isQueue(x.Destination)
	}
	slices.Sort(a.ReceivesFrom)
	a.ReceivesFrom = slices.Compact(a.ReceivesFrom)
	return a
}
