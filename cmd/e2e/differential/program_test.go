package differential

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// fields holds the arguments of a step or the fields of a message.
type fields map[string]string

func (f fields) String() string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		pairs = append(pairs, fmt.Sprintf("%s=%.120q", name, f[name]))
	}
	return strings.Join(pairs, " ")
}

// Protocols of the clients.
const (
	overJMS   = "jms"
	overSTOMP = "stomp"
)

// scope is the part of each name that a run replaces, so that concurrent runs share no destination.
const scope = "SCOPE"

// A step is one operation of one client. The operations "pause", "fill-store" and "free-store" have
// no client.
type step struct {
	client   string // the name of a connection
	protocol string
	op       string
	args     fields
	anyOrder bool // ActiveMQ does not define the order of the received messages
}

func (s step) String() string {
	return fmt.Sprintf("%s (%s) %s %s", s.client, s.protocol, s.op, s.args)
}

// A source is a destination from which a consumer receives. Its name has the JMS form, such as "queue://a".
type source struct {
	name     string
	durable  bool
	anyOrder bool   // the consumer merges several queues
	rank     string // "exclusive" or "priority" if the consumer is preferred to the other consumer of its queue
}

// A topology is the set of destinations that a program uses.
type topology struct {
	name    string
	targets []string // destinations of the producers
	sources []source
	// queues are drained at the end, with their dead-letter queues. A topic has only a dead-letter queue.
	queues []string
}

const (
	queueA, queueB = "queue://SCOPE.a", "queue://SCOPE.b.c"
	topicA, topicB = "topic://SCOPE.t", "topic://SCOPE.u.v"
	virtualA       = "topic://VirtualTopic.SCOPE.a"
	virtualB       = "topic://VirtualTopic.SCOPE.b"
	groupA, groupB = "queue://Consumer.A.VirtualTopic.SCOPE.a", "queue://Consumer.B.VirtualTopic.SCOPE.a"
	groupPattern   = "queue://Consumer.C.VirtualTopic.SCOPE.>"
)

var oneQueue = topology{"queue", []string{queueA}, []source{{name: queueA}}, []string{queueA}}

// In each topology, at most one consumer can receive a given copy of a message. The brokers would
// otherwise be free to choose.
var topologies = []topology{
	oneQueue,
	oneQueue,
	{"exclusive consumer", []string{queueA}, []source{{name: queueA, rank: "exclusive"}, {name: queueA}}, []string{queueA}},
	{"consumer priority", []string{queueA}, []source{{name: queueA, rank: "priority"}, {name: queueA}}, []string{queueA}},
	{"topic", []string{topicA}, []source{{name: topicA}, {name: topicA, durable: true}}, []string{topicA}},
	{"wildcard queue", []string{queueA, queueB}, []source{{name: "queue://SCOPE.>", anyOrder: true}}, []string{queueA, queueB}},
	{
		"wildcard queue",
		[]string{queueA, queueB},
		[]source{{name: "queue://SCOPE.*"}, {name: "queue://SCOPE.*.c"}},
		[]string{queueA, queueB},
	},
	{"wildcard topic", []string{topicA, topicB}, []source{{name: "topic://SCOPE.*"}, {name: "topic://SCOPE.>"}}, nil},
	{
		"wildcard topic",
		[]string{topicA, topicB},
		[]source{{name: "topic://SCOPE.>", durable: true, anyOrder: true}},
		[]string{topicA, topicB},
	},
	{
		"composite send",
		[]string{queueA + "," + topicA, queueA + "," + queueB},
		[]source{{name: queueA}, {name: topicA}},
		[]string{queueA, queueB},
	},
	{"composite consumer", []string{queueA, queueB}, []source{{name: queueA + "," + queueB, anyOrder: true}}, []string{queueA, queueB}},
	{
		"virtual topic",
		[]string{virtualA, virtualA, groupA},
		[]source{{name: groupA}, {name: groupB}, {name: virtualA}},
		[]string{groupA, groupB},
	},
	{
		"wildcard virtual topic",
		[]string{virtualA, virtualB},
		[]source{{name: groupPattern}, {name: groupA}},
		[]string{groupPattern, groupA},
	},
}

