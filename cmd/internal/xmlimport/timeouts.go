package xmlimport

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/protocol/stompserver"
)

// defaultTimeout is the default of maxInactivityDuration and connectAttemptTimeout. Baton uses the
// same value.
const defaultTimeout = 30 * time.Second

// convertTimeouts converts the URI options that decide when a client is disconnected. It warns about
// those for which Baton has no setting.
func (c *converter) convertTimeouts(list []connector) {
	c.convertHeartbeatGrace(list)
	c.convertWriteTimeout(list)
	for _, t := range list {
		for _, p := range t.uri.children {
			if p.kind != Option {
				continue
			}
			if difference := t.describeTimeoutDifference(p); difference != "" {
				p.differs("Baton does not apply %s. %s", p.name, difference)
			}
		}
	}
}

// transportOption returns the option "transport.NAME", or nil. It reports an option that ActiveMQ
// ignores, because it has another prefix or does not apply to the connector.
func (t connector) transportOption(name string, applies bool) (found *node) {
	for _, p := range t.uri.children {
		hasName := p.kind == Option && optionPrefix.ReplaceAllString(p.name, "") == name
		if !hasName {
			continue
		}
		if applies && p.name == "transport."+name {
			found = p
		} else {
			p.notNeeded(ignoredOption)
		}
	}
	return found
}

// convertHeartbeatGrace sets heartbeat-grace, which applies to all STOMP clients.
// The value is twice the largest multiplier, because ActiveMQ waits for up to two grace periods.
func (c *converter) convertHeartbeatGrace(list []connector) {
	const multiplierMax = stompserver.HeartBeatGraceMax / 2
	largest := 1.0 // ActiveMQ ignores smaller values
	var options []*node
	for _, t := range list {
		option := t.transportOption("hbGracePeriodMultiplier", t.serves(portStomp))
		if option == nil {
			continue
		}
		multiplier, err := strconv.ParseFloat(option.textOr("1"), 64)
		if err != nil || math.IsNaN(multiplier) || multiplier > multiplierMax {
			option.unsupported("Baton needs a number up to %d. Set heartbeat-grace in %s.", multiplierMax, ConfigName)
			continue
		}
		largest = max(largest, multiplier)
		options = append(options, option)
	}
	for _, option := range options {
		c.setKey(option, "heartbeat-grace", int64(math.Ceil(2*largest)))
	}
}

// convertWriteTimeout sets write-timeout, which applies to all ports, if every connector has a limit.
func (c *converter) convertWriteTimeout(list []connector) {
	var options []*node
	var timeouts []time.Duration
	for _, t := range list {
		p := t.transportOption("soWriteTimeout", !t.isWebSocket())
		options = append(options, p)
		timeouts = append(timeouts, p.millisOr(0))
	}
	anyUnlimited := slices.Contains(timeouts, 0)
	for i, p := range options {
		switch {
		case timeouts[i] == 0:
			p.notNeeded("By default, Baton has no write timeout either.")
		case anyUnlimited:
			p.differs(
				"Baton has one write timeout for all ports, so it does not apply %s. "+
					"A client that stops reading stays connected and keeps its messages. Set write-timeout to disconnect it.",
				p.name,
			)
		default:
			c.setKey(p, "write-timeout", formatDuration(slices.Max(timeouts)))
		}
	}
}

// describeTimeoutDifference returns the consequence of ignoring an option, or "" if there is none.
func (t connector) describeTimeoutDifference(p *node) string {
	const (
		openwireCheck = "It disconnects an OpenWire client that sends nothing for 60 seconds, " +
			"or for twice the client's own value if that is shorter. " +
			"Set wireFormat.maxInactivityDuration in the URI of clients that need a shorter time, or to 0 for no limit."
		stompCheck = "It disconnects a STOMP client that offers heartbeats and does not send them. " +
			"Raise heartbeat-grace, or connect such clients with heart-beat:0,0."
	)
	var consequences []string
	add := func(differs bool, consequence string) {
		if differs {
			consequences = append(consequences, consequence)
		}
	}
	openwire := t.serves(portOpenwire)
	stomp := t.serves(portStomp)
	value := strings.TrimSpace(p.value)
	isDefault := value == strconv.FormatInt(defaultTimeout.Milliseconds(), 10)
	switch p.name {
	case "wireFormat.maxInactivityDuration", "wireFormat.default.maxInactivityDuration":
		add(openwire && !isDefault, openwireCheck)
	case "transport.useInactivityMonitor":
		add(openwire && !p.hasBool(true), openwireCheck)
		add(stomp && !p.hasBool(true), stompCheck)
	case "transport.keepAliveResponseRequired":
		add(
			openwire && p.hasBool(true),
			"It disconnects an idle OpenWire client that has useKeepAlive=false. "+
				"Remove that option from the URI of clients.",
		)
	case "transport.defaultHeartBeat":
		add(
			stomp && value != "0,0",
			"A STOMP client without a heart-beat header receives no heartbeats. "+
				"If it freezes, it stays connected and keeps its messages. Set the header in such clients.",
		)
	case "transport.connectAttemptTimeout", "wireFormat.connectionAttemptTimeout", "wireFormat.stomp.connectionAttemptTimeout":
		add(
			!isDefault,
			"It disconnects a client that has not logged in after 30 seconds. "+
				"Set connect-timeout to change that time for all ports.",
		)
	case "websocket.maxIdleTime":
		add(
			t.isWebSocket() && !p.hasValue("0", "-1"),
			"It keeps idle WebSocket connections open. "+
				"Enable heartbeats in clients that must be disconnected when they freeze.",
		)
	}
	return strings.Join(consequences, " ")
}
