package client_test

import (
	"context"
	"fmt"
	"log"
	"net"
	"time"

	"baton/node/client"
	"baton/node/client/clienttest"
)

// startBroker replaces a cluster, so that the examples run anywhere.
func startBroker() *clienttest.Server {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	broker, err := clienttest.New(clienttest.Config{Listener: ln}, nil)
	if err != nil {
		log.Fatal(err)
	}
	return broker
}

// This producer and consumer survive a leader failure. List all nodes in any order; the client
// finds the leader.
func Example() {
	broker := startBroker()
	defer broker.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	c, err := client.Dial(ctx, client.Config{
		Addresses: []string{broker.Addr()}, // for the demo: 127.0.0.1:61613, :61623 and :61633
		Resend:    true,                    // resend in-doubt messages with deduplication
	})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	// If Send returns no error, a quorum of nodes has the message on disk.
	if _, err := c.Send(ctx, "/queue/orders", "text/plain", []byte("two coffees"), map[string]string{"table": "7"}); err != nil {
		log.Fatal(err)
	}

	served := make(chan error)
	sub, err := c.Subscribe(ctx, "/queue/orders", client.AckIndividual, 0, func(m *client.Message) {
		fmt.Printf("table %s: %s\n", m.Get("table"), m.Body)
		served <- m.Ack(ctx) // after an error the message may be redelivered
	})
	if err != nil {
		log.Fatal(err)
	}
	defer sub.Close()
	if err := <-served; err != nil {
		log.Fatal(err)
	}
	// Output: table 7: two coffees
}

// This example sends many messages in order without waiting for each receipt.
func ExampleClient_NewStream() {
	broker := startBroker()
	defer broker.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cfg, err := client.ParseURI("failover:(stomp://" + broker.Addr() + ")?maxReconnectDelay=500")
	if err != nil {
		log.Fatal(err)
	}
	c, err := client.New(cfg)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	stream := c.NewStream(256) // maximum number of unconfirmed messages
	for i := range 1000 {
		if err := stream.Send(ctx, "/queue/numbers", "text/plain", fmt.Append(nil, i), nil); err != nil {
			log.Fatal(err) // the error identifies the message and the outcome of later ones
		}
	}
	if err := stream.Flush(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println(stream.Sent(), "are stored")
	// Output: 1000 are stored
}
