package differential

import "fmt"

// anyProgram builds a program of another family for a user who has all permissions.
func (g *generator) anyProgram() {
	build := pick(g,
		func() { g.exchangeMessages(pick(g, topologies...)) },
		g.selectByHeaders,
		g.scheduleMessages,
		g.requestAndReply,
		g.workInXA,
	)
	build()
}

// protected lists destinations for which testdata/activemq.xml grants different permissions.
var protected = []string{"SCOPE.public.a", "SCOPE.orders.eu", "SCOPE.orders.eu.old", "SCOPE.payroll"}

// tryPermissions builds a program in which users log in, send and receive with and without permission.
func (g *generator) tryPermissions() {
	g.persistence = "true"
	g.unordered = true
	kind := pick(g, "queue://", "queue://", "topic://")
	admin := g.newClient("admin")
	if kind == "topic://" {
		g.listen(admin, "topic://SCOPE.>")
	} else {
		for _, name := range protected {
			g.queues = append(g.queues, kind+name)
			g.add(admin, "send", g.plainMessage(admin, kind+name))
		}
	}
	// ActiveMQ closes a STOMP connection after some refusals, so each attempt has its own connection.
	for i := range 6 + g.IntN(6) {
		c := &connection{
			name:     fmt.Sprint("user", i),
			protocol: pick(g, overJMS, overSTOMP),
			user:     pick(g, "clerk", "reader", "writer"),
		}
		g.attempt(c, kind)
	}
	if kind == "topic://" {
		g.add(admin, "receive", fields{})
	}
	g.finish()
}

// attempt logs in, and tries one operation on destinations whose names start with kind.
func (g *generator) attempt(c *connection, kind string) {
	login := fields{"accept-version": "1.2"}
	if g.chance(5) {
		c.user = pick(g, c.user, "stranger")
		login["passcode"] = "wrong"
		g.add(c, "connect", login)
		return
	}
	g.add(c, "connect", login)
	name := kind + pick(g, protected...)
	// Only JMS can subscribe to several queues and get both the error and the backlog; see stompClient.subscribe.
	several := c.protocol == overJMS || kind == "topic://"
	if several && g.chance(8) {
		name = kind + pick(g, protected[1:]...) + "," + kind + protected[0]
	}
	if g.chance(60) {
		args := g.plainMessage(c, name)
		g.maybe(10, args, "reply-to", g.destination(c, kind+pick(g, protected...)), g.destination(c, "temp-queue://r"))
		if g.chance(15) {
			c.setProperty(args, "String", "JMSXUserID", "admin")
		}
		if g.chance(10) {
			c.setProperty(args, "Long", "AMQ_SCHEDULED_DELAY", "86400000")
			g.maybe(30, args, "destination", g.destination(c, "temp-queue://r"))
		}
		g.add(c, "send", args)
	} else {
		if several && g.chance(25) {
			name = kind + pick(g, "SCOPE.public.>", "SCOPE.orders.*", "SCOPE.orders.>", "SCOPE.>")
		}
		g.add(c, "subscribe", fields{"id": "s", "destination": g.destination(c, name)})
		g.add(c, "receive", fields{})
	}
	g.add(c, "disconnect", fields{})
}
