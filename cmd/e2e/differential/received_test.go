package differential

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// labeled returns copies of the messages that a program has sent. It omits the end marker of a STOMP browser.
func labeled(messages []fields) []fields {
	var copies []fields
	for _, m := range messages {
		if labelOf(m) != "" {
			copies = append(copies, maps.Clone(m))
		}
	}
	return copies
}

// useReceived completes the arguments of a step with values that the same run has received. The argument
// "from" is an index into seen. The argument "select" names a field and becomes a selector for its value.
// A value "$NAME" becomes the value of the field NAME.
func useReceived(s step, args fields, seen []fields) {
	index, err := strconv.Atoi(args["from"])
	if err != nil {
		return
	}
	var m fields
	if len(seen) > 0 {
		m = seen[index%len(seen)]
	}
	for key, value := range args {
		name, isReference := strings.CutPrefix(value, "$")
		if isReference {
			args[key] = cmp.Or(m[name], strings.TrimPrefix(m["property "+name], "String "))
		}
	}
	if args["select"] != "" {
		args["selector"] = selectorFor(s.protocol, m, args["select"])
	}
	delete(args, "from")
	delete(args, "select")
}

// selectorNames maps the fields of a message to their identifiers in a selector.
var selectorNames = map[string]string{
	"message-id":     "JMSMessageID",
	"correlation-id": "JMSCorrelationID",
	"destination":    "JMSDestination",
	"reply-to":       "JMSReplyTo",
	"type":           "JMSType",
	"priority":       "JMSPriority",
	"timestamp":      "JMSTimestamp",
	"expires":        "JMSExpiration",
	"persistent":     "JMSDeliveryMode",
}

// selectorFor returns the selector that an application writes to find a message by one of its fields.
func selectorFor(protocol string, m fields, field string) string {
	value, present := m[field]
	javaType := "String"
	if typed, ok := m["property "+field]; ok {
		javaType, value, present = strings.Cut(typed, " ")
	}
	literal := "'" + strings.ReplaceAll(value, "'", "''") + "'"
	switch {
	case field == "persistent" && value == "true":
		literal = "'PERSISTENT'"
	case field == "persistent":
		literal = "'NON_PERSISTENT'"
	case javaType != "String" || field == "priority" || field == "timestamp" || field == "expires":
		literal = value
	}
	name := cmp.Or(selectorNames[field], field)
	terms := []string{name, "=", literal}
	if !present {
		terms = []string{name, "IS NULL"}
	}
	if field == "timestamp" || field == "expires" { // two messages can have the same time by chance
		terms = append(terms, "AND label =", "'"+labelOf(m)+"'")
	}
	c := connection{protocol: protocol}
	return strings.Join(terms, c.spell(" "))
}

// selectByHeaders builds a program in which a tool browses a queue, and then selects messages by the values
// that it has seen.
func (g *generator) selectByHeaders() {
	g.topology = oneQueue
	g.smallBodies = true
	g.unordered = true
	selectable := []string{"correlation-id", "destination", "reply-to", "type", "priority", "persistent",
		"color", "n", "flag", "note", "JMSXUserID"}
	queue := queueA
	route := pick(g, "direct", "composite", "virtual topic", "dead letter", "scheduler")
	switch route {
	case "composite":
		g.targets = []string{queueA + "," + topicA}
	case "virtual topic":
		queue = groupA
		g.targets = []string{virtualA}
		creator := g.newClient("creator")
		g.listen(creator, queue)
		g.add(creator, "disconnect", fields{})
	case "dead letter", "scheduler":
		g.persistence = "true"
	}
	if route != "scheduler" { // the occurrences of a schedule have one label
		selectable = append(selectable, "timestamp", "expires")
	}

	count := 0
	for _, protocol := range []string{overJMS, overSTOMP} {
		producer := g.newClientOver(protocol, protocol+"-producer")
		for range 1 + g.IntN(2) {
			args := g.message(producer)
			if route == "scheduler" {
				count += g.scheduleSoon(producer, args)
			} else {
				count++
			}
			g.add(producer, "send", args)
		}
	}
	if route == "dead letter" {
		g.rejectAll(queue, count)
		queue = "queue://DLQ.SCOPE.a"
	}
	observer := g.newClientOver(overJMS, "observer")
	g.add(observer, "await", fields{"destination": queue, "count": fmt.Sprint(count)})

	tool := g.newClient("browser")
	if tool.protocol == overJMS {
		selectable = append(selectable, "JMSXGroupID", "JMSXGroupSeq", "JMSXDeliveryCount")
	}
	g.browseWith(tool, queue, fields{}, fields{"remember": "true"})
	g.Shuffle(len(selectable), func(i, j int) { selectable[i], selectable[j] = selectable[j], selectable[i] })
	for _, field := range selectable[:8] {
		g.browseWith(tool, queue, fields{"select": field, "from": fmt.Sprint(g.IntN(count))}, fields{})
	}
	for _, index := range g.Perm(count)[:min(count, 3)] {
		g.add(tool, "subscribe", fields{
			"id":          "s",
			"destination": g.destination(tool, queue),
			"select":      "message-id",
			"from":        fmt.Sprint(index),
		})
		g.add(tool, "receive", fields{})
		g.add(tool, "unsubscribe", fields{"id": "s"})
	}
	g.queues = slices.Compact([]string{queueA, queue})
	g.finish()
}

// browseWith browses a queue. It adds the arguments filter to the step that opens the browser, and the
// arguments receive to the step that returns the messages.
func (g *generator) browseWith(c *connection, queue string, filter, receive fields) {
	filter["destination"] = g.destination(c, queue)
	if c.protocol == overJMS {
		maps.Copy(filter, receive)
		g.add(c, "browse", filter)
		return
	}
	filter["id"] = "s"
	filter["browser"] = "true"
	receive["at-least"] = "1" // the end marker
	g.add(c, "subscribe", filter)
	g.add(c, "receive", receive)
	g.add(c, "unsubscribe", fields{"id": "s"})
}

// rejectAll moves the count messages of a queue to its dead-letter queue.
func (g *generator) rejectAll(queue string, count int) {
	c := &connection{name: "rejecter", protocol: overJMS}
	g.add(c, "connect", fields{"ack": "transacted", "maximumRedeliveries": "0"})
	g.listen(c, queue)
	g.add(c, "receive", fields{"at-least": fmt.Sprint(count)})
	g.add(c, "rollback", fields{})
	g.add(c, "disconnect", fields{})
}
