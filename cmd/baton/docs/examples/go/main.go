// This program is an example of a Baton client that uses go-stomp.
//
// With the argument "produce", it sends each line of standard input to the queue "tasks".
// With "consume", it prints and acknowledges the messages of that queue.
package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"strings"
	"time"

	"github.com/go-stomp/stomp/v3"
)

const queue = "/queue/tasks"

func main() {
	switch strings.Join(os.Args[1:], " ") {
	case "produce":
		produce()
	case "consume":
		for {
			conn := connect()
			log.Print(consume(conn))
			_ = conn.MustDisconnect()
			time.Sleep(100 * time.Millisecond)
		}
	default:
		log.Fatal("usage: go run . produce|consume")
	}
}

// connect tries each node in turn until the leader accepts the connection.
func connect() *stomp.Conn {
	brokers := cmp.Or(os.Getenv("BROKERS"), "127.0.0.1:61613,127.0.0.1:61623,127.0.0.1:61633")
	for ; ; time.Sleep(100 * time.Millisecond) {
		for _, address := range strings.Split(brokers, ",") {
			conn, err := dial(address)
			if err == nil {
				log.Print("connected to ", address)
				return conn
			}
			if strings.Contains(err.Error(), "authentication failed") {
				log.Fatal(err)
			}
			log.Print(err)
		}
	}
}

func dial(address string) (*stomp.Conn, error) {
	// A frozen node accepts the connection but does not reply, so the timeout covers TLS and the login.
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	socket, err := openSocket(ctx, address)
	if err != nil {
		return nil, err
	}
	conn, err := stomp.ConnectWithContext(ctx, socket,
		stomp.ConnOpt.Login(os.Getenv("BROKER_USER"), os.Getenv("BROKER_PASSWORD")),
		stomp.ConnOpt.HeartBeat(2*time.Second, 2*time.Second),
		stomp.ConnOpt.HeartBeatError(time.Second))
	if err != nil {
		socket.Close()
	}
	return conn, err
}

// openSocket uses TLS if TLS_CA names a file with CA certificates.
func openSocket(ctx context.Context, address string) (net.Conn, error) {
	caFile := os.Getenv("TLS_CA")
	if caFile == "" {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	pem, err := os.ReadFile(caFile)
	if err != nil {
		log.Fatal(err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		log.Fatal(caFile, " contains no certificate")
	}
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: roots}}
	return dialer.DialContext(ctx, "tcp", address)
}

func produce() {
	conn := connect()
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		id := stomp.SendOpt.Header("baton-dedup-id", rand.Text()) // A resend uses the same ID.
		for {
			err := conn.Send(queue, "text/plain", []byte(lines.Text()), id, stomp.SendOpt.Receipt)
			if err == nil {
				break
			}
			if isRefusal(err) {
				log.Fatal("refused: ", err)
			}
			log.Print(err)
			_ = conn.MustDisconnect()
			conn = connect()
		}
		fmt.Println("confirmed", lines.Text())
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}

// isRefusal reports whether the broker refused a message. After any other error, the message may or
// may not be stored.
func isRefusal(err error) bool {
	var e stomp.Error
	if !errors.As(err, &e) || e.Frame == nil {
		return false
	}
	header := e.Frame.Header
	return header.Get("receipt-id") != "" && header.Get("baton-outcome") != "in-doubt"
}

// consume receives messages until the connection fails.
func consume(conn *stomp.Conn) error {
	prefetch := stomp.SubscribeOpt.Header("activemq.prefetchSize", "10")
	subscription, err := conn.Subscribe(queue, stomp.AckClientIndividual, prefetch)
	if err != nil {
		return err
	}
	for {
		message, err := subscription.Read()
		if err != nil {
			return err
		}
		fmt.Println("received", string(message.Body))
		if err := conn.Ack(message); err != nil { // Acknowledge only after the work is done.
			return err
		}
	}
}
