package e2e

import (
	"context"
	"math/rand/v2"
	"strings"
)

// appClients holds the Maven profiles of the Java clients 5.14, 5.17 and 6, for consecutive seeds.
var appClients = [...]string{"javax-5.14", "javax", "jakarta"}

// A jmsFactory is the connection factory of a Java program; see testdata/application/Connections.java.
type jmsFactory string

const (
	bareFactory    jmsFactory = "bare"    // ActiveMQConnectionFactory
	pooledFactory  jmsFactory = "pooled"  // ActiveMQ's PooledConnectionFactory
	cachingFactory jmsFactory = "caching" // Spring's CachingConnectionFactory
)

// A jmsContainer is the listener container of a JMS consumer.
type jmsContainer string

const (
	noContainer      jmsContainer = "none"
	defaultContainer jmsContainer = "default" // Spring's DefaultMessageListenerContainer, which calls receive
	simpleContainer  jmsContainer = "simple"  // Spring's SimpleMessageListenerContainer, which sets a MessageListener
)

// A jmsFramework selects the factories and containers of one plan. Every second connection comes from a pool.
type jmsFramework struct {
	rng       *rand.Rand
	next      int
	factories map[string]jmsFactory // by connection
}

func newJMSFramework(seed uint64) *jmsFramework {
	rng := rand.New(rand.NewPCG(seed, 3))
	return &jmsFramework{rng: rng, next: rng.IntN(4), factories: map[string]jmsFactory{}}
}

// factory returns the factory of the named connection. Equal names give equal results.
func (f *jmsFramework) factory(connection string) jmsFactory {
	if f.factories[connection] == "" {
		f.factories[connection] = []jmsFactory{pooledFactory, bareFactory, cachingFactory, bareFactory}[f.next%4]
		f.next++
	}
	return f.factories[connection]
}

// container returns a random container for a consumer of the named connection, with an element of listenerAckModes.
// Only a pool has containers, and they do not use the two modes that JMS lacks.
func (f *jmsFramework) container(connection, ack string) jmsContainer {
	if f.factory(connection) == bareFactory || ack == "individual" || ack == "optimized" {
		return noContainer
	}
	return oneOf(f.rng, noContainer, defaultContainer, simpleContainer)
}

// reportConnectionError handles an error for the ExceptionListener of a JMS connection. A pool closes the connection after it.
func (r *appRun) reportConnectionError(client, text string) {
	if r.allowsErrors.Load() {
		r.ledger.note(client, text)
		return
	}
	r.t.Errorf("a pool would close the connection of %s: %s", client, text)
}

// checkNoDeadLetters fails the test if a dead-letter queue has a message.
func (r *appRun) checkNoDeadLetters(ctx context.Context) {
	queues, err := r.cluster.Queues(ctx)
	if err != nil {
		r.t.Errorf("cannot list the queues: %v", err)
	}
	for _, q := range queues {
		if strings.HasSuffix(q.Name, "DLQ") && q.Depth > 0 {
			r.t.Errorf("%s has %d dead letters, but the application has rejected no message", q.Name, q.Depth)
		}
	}
}
