package differential

import (
	"fmt"
	"maps"
	"math"
	"strings"
)

// scheduleSoon adds a schedule that ends within a second to a send. It returns the number of occurrences.
func (g *generator) scheduleSoon(c *connection, args fields) int {
	repeat := pick(g, 0, 0, 1, 2)
	if repeat == 0 || g.chance(50) {
		c.setProperty(args, pick(g, "Long", "Integer", "String"), "AMQ_SCHEDULED_DELAY", pick(g, "1", "100", "300"))
	}
	if repeat == 0 && g.chance(10) {
		maps.DeleteFunc(args, func(key, _ string) bool { return strings.HasSuffix(key, "AMQ_SCHEDULED_DELAY") })
		c.setProperty(args, "Long", "AMQ_SCHEDULED_DELAY", fmt.Sprint(math.MaxInt64)) // the due time overflows
	}
	if repeat == 0 && c.protocol == overJMS {
		// The client sends null for a value of the wrong type.
		g.maybe(30, args, pick(g, "Long", "null")+" AMQ_SCHEDULED_REPEAT", "1")
		g.maybe(30, args, pick(g, "Double", "null", "rawLong")+" AMQ_SCHEDULED_PERIOD", "-1")
		g.maybe(30, args, pick(g, "rawnull", "rawString")+" AMQ_SCHEDULED_CRON", "")
	}
	if repeat > 0 {
		c.setProperty(args, "Long", "AMQ_SCHEDULED_PERIOD", pick(g, "100", "200"))
		c.setProperty(args, "Integer", "AMQ_SCHEDULED_REPEAT", fmt.Sprint(repeat))
	}
	return 1 + repeat
}

// scheduleMessages builds a program that sends scheduled messages, and lists and removes schedules.
func (g *generator) scheduleMessages() {
	g.topology = pick(g,
		oneQueue,
		topology{targets: []string{topicA}, sources: []source{{name: topicA}}},
		topology{targets: []string{virtualA}, sources: []source{{name: groupA}}, queues: []string{groupA}},
		topology{targets: []string{queueA + "," + topicA}, sources: []source{{name: topicA}}, queues: []string{queueA}},
	)
	g.unordered = true
	consumer := g.newClient("consumer")
	g.listen(consumer, g.sources[0].name)
	producer := &connection{name: "producer", protocol: pick(g, overJMS, overSTOMP)}
	g.connect(producer)
	for range 1 + g.IntN(2) {
		due := g.scheduleBatch(producer)
		g.add(consumer, "receive", fields{"at-least": fmt.Sprint(due)})
	}
	g.manageSchedules()
	g.add(consumer, "receive", fields{})
	g.add(consumer, "disconnect", fields{})
	g.finish()
}

// scheduleBatch sends a few messages, sometimes in a transaction. It returns the number of deliveries that
// are due during the program.
func (g *generator) scheduleBatch(c *connection) (due int) {
	inTransaction := c.ackMode == "transacted"
	if c.protocol == overSTOMP && g.chance(30) {
		inTransaction = true
		g.add(c, "begin", fields{})
	}
	for i := range 2 + g.IntN(3) {
		args := g.message(c)
		switch {
		case i == 0 || g.chance(20):
			c.setProperty(args, "Long", "AMQ_SCHEDULED_DELAY", "86400000")
			c.setProperty(args, "String", "program", scope)
			if g.chance(30) {
				c.setProperty(args, "Long", "AMQ_SCHEDULED_PERIOD", "60000")
				c.setProperty(args, "Integer", "AMQ_SCHEDULED_REPEAT", pick(g, "1", "5"))
			}
			if g.chance(20) {
				c.setProperty(args, "String", "AMQ_SCHEDULED_CRON", pick(g, "0 3 1 7 *", "0/5 3 1 */7 ?"))
			}
		case g.chance(85):
			due += g.scheduleSoon(c, args)
		default:
			due++
		}
		g.add(c, "send", args)
	}
	switch {
	case !inTransaction:
	case g.chance(25):
		g.add(c, "rollback", fields{})
		return 0
	default:
		g.add(c, "commit", fields{})
	}
	return due
}

// manageSchedules lists the remaining schedules of the program, removes one, and lists them again.
func (g *generator) manageSchedules() {
	const replies = "topic://SCOPE.schedules"
	c := g.newClient("manager")
	g.add(c, "subscribe", fields{
		"id":          "s",
		"destination": g.destination(c, replies),
		"selector":    c.spell("program = 'SCOPE'"),
	})
	request := func(action string) fields {
		args := g.plainMessage(c, "topic://ActiveMQ.Scheduler.Management")
		args["reply-to"] = g.destination(c, replies)
		c.setProperty(args, "String", "AMQ_SCHEDULER_ACTION", action)
		return args
	}
	g.add(c, "send", request("BROWSE"))
	g.add(c, "receive", fields{"remember": "true"})

	remove := request("REMOVE")
	remove["from"] = fmt.Sprint(g.IntN(4))
	c.setProperty(remove, "String", "scheduledJobId", "$scheduledJobId")
	g.add(c, "send", remove)

	g.add(c, "send", request("BROWSE"))
	g.add(c, "receive", fields{})
}

// requestAndReply builds a program in which a service answers requests, sometimes after a delay.
func (g *generator) requestAndReply() {
	g.topology = oneQueue
	g.unordered = true
	replies := pick(g, "temp-queue://r", "temp-queue://r", pick(g, queueB, topicA))
	requester := g.newClient("requester")
	g.listen(requester, replies)
	service := g.newClient("service")
	g.listen(service, queueA)
	for range 1 + g.IntN(3) {
		request := g.plainMessage(requester, queueA)
		request["reply-to"] = g.destination(requester, replies)
		g.add(requester, "send", request)
		g.add(service, "receive", fields{"at-least": "1", "remember": "true"})

		reply := g.plainMessage(service, "$reply-to")
		reply["from"] = "0"
		due := 1
		if g.chance(60) {
			due = g.scheduleSoon(service, reply)
		}
		g.add(service, "send", reply)
		g.add(requester, "receive", fields{"at-least": fmt.Sprint(due)})
	}
}
