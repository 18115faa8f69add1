package health

import (
	"cmp"
	"fmt"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// Values of [Refusal.Setting] that are not limits.
const (
	SettingUsers    = "--users"
	SettingTLS      = "--tls"
	SettingOrigins  = "--websocket and --websocket-origins"
	SettingClientID = "client ID"
	// SettingClientTrust means that the client has rejected the node's certificate.
	SettingClientTrust = "the client's trusted CAs"
)

// refusalRemedies holds the remedy for the settings that are not limits, and for no setting.
var refusalRemedies = map[string]string{
	SettingUsers:       "Correct the client's credentials or destination, or its entry in the users file.",
	SettingTLS:         "Correct the client's TLS settings or certificate.",
	SettingClientTrust: "Make the client trust the cluster's ca.crt, and connect to an address in the node's certificate.",
	SettingOrigins:     "Correct the client, or the WebSocket settings of all nodes.",
	SettingClientID:    "Give each connection its own client ID.",
	"":                 "Correct the client. It receives the full reason with each error.",
}

// addRefusals reports refused operations. They degrade the cluster, because a client is not served.
func (f *finder) addRefusals(symptom adminapi.Symptom, age time.Duration) {
	state := symptom.Operation + " refused"
	why := symptom.Details + prefixed("; see ", symptom.Setting)
	p := Problem{
		Kind:     ClientsRefused,
		Object:   OnClient,
		Name:     symptom.Name,
		Label:    cmp.Or(escape.Name(symptom.Name), "clients"),
		Setting:  symptom.Setting,
		Degrades: true,
		Command:  logsCommand(f.leader.Node),
		id:       symptom.Operation + " " + symptom.Setting,
		Remedy:   cmp.Or(refusalRemedies[symptom.Setting], "Change the client, or raise "+symptom.Setting+"."),
		reason:   symptom.Operation + prefixed(" from ", symptom.Client) + " are refused" + prefixed(" because of ", symptom.Setting),
	}
	if symptom.Setting == SettingClientTrust { // the leader's certificate may be unusable
		p.nodes = []string{f.leader.Node}
	}
	if Operation(symptom.Operation) == Connections {
		p.Severity = Critical
		p.Command = command("client list")
		p.Remedy = "Look for a client that leaks connections. " + disconnectAdvice + "If all are needed, raise " + symptom.Setting + "."
	}
	if refusedByCount(symptom) {
		p.Remedy = countLimits[symptom.Setting].remedy(symptom.InForce)
		p.Command = command(countLimits[symptom.Setting].verb)
	}
	f.add(p, age, state, fmt.Sprintf(": %s%s; %s", formatRate(symptom.Rate), prefixed(" from ", symptom.Client), why))
}

// addChurn reports a host that keeps opening and closing short connections.
func (f *finder) addChurn(symptom adminapi.Symptom, age time.Duration) {
	p := Problem{
		Kind:    ConnectionChurn,
		Object:  OnClient,
		Name:    symptom.Name,
		id:      symptom.Host,
		Command: command("client list") + " --watch",
		Remedy:  "Make the client keep its connection, for example with a connection pool. If it reconnects after errors, read its log.",
	}
	rate := formatRate(symptom.Rate)
	connections := textfmt.Count(symptom.Messages, "connection") // in a churn symptom, Messages counts connections
	threshold := textfmt.CoarseDuration(shortConnection)
	detail := fmt.Sprintf(": reconnects at %s from %s; %s lasted less than %s", rate, symptom.Client, connections, threshold)
	f.add(p, age, "connection churn", detail)
}
