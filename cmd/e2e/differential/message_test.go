package differential

import (
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// sendBatch sends a few messages, sometimes in a transaction.
func (g *generator) sendBatch(c *connection) {
	inTransaction := c.ackMode == "transacted"
	if c.protocol == overSTOMP && g.chance(20) {
		inTransaction = true
		g.add(c, "begin", fields{})
	}
	expired := false
	for range 1 + g.IntN(4) {
		args := g.message(c)
		// A subscribed consumer could receive the message before it expires.
		if g.expiring && !slices.ContainsFunc(g.consumers, func(c *connection) bool { return c.subscribed }) && g.chance(50) {
			expired = true
			delete(args, "no-timestamp")
			maps.Copy(args, map[string]fields{overJMS: {"ttl": "1"}, overSTOMP: {"expires": "1000"}}[c.protocol])
		}
		g.add(c, "send", args)
	}
	if inTransaction {
		g.add(c, pick(g, "commit", "commit", "commit", "rollback"), fields{})
	}
	if expired {
		g.steps = append(g.steps, step{op: "pause"})
	}
}

// message returns the arguments of a send with random headers and a random body.
func (g *generator) message(c *connection) fields {
	args := g.headers(c)
	if c.protocol == overJMS {
		g.completeJMS(args)
	} else {
		g.completeSTOMP(c, args)
	}
	return args
}

// plainMessage returns the arguments of a send that reaches no listed difference in bodies or headers.
func (g *generator) plainMessage(c *connection, to string) fields {
	g.sent++
	args := fields{"destination": g.destination(c, to), "persistent": g.persistence}
	if g.persistence == "mixed" {
		args["persistent"] = pick(g, "true", "false")
	}
	if c.protocol == overJMS {
		args["kind"] = "text"
	}
	c.setProperty(args, "String", "label", fmt.Sprintf("m%02d", g.sent))
	return args
}

// setProperty adds a property to the arguments of a send. Only JMS uses the type.
func (c *connection) setProperty(args fields, javaType, name, value string) {
	if c.protocol == overJMS {
		name = javaType + " " + name
	}
	args[name] = value
}

// headers returns the arguments that both protocols have. The property "label" identifies the message.
func (g *generator) headers(c *connection) fields {
	g.sent++
	args := fields{
		"destination": g.destination(c, pick(g, g.targets...)),
		"persistent":  g.persistence,
		"label":       fmt.Sprintf("m%02d", g.sent),
	}
	if g.persistence == "mixed" {
		args["persistent"] = pick(g, "true", "false")
	}
	g.maybe(30, args, "priority", "0", "4", "5", "9")
	g.maybe(25, args, "correlation-id", "c-1", "ID:host-1:2", "größe", "")
	g.maybe(25, args, "type", "order", "a b", "")
	g.maybe(25, args, "reply-to", g.destination(c, "queue://replies"), g.destination(c, "topic://replies"),
		g.destination(c, "temp-queue://r"))
	g.maybe(60, args, "color", "red", "green", "")
	g.maybe(60, args, "n", "0", "1", "2", "3")
	g.maybe(30, args, "flag", "true", "false")
	g.maybe(15, args, "note", "a:b", "größe ☃", "x=1&y=2", "/a,b", strings.Repeat("long", 500))
	if g.chance(15) && !g.competing() {
		args["JMSXGroupID"] = pick(g, "g1", "g2", "")
		g.maybe(30, args, "JMSXGroupSeq", "1", "2")
	}
	return args
}

func (g *generator) bodySize(choices ...int) int {
	size := pick(g, choices...)
	if g.smallBodies {
		return min(size, 1500)
	}
	return size
}

// text returns a body that is valid UTF-8.
func (g *generator) text() string {
	unit := pick(g, "a", "a", "plain text ", "größe ☃ ", "line\r\n", `{"a":"<b>"}`, "a", "\U0001F600")
	return strings.Repeat(unit, g.bodySize(0, 1, 1, 11, 150, 1500, 70_000)/len(unit)+g.IntN(2))
}

func (g *generator) binary() string {
	b := make([]byte, g.bodySize(0, 1, 11, 1023, 1024, 1500, 70_000))
	for i := range b {
		b[i] = byte(g.UintN(256) * g.UintN(2))
	}
	return string(b)
}

// completeJMS adds a body, and converts properties to the form "TYPE name" that Agent.java expects.
func (g *generator) completeJMS(args fields) {
	args["kind"] = pick(g, "text", "text", "text", "bytes", "bytes", "map", "stream", "object", "plain")
	body := g.text()
	if args["kind"] == "bytes" {
		body = g.binary()
	} else if g.chance(5) {
		body += "\x00."
	}
	g.maybe(95, args, "body", base64.StdEncoding.EncodeToString([]byte(body)))
	g.maybe(15, args, "ttl", "3600000")
	g.maybe(5, args, "no-timestamp", "true")
	types := fields{
		"label":        "String",
		"color":        "String",
		"note":         "String",
		"JMSXGroupID":  "String",
		"JMSXGroupSeq": "Integer",
		"flag":         pick(g, "Boolean", "Boolean", "String"),
		"n":            pick(g, "Integer", "Integer", "Long", "Short", "Byte", "Float", "Double", "String"),
	}
	for name, javaType := range types {
		if value, ok := args[name]; ok {
			delete(args, name)
			args[javaType+" "+name] = value
		}
	}
	g.maybe(5, args, "Double ratio", "1e21", "0.001", "-1.5e-5", "NaN")
	g.maybe(5, args, "Float weight", "0.1", "12345678")
	g.maybe(3, args, "null nothing", "")
	g.maybe(10, args, "String JMSXUserID", "customer-7", "")
	if g.chance(15) {
		name := pick(g, "JMSXGroupID", "JMSXGroupSeq", "JMSXUserID", "JMSCorrelationID", "JMSType", "JMSPriority", "color", "n")
		if (step{args: args}).isUnset(name) {
			args["null "+name] = ""
		}
	}
}

// completeSTOMP adds a body and the headers that only STOMP has.
func (g *generator) completeSTOMP(c *connection, args fields) {
	args["body"] = g.text()
	if g.chance(50) {
		args["body"] = pick(g, args["body"], g.binary())
		args["content-length"] = fmt.Sprint(len(args["body"]))
		g.maybe(10, args, "amq-msg-type", "bytes")
	} else if g.chance(20) {
		args["amq-msg-type"] = pick(g, "text", "TEXT", "bytes")
		g.maybe(50, args, "content-length", fmt.Sprint(len(args["body"])))
	} else if g.chance(8) {
		args["transformation"], args["body"] = "jms-map-json", `{"map":{"entry":[{"string":["name","value"]},{"string":"n","int":3}]}}`
	}
	if args["persistent"] == "false" && g.chance(50) {
		delete(args, "persistent")
	}
	if c.version != "1.0" {
		g.maybe(10, args, "escaped", "line\nbreak", `back\slash`)
	}
	g.maybe(20, args, "content-type", "text/plain", "application/json;charset=utf-8")
	g.maybe(15, args, "expires", "0", "4102444800000")
	g.maybe(10, args, "timestamp", "1234567890123")
	g.maybe(10, args, "dashed-name", "1")
	g.maybe(3, args, "reply-to", "replies")
	g.maybe(3, args, "message-id", "chosen")
	g.maybe(3, args, "redelivered", "true")
	g.maybe(3, args, "JMSXUserID", "someone")
}

// sendInvalid adds a step that ActiveMQ refuses.
func (g *generator) sendInvalid(c *connection) {
	target := g.destination(c, g.targets[0])
	if c.protocol == overJMS {
		g.add(c, "remove", fields{"name": "unknown"})
		return
	}
	s := pick(g,
		step{op: "send", args: fields{"body": "no destination"}},
		step{op: "send", args: fields{"destination": target, "transaction": "unknown"}},
		step{op: "send", args: fields{"destination": target, "amq-msg-type": "unknown"}},
		step{op: "subscribe", args: fields{"id": "x", "destination": target, "selector": "color = "}},
		step{op: "subscribe", args: fields{"id": "x", "destination": target, "selector": `color = "red"`}},
		step{op: "subscribe", args: fields{"id": "x", "destination": target, "selector": `color <> "dark-red"`}},
		step{op: "subscribe", args: fields{"id": "x", "destination": target, "selector": `color IN ("red")`}},
		step{op: "subscribe", args: fields{"id": "x"}},
		step{
			op:   "subscribe",
			args: fields{"id": "x", "destination": "/queue/SCOPE.other", "activemq.subscriptionName": "x"},
		},
		step{op: "unsubscribe", args: fields{"id": "unknown"}},
		step{op: "commit", args: fields{}},
	)
	g.add(c, s.op, s.args)
}
