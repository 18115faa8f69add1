package differential

import (
	"fmt"
	"strings"
)

// factories lists the connection factories of consecutive programs of a family. "pooled" is ActiveMQ's
// PooledConnectionFactory, and "caching" is Spring's CachingConnectionFactory. Both close their connection after an error for
// its ExceptionListener. Each later step of that client has the outcome "closed".
var factories = [...]string{"pooled", "bare", "caching", "bare"}

func factoryOf(number int) string {
	round, family := number/len(families), number%len(families)
	return factories[(round+family)%len(factories)]
}

// listeners lists the values of the argument "listener": a plain MessageListener, and Spring's DefaultMessageListenerContainer
// and SimpleMessageListenerContainer. A listener has its own session, and acknowledges automatically. A receive step returns
// the messages that it has received.
var listeners = []string{"plain", "default", "simple"}

// maybeUseListener gives most automatically acknowledging JMS consumers of a pool a listener. args belongs to a subscription.
func (g *generator) maybeUseListener(c *connection, args fields) {
	pulls := strings.Contains(args["destination"], "prefetchSize=0")
	if g.factory != "bare" && c.protocol == overJMS && c.ackMode == "auto" && !c.lazy && !pulls {
		g.maybe(75, args, "listener", listeners...)
	}
}

// Limits of Baton in the setup withLittleMemory, in bytes.
const (
	smallTransactionLimit = 1 << 20
	smallTemporaryLimit   = 8 << 20 // half of the memory for topics
)

// bulk returns the arguments of asynchronous JMS sends of large messages, whose bodies have the given total size in bytes.
func (g *generator) bulk(c *connection, to string, total int) fields {
	const size = 100_000
	args := g.plainMessage(c, to)
	args["async"] = "true"
	args["size"] = fmt.Sprint(size)
	args["copies"] = fmt.Sprint(total / size)
	return args
}

// startService connects a JMS client with the given acknowledgement mode, and starts its listener for queueA.
func (g *generator) startService(ackMode string) *connection {
	c := &connection{name: "service", protocol: overJMS}
	g.add(c, "connect", fields{"ack": ackMode})
	g.add(c, "subscribe", fields{"destination": queueA, "listener": pick(g, listeners...)})
	return c
}

// workInLargeBatch builds a program whose job sends a result for each message of its prefetch, and then commits.
// The results need two thirds of the transaction's limit.
func (g *generator) workInLargeBatch() {
	g.queues = []string{queueA, queueB}
	g.persistence = "true"
	count := pick(g, 10, 20)
	producer := g.newClient("producer")
	for range count {
		g.add(producer, "send", g.plainMessage(producer, queueA))
	}
	job := &connection{name: "job", protocol: overJMS}
	g.add(job, "connect", fields{"ack": "transacted"})
	g.add(job, "subscribe", fields{"destination": fmt.Sprint(queueA, "?consumer.prefetchSize=", count)})
	for range count {
		g.add(job, "receive", fields{"limit": "1", "at-least": "1"})
		result := g.plainMessage(job, queueB)
		result["size"] = fmt.Sprint(smallTransactionLimit * 2 / 3 / count)
		g.maybe(50, result, "async", "true")
		g.add(job, "send", result)
	}
	g.add(job, "commit", fields{})
	g.add(job, "disconnect", fields{})
	g.finish()
}

// exceedTransactionLimit builds a program in which a listener shares its connection with a transaction that is too large for Baton.
// The commit may fail, which is the listed difference "limits". The listener must continue.
func (g *generator) exceedTransactionLimit() {
	g.queues = []string{queueA}
	service := g.startService("transacted")
	g.add(service, "send", g.bulk(service, queueB, 2*smallTransactionLimit))
	g.add(service, pick(g, "try-commit", "try-commit", "rollback"), fields{})
	producer := g.newClient("producer")
	g.add(producer, "send", g.plainMessage(producer, queueA))
	g.add(service, "receive", fields{"at-least": "1"})
	g.add(service, "disconnect", fields{})
	g.finish()
}

// leaveRepliesUnread builds a program in which a service fills the temporary queue of a requester that does not read it.
// The service must still answer another requester.
func (g *generator) leaveRepliesUnread() {
	g.persistence = "false"
	service := g.startService("auto")
	ask := func(requester *connection, replies string) {
		request := g.plainMessage(requester, queueA)
		request["reply-to"] = g.destination(requester, replies)
		g.add(requester, "send", request)
		g.add(service, "receive", fields{"at-least": "1", "remember": "true"})
	}
	// The owner of the full queue gets an error, which is a listed difference. Its pool would then delete the queue.
	idler := &connection{name: "idler", protocol: overJMS}
	g.add(idler, "connect", fields{"factory": "bare"})
	ask(idler, "temp-queue://r")
	flood := g.bulk(service, "$reply-to", smallTemporaryLimit*5/4)
	flood["from"] = "0"
	g.add(service, "send", flood)

	requester := g.newClient("requester")
	g.listen(requester, queueB)
	ask(requester, queueB)
	g.add(service, "send", g.plainMessage(service, queueB))
	g.add(requester, "receive", fields{"at-least": "1"})
}