// A connection is the generator's view of one client.
type connection struct {
	name, protocol string
	source         source
	user           string // overrides the user of the generator
	version        string // of STOMP
	ackMode        string
	selector       string // constant, because a new selector deletes a durable subscription
	connected      bool
	subscribed     bool
	lazy           bool // the client leaves messages in its prefetch buffer
}

// A generator builds one program.
type generator struct {
	*rand.Rand
	topology
	steps       []step
	producers   []*connection
	consumers   []*connection
	persistence string // "true", "false" or "mixed"
	expiring    bool
	user        string // the login of the clients, or "" for a broker without logins
	factory     string // of the JMS clients; an element of factories
	smallBodies bool
	unordered   bool // timers or transactions decide the order of the messages
	sent        int
}

func pick[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

// maybe sets an argument to one of the values, with the given probability.
func (g *generator) maybe(percent int, args fields, name string, values ...string) {
	if g.chance(percent) {
		args[name] = pick(g, values...)
	}
}

// A family is a kind of program.
type family struct {
	name  string
	setup setup
	build func(*generator)
}

// families lists the kinds of programs. The number of a program selects one of them.
var families = append(messagingFamilies(),
	family{"received headers", withoutLogins, (*generator).selectByHeaders},
	family{"received headers", withoutLogins, (*generator).selectByHeaders},
	family{"scheduler", withoutLogins, (*generator).scheduleMessages},
	family{"request and reply", withoutLogins, (*generator).requestAndReply},
	family{"XA", withoutLogins, (*generator).workInXA},
	family{"XA", withoutLogins, (*generator).workInXA},
	family{"permissions", withLogins, (*generator).tryPermissions},
	family{"permissions", withLogins, (*generator).tryPermissions},
	family{"with a login", withLogins, (*generator).anyProgram},
	family{"full store", withStoreLimit, (*generator).sendToFullStore},
	family{"large batch", withLittleMemory, (*generator).workInLargeBatch},
	family{"oversized transaction", withLittleMemory, (*generator).exceedTransactionLimit},
	family{"unread replies", withLittleMemory, (*generator).leaveRepliesUnread},
)

func messagingFamilies() []family {
	var list []family
	for _, t := range topologies {
		list = append(list, family{t.name, withoutLogins, func(g *generator) { g.exchangeMessages(t) }})
	}
	return list
}

func familyOf(number int) family { return families[number%len(families)] }

// generate returns the program with the given number. Equal arguments give equal programs.
func generate(seed uint64, number int) []step {
	f := familyOf(number)
	g := &generator{Rand: rand.New(rand.NewPCG(seed, uint64(number))), factory: factoryOf(number)}
	g.persistence = pick(g, "true", "true", "true", "false", "mixed")
	if f.setup.Logins {
		g.user = "admin"
	}
	f.build(g)
	return g.steps
}

// newClient connects a client that uses a random protocol and no transactions.
func (g *generator) newClient(name string) *connection {
	return g.newClientOver(pick(g, overJMS, overSTOMP), name)
}

func (g *generator) newClientOver(protocol, name string) *connection {
	c := &connection{
		name:      name,
		protocol:  protocol,
		version:   "1.2",
		ackMode:   "auto",
		connected: true,
	}
	g.add(c, "connect", fields{"accept-version": c.version})
	return c
}

// listen subscribes with automatic acknowledgement and no options.
func (g *generator) listen(c *connection, name string) {
	args := fields{"id": "s", "destination": g.destination(c, name)}
	g.maybeUseListener(c, args)
	g.add(c, "subscribe", args)
}

// exchangeMessages builds a program in which producers and consumers use the destinations of a topology.
func (g *generator) exchangeMessages(t topology) {
	g.topology = t
	g.expiring = g.chance(20)
	for i := range 2 {
		c := &connection{name: fmt.Sprint("producer", i), protocol: pick(g, overJMS, overSTOMP)}
		g.producers = append(g.producers, c)
		g.connect(c)
	}
	for i, s := range g.sources {
		c := &connection{name: fmt.Sprint("consumer", i), protocol: pick(g, overJMS, overSTOMP), source: s}
		if g.chance(25) && !g.competing() {
			c.selector = pick(g, selectors...)
		}
		g.consumers = append(g.consumers, c)
		if g.chance(60) {
			g.subscribe(c)
		}
	}
	for range 4 + g.IntN(7) {
		g.act()
		g.receiveAll()
	}
	g.finish()
	if g.chance(10) {
		c := &connection{name: "unnamed", protocol: overJMS}
		g.add(c, "connect", fields{"client-id": scope + "-unnamed"})
		g.add(c, "subscribe", fields{"destination": topicA, "name": "", "selector": ""})
	}
}

// competing reports whether two consumers share a queue.
func (g *generator) competing() bool { return g.sources[0].rank != "" }

// anyOrder reports whether the order of a consumer's messages is undefined. JMS orders only the messages of
// one delivery mode.
func (g *generator) anyOrder(c *connection) bool {
	return c.source.anyOrder || g.unordered || g.persistence == "mixed"
}

func (g *generator) add(c *connection, op string, args fields) {
	user := cmp.Or(c.user, g.user)
	if op == "connect" && user != "" {
		args["login"] = user
		args["passcode"] = cmp.Or(args["passcode"], user+"-secret")
	}
	if op == "connect" && c.protocol == overJMS && args["ack"] != "xa" { // a pool for XA needs a transaction manager
		args["factory"] = cmp.Or(args["factory"], g.factory)
	}
	g.steps = append(g.steps, step{c.name, c.protocol, op, args, g.anyOrder(c)})
}

func (g *generator) act() {
	c := pick(g, g.consumers...)
	switch n := g.IntN(100); {
	case n < 35 || g.sent == 0:
		g.sendBatch(pick(g, g.producers...))
	case n < 40 && c.subscribed && c.ackMode != "transacted":
		g.sendBatch(c)
	case n < 45:
		g.sendInvalid(pick(g, g.producers...))
	case n < 50 && !slices.ContainsFunc(g.consumers, func(c *connection) bool { return c.subscribed }):
		g.browse()
	case !c.subscribed:
		g.subscribe(c)
	case n < 80:
		g.settle(c)
	default:
		g.leave(c)
	}
}

func (g *generator) connect(c *connection) {
	args := fields{}
	if c.source.durable {
		args["client-id"] = scope
	}
	if c.protocol == overSTOMP {
		c.version = pick(g, "1.0", "1.1", "1.2", "1.2")
		args["accept-version"] = c.version
	} else {
		c.ackMode = pick(g, "auto", "transacted")
		if c.source.name != "" {
			c.ackMode = pick(g, "auto", "dups-ok", "client", "individual", "transacted")
			g.maybe(50, args, "maximumRedeliveries", "0", "1")
			g.maybe(10, args, "optimizeAcknowledge", "true")
		}
		args["ack"] = c.ackMode
		g.maybe(50, args, "compress", "true")
	}
	c.connected = true
	g.add(c, "connect", args)
}

var selectors = []string{
	"color = 'red'", "color <> 'red'", "color IS NULL", "color LIKE 'r_d%'", "color IN ('red', 'green') OR n = 1",
	"n > 1", "NOT (n < 2)", "n BETWEEN 1 AND 2", "n = '1'", "n / 2 = 1", "n * 1.5 >= 3", "n % 2 = 0", "flag = TRUE", "flag", "NOT flag",
	"JMSPriority > 4", "JMSType = 'order'", "JMSCorrelationID IS NOT NULL", "JMSDeliveryMode = 'PERSISTENT'",
	"JMSXGroupID = 'g1'", "JMSXGroupSeq = 1", "JMSExpiration = 0", "JMSTimestamp > 0", "JMSMessageID IS NOT NULL", "JMSReplyTo IS NULL",
	"color = ''", "nothing IS NULL", "JMSType = ''", "JMSType IS NULL", "JMSCorrelationID = ''", "JMSXGroupID IS NULL",
}

// spell gives the two protocols different texts for one selector. ActiveMQ caches selectors by text, and
// would apply the conversions of a STOMP consumer to a JMS consumer.
func (c *connection) spell(selector string) string {
	if c.protocol == overJMS {
		return strings.ReplaceAll(selector, " ", "  ")
	}
	return selector
}

// consumerOptions returns options that ActiveMQ documents. JMS takes them in the destination name, with the
// prefix "consumer.". STOMP takes them as headers, with the prefix "activemq.".
func (g *generator) consumerOptions(c *connection) fields {
	options := fields{}
	g.maybe(10, options, "dispatchAsync", "true", "false")
	g.maybe(10, options, "maximumPendingMessageLimit", "1000")
	g.maybe(4, options, "retroactive", "true", "false")
	switch {
	case c.source.rank == "exclusive":
		options["exclusive"] = "true"
	case c.source.rank == "priority":
		options["priority"] = pick(g, "1", "5", "127")
	case !g.competing() && !g.anyOrder(c):
		g.maybe(30, options, "prefetchSize", "1", "2", "3")
	}
	if strings.HasPrefix(c.source.name, "topic:") && !c.source.durable {
		g.maybe(30, options, "noLocal", "true")
	}
	return options
}

func (g *generator) subscribe(c *connection) {
	if !c.connected {
		g.connect(c)
	}
	args := fields{"destination": g.destination(c, c.source.name)}
	options := g.consumerOptions(c)
	if c.selector != "" {
		args["selector"] = c.spell(c.selector)
	}
	if c.protocol == overSTOMP {
		c.ackMode = pick(g, "auto", "client", "client-individual", "client-individual")
		args["id"], args["ack"] = "s", c.ackMode
		g.maybe(8, args, "transformation", "jms-byte", "jms-map-json", "jms-map-xml", "jms-json", "jms-xml")
		if c.source.durable {
			options["subscriptionName"] = scope // STOMP 1.0 requires the client ID as the name
		}
		for name, value := range options {
			args["activemq."+name] = value
		}
	} else {
		c.lazy = !g.competing() && !g.anyOrder(c) && g.chance(30)
		if c.source.durable {
			args["name"] = scope
		}
		if options["prefetchSize"] == "3" && !c.source.durable && strings.HasPrefix(c.source.name, "queue:") {
			options["prefetchSize"] = "0"
		}
		if c.selector != "" && g.chance(20) && !strings.ContainsAny(c.selector, "%=,") {
			options["selector"] = c.spell(c.selector)
			delete(args, "selector")
		}
		for i, name := range slices.Sorted(maps.Keys(options)) {
			args["destination"] += fmt.Sprintf("%cconsumer.%s=%s", "?&"[min(i, 1)], name, options[name])
		}
	}
	g.maybeUseListener(c, args)
	c.subscribed = true
	g.add(c, "subscribe", args)
}

// destination converts a name to the form that a client uses.
func (g *generator) destination(c *connection, name string) string {
	if c.protocol == overJMS {
		return name
	}
	return strings.NewReplacer("temp-queue://", "/temp-queue/", "queue://", "/queue/", "topic://", "/topic/").Replace(name)
}

func (g *generator) receiveAll() {
	for _, c := range g.consumers {
		if c.subscribed && c.lazy {
			g.add(c, "receive", fields{"limit": pick(g, "1", "2")})
		} else if c.subscribed {
			g.add(c, "receive", fields{})
		}
	}
}

// settle acknowledges or rejects messages in a way that the consumer's mode allows.
func (g *generator) settle(c *connection) {
	which := fields{}
	if !g.anyOrder(c) {
		g.maybe(60, which, "index", "0", "1", "2")
	}
	switch {
	case c.protocol == overJMS && c.ackMode == "transacted":
		g.add(c, pick(g, "commit", "rollback"), fields{})
	case c.protocol == overJMS && c.ackMode == "client":
		g.add(c, pick(g, "ack", "recover"), fields{})
	case c.protocol == overJMS && c.ackMode == "individual":
		g.add(c, "ack", which)
	case c.protocol == overJMS || c.ackMode == "auto":
	case g.chance(25):
		g.add(c, "begin", fields{})
		g.add(c, "ack", which)
		g.add(c, pick(g, "commit", "rollback"), fields{})
	case c.version != "1.0" && g.chance(40):
		g.add(c, "nack", which)
	default:
		g.add(c, "ack", which)
	}
}

// leave ends a subscription, and sometimes deletes a durable one.
func (g *generator) leave(c *connection) {
	c.subscribed = false
	// A JMS transaction keeps the messages of a closed consumer until it ends.
	if g.chance(50) || c.ackMode == "transacted" {
		c.connected = false
		g.add(c, "disconnect", fields{})
		return
	}
	g.add(c, "unsubscribe", fields{"id": "s"})
	if c.source.durable && g.chance(40) {
		g.add(c, "remove", fields{"id": "s", "name": scope, "activemq.subscriptionName": scope})
	}
}

func (g *generator) browse() {
	if len(g.queues) == 0 || !strings.HasPrefix(g.queues[0], "queue:") || g.queues[0] == groupPattern {
		return
	}
	c := &connection{name: "browser", protocol: pick(g, overJMS, overSTOMP)}
	args := fields{"destination": g.destination(c, g.queues[0])}
	g.maybe(30, args, "selector", c.spell(pick(g, selectors...)))
	g.add(c, "connect", fields{"accept-version": "1.2"})
	if c.protocol == overJMS {
		g.add(c, "browse", args)
	} else {
		args["id"], args["browser"] = "s", "true"
		g.add(c, "subscribe", args)
		g.add(c, "receive", fields{})
	}
	g.add(c, "disconnect", fields{})
}

// finish disconnects the consumers, and receives all messages that remain.
func (g *generator) finish() {
	for _, c := range slices.Backward(g.consumers) { // a preferred consumer leaves last
		if c.connected {
			c.subscribed = false
			g.add(c, "disconnect", fields{})
			g.receiveAll()
		}
	}
	drain := func(s source, selector string) {
		c := &connection{name: "drain", protocol: pick(g, overJMS, overSTOMP), source: s, ackMode: "auto"}
		connect := fields{"accept-version": "1.2"}
		subscribe := fields{"id": "s", "destination": g.destination(c, s.name)}
		if s.durable {
			connect["client-id"], subscribe["name"], subscribe["activemq.subscriptionName"] = scope, scope, scope
		}
		if selector != "" {
			subscribe["selector"] = selector
		}
		g.maybeUseListener(c, subscribe)
		g.add(c, "connect", connect)
		g.add(c, "subscribe", subscribe)
		g.add(c, "receive", fields{})
		g.add(c, "disconnect", fields{})
	}
	for _, c := range g.consumers {
		if c.source.durable && c.selector == "" {
			drain(c.source, "")
		}
	}
	var dead []string
	for _, name := range g.queues {
		if strings.HasPrefix(name, "queue:") {
			drain(source{name: name}, "")
		}
		_, bare, _ := strings.Cut(name, "://")
		dead = append(dead, "queue://DLQ."+bare)
	}
	if len(dead) > 0 {
		drain(source{name: strings.Join(dead, ","), anyOrder: true}, "")
	}
}
