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

// riskRules lists the risks, with the most serious first. A rule's jmsRemedy, if any, replaces the
// remedy for OpenWire clients.
var riskRules = []struct {
	Risk
	jmsRemedy string
	applies   func(Connection, Activity) bool
}{
	{Risk{"unconfirmed-sends", "A failover can lose sent messages unnoticed.", "Add a receipt header to SEND or COMMIT, and wait for it."},
		"Send persistent messages without jms.useAsyncSend.",
		func(_ Connection, a Activity) bool { return a.Unconfirmed > 0 }},
	{
		Risk{"auto-ack", "A consumer crash loses unprocessed messages.", "Use ack:client-individual, and ACK after processing."},
		"",
		func(_ Connection, a Activity) bool { return a.AutoAck },
	},
	{
		Risk{"no-failover", "The client library will not reconnect.", "Use a failover: URI with all nodes; see baton help clients."},
		"",
		func(c Connection, a Activity) bool { return c.IsOpenWire() && !a.FailoverTransport },
	},
	{Risk{"no-heartbeats", "The client cannot detect a frozen leader.", "Set heart-beat:2000,2000 in CONNECT."},
		"Remove maxInactivityDuration=0; see baton help clients.",
		func(_ Connection, a Activity) bool { return a.BrokerHeartbeatMS == 0 }},
	{
		Risk{"one-way-heartbeats", "A frozen consumer keeps its messages.", "Set heart-beat:2000,2000 in CONNECT."},
		"",
		func(_ Connection, a Activity) bool {
			return a.BrokerHeartbeatMS > 0 && !a.ClientHeartbeats && len(a.ReceivesFrom) > 0
		},
	},
	{
		Risk{"no-dedup-id", "A resend after a failover can be stored twice.", "Set a unique baton-dedup-id header on each message."},
		"",
		func(c Connection, a Activity) bool {
			return !c.IsOpenWire() && a.WithoutDedupID > 0 && slices.ContainsFunc(a.SendsTo, isQueue)
		},
	},
	{
		Risk{"optimized-ack", "A failover redelivers processed messages.", "Remove jms.optimizeAcknowledge=true."},
		"",
		func(_ Connection, a Activity) bool { return a.OptimizedAck },
	},
}

// RiskCodes returns the codes of the client's risky settings, with the most serious first.
func (c Connection) RiskCodes() (codes []string) {
	for _, rule := range riskRules {
		if rule.applies(c, c.Activity) {
			codes = append(codes, rule.Code)
		}
	}
	return codes
}

// Risks describes the client's risky settings, in the order of [Connection.RiskCodes].
func (c Connection) Risks() []Risk { return DescribeRisks(c.Protocol, c.RiskCodes()) }

// DescribeRisks returns the risks with the given codes, with the remedies for a protocol. It ignores
// unknown codes.
func DescribeRisks(protocol string, codes []string) (risks []Risk) {
	for _, rule := range riskRules {
		if !slices.Contains(codes, rule.Code) {
			continue
		}
		risk := rule.Risk
		if isOpenWire(protocol) && rule.jmsRemedy != "" {
			risk.Remedy = rule.jmsRemedy
		}
		risks = append(risks, risk)
	}
	return risks
}

func isOpenWire(protocol string) bool { return strings.HasPrefix(protocol, "OpenWire") }

func isQueue(destination string) bool { return strings.HasPrefix(destination, "/queue/") }

// IsOpenWire reports whether the client uses OpenWire instead of STOMP.
func (c Connection) IsOpenWire() bool { return isOpenWire(c.Protocol) }
