package problem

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

// refusalActions holds the next step for the settings that are not limits, and for no setting.
var refusalActions = map[string]string{
	SettingUsers:       "Correct the client's credentials or destination, or its entry in the users file.",
	SettingTLS:         "Correct the client's TLS settings or certificate.",
	SettingClientTrust: "Make the client trust the cluster's ca.crt, and connect to an address in the node's certificate.",
	SettingOrigins:     "Correct the client, or the WebSocket settings of all nodes.",
	SettingClientID:    "Give each connection its own client ID.",
	"":                 "Correct the client. It receives the full reason with each error.",
}

// addRefusals reports refused operations. They degrade the cluster, because a client is not served.
func (f *finder) addRefusals(x adminapi.Symptom, age time.Duration) {
	state := x.Operation + " refused"
	why := x.Detail + prefixed("; see ", x.Setting)
	p := Problem{
		Kind:     ClientsRefused,
		Object:   OnClient,
		Name:     x.Name,
		Label:    cmp.Or(escape.Name(x.Name), "clients"),
		Setting:  x.Setting,
		Degrades: true,
		Command:  logsCommand(f.leader.Node),
		id:       x.Operation + " " + x.Setting,
		Action:   cmp.Or(refusalActions[x.Setting], "Change the client, or raise "+x.Setting+"."),
		reason:   x.Operation + prefixed(" from ", x.Client) + " are refused" + prefixed(" because of ", x.Setting),
	}
	if x.Setting == SettingClientTrust { // the leader's certificate may be unusable
		p.nodes = []string{f.leader.Node}
	}
	if Operation(x.Operation) == Connections {
		p.Severity = Critical
		p.Command = command("client list")
		p.Action = "Look for a client that leaks connections, or raise " + x.Setting + "."
	}
	f.add(p, age, state, fmt.Sprintf(": %s%s; %s", formatRate(x.Rate), prefixed(" from ", x.Client), why))
}

func (f *finder) addChurn(x adminapi.Symptom, age time.Duration) {
	p := Problem{
		Kind:    ConnectionChurn,
		Object:  OnClient,
		Name:    x.Name,
		id:      x.Host,
		Command: command("client list") + " --watch",
		Action:  "Make the client keep its connection, for example with a connection pool. If it reconnects after errors, read its log.",
	}
	detail := fmt.Sprintf(": reconnects at %s from %s; %s lasted less than %s",
		formatRate(x.Rate), x.Client, textfmt.Count(x.Messages, "connection"), textfmt.CoarseDuration(shortConnection))
	f.add(p, age, "connection churn", detail)
}
