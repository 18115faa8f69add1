package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/cluster"
	"baton/node/client"
	"baton/node/protocol/stomp"
)

const (
	wideTopic = "/topic/wide"
	// largestTransactionMax ends the search for the largest transaction, in messages.
	largestTransactionMax = 1000
	probeInterval         = 10 * time.Millisecond
)

var wideBody = make([]byte, 300)

// BenchmarkWideFanOut saturates a topic that has offline durable subscriptions, on three node
// processes with default settings. It measures the effect on an unrelated queue, and then kills the
// leader under the same load. -benchtime sets the duration of the load before the kill.
//
//	msgs/s       confirmed messages per second; each message has one copy per subscription
//	p99-ms       99th percentile of the time from send to delivery on the unrelated queue
//	failover-ms  time from SIGKILL until the unrelated queue delivers a message that was sent later
//	peak-MiB     highest peak resident memory of any node
//	msgs/tx      messages per transaction
func BenchmarkWideFanOut(b *testing.B) {
	for _, subscriptions := range []int{10, 1000} {
		run := func(name string, producers func(*wideLoad) []func() error) {
			b.Run(fmt.Sprintf("subscriptions=%d/%s", subscriptions, name), func(b *testing.B) {
				l := newWideLoad(b, subscriptions)
				l.measure(producers(l))
			})
		}
		run("single", func(l *wideLoad) []func() error { return l.streamProducers(1, 1) })
		run("pipelined", func(l *wideLoad) []func() error { return l.streamProducers(4, 64) })
		run("tx100", func(l *wideLoad) []func() error { return l.transactionProducers(100) })
		run("largest-tx", func(l *wideLoad) []func() error {
			return l.transactionProducers(l.findLargestTransaction())
		})
	}
}

// wideLoad is a cluster with the subscriptions of wideTopic, and the state of its producers.
type wideLoad struct {
	b         *testing.B
	c         *cluster.Cluster
	ctx       context.Context
	stop      context.CancelFunc // ends the producers
	confirmed atomic.Int64       // messages
	lastID    atomic.Int64       // last deduplication ID of a transacted message
	txSize    int                // messages per transaction; 0 for single sends
}

func newWideLoad(b *testing.B, subscriptions int) *wideLoad {
	l := &wideLoad{b: b, c: launch(b, func(cfg *cluster.Config) { cfg.Direct, cfg.ElectionTimeout = true, 0 })}
	l.ctx, l.stop = context.WithCancel(b.Context())
	conn, err := l.connect("subscriber")
	require.NoError(b, err)
	defer conn.Close()
	for i := range subscriptions {
		id := strconv.Itoa(i)
		require.NoError(b, conn.Request(l.ctx,
			frameOf(stomp.CmdSubscribe, nil, "id", id, "destination", wideTopic, "ack", "client", "activemq.subscriptionName", id)))
	}
	require.NoError(b, conn.Request(l.ctx, frameOf(stomp.CmdDisconnect, nil)))
	return l
}

// frameOf returns a frame with the given pairs of header names and values.
func frameOf(command string, body []byte, pairs ...string) *stomp.Frame {
	f := &stomp.Frame{Command: command, Body: body}
	for pair := range slices.Chunk(pairs, 2) {
		f.Set(pair[0], pair[1])
	}
	return f
}

func (l *wideLoad) clientConfig(clientID string) client.Config {
	return client.Config{
		Addresses:         l.c.StompAddresses(),
		ClientID:          clientID,
		HeartBeat:         -1,
		MaxReconnectDelay: probeInterval,
		Timeout:           patience,
		ReceiptTimeout:    patience,
	}
}

func (l *wideLoad) dial() *client.Client { return dialSTOMP(l.b, l.clientConfig("")) }

func (l *wideLoad) connect(clientID string) (*client.Conn, error) {
	ctx, cancel := context.WithTimeout(l.ctx, patience)
	defer cancel()
	conn, err := client.Connect(ctx, l.clientConfig(clientID))
	if err == nil {
		conn.Start(func(*stomp.Frame) {})
	}
	return conn, err
}

// streamProducers returns n producers that each keep up to window messages unconfirmed. A stream
// gives each message a deduplication ID.
func (l *wideLoad) streamProducers(n, window int) (producers []func() error) {
	for range n {
		stream := l.dial().NewStream(window)
		producers = append(producers, func() error {
			before := stream.Sent()
			err := stream.Send(l.ctx, wideTopic, "", wideBody, nil)
			l.confirmed.Add(int64(stream.Sent() - before))
			return err
		})
	}
	return producers
}

// transactionProducers returns one producer that waits for the receipt of each commit.
func (l *wideLoad) transactionProducers(size int) []func() error {
	l.txSize = size
	return []func() error{func() error {
		err := l.commitTransaction(size)
		if err == nil {
			l.confirmed.Add(int64(size))
		}
		if errors.Is(err, client.ErrInDoubt) || errors.Is(err, client.ErrStale) { // the leader was killed
			return nil
		}
		return err
	}}
}

// commitTransaction sends one transaction on a new connection.
func (l *wideLoad) commitTransaction(size int) error {
	conn, err := l.connect("")
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SendAsync(l.ctx, frameOf(stomp.CmdBegin, nil, "transaction", "t")) // the commit reports any failure
	for range size {
		id := strconv.FormatInt(l.lastID.Add(1), 10)
		_ = conn.SendAsync(l.ctx, frameOf(stomp.CmdSend, wideBody, "transaction", "t", "destination", wideTopic, client.DedupHeader, id))
	}
	return conn.Request(l.ctx, frameOf(stomp.CmdCommit, nil, "transaction", "t"))
}

// findLargestTransaction returns the most messages that the broker commits in one transaction. It
// doubles the size until the broker refuses, and then bisects.
func (l *wideLoad) findLargestTransaction() int {
	accepted, refused := 0, largestTransactionMax+1
	for size := 100; accepted+1 < refused; size = min(2*size, (accepted+refused)/2) {
		err := l.commitTransaction(size)
		if errors.Is(err, client.ErrRefused) && !errors.Is(err, client.ErrInDoubt) {
			refused = size
			continue
		}
		require.NoError(l.b, err, "transaction of %d messages", size)
		accepted = size
	}
	require.Positive(l.b, accepted, "the broker refuses every transaction")
	return accepted
}

// measure calls each producer repeatedly on its own goroutine, and reports the metrics.
func (l *wideLoad) measure(producers []func() error) {
	b, p := l.b, newProbe(l)
	var running sync.WaitGroup
	defer running.Wait()
	defer l.stop()
	for _, produce := range producers {
		running.Go(func() {
			for l.ctx.Err() == nil {
				if err := produce(); err != nil && l.ctx.Err() == nil {
					b.Errorf("a producer failed: %v", err)
					return
				}
			}
		})
	}
	for b.Loop() {
		p.sendNext()
	}
	rate := float64(l.confirmed.Load()) / b.Elapsed().Seconds()
	measured := len(p.sent)
	p.sendUntil("the unrelated queue delivers its messages", func() bool { return p.delivered() >= measured })

	leader := leaderOf(b, l.c)
	peak := memoryKiB(b, pidOf(b, l.c, leader), "VmHWM")
	killed := time.Now()
	require.NoError(b, l.c.Do(l.ctx, "kill", leader))
	first := len(p.sent) // the first message that the killed leader cannot have received
	p.sendUntil("the unrelated queue delivers after the kill", func() bool { return p.delivered() > first })
	before := l.confirmed.Load()
	p.sendUntil("the new leader confirms a message to the topic", func() bool { return l.confirmed.Load() > before })
	for _, node := range l.c.NodeNames() {
		if node != leader {
			peak = max(peak, memoryKiB(b, pidOf(b, l.c, node), "VmHWM"))
		}
	}

	latencies := make([]time.Duration, measured)
	for i := range latencies {
		latencies[i] = p.arrival(i).Sub(p.sent[i])
	}
	slices.Sort(latencies)
	b.ReportMetric(0, "ns/op") // an iteration only waits for the next probe
	b.ReportMetric(rate, "msgs/s")
	b.ReportMetric(latencies[measured*99/100].Seconds()*1000, "p99-ms")
	b.ReportMetric(p.arrival(first).Sub(killed).Seconds()*1000, "failover-ms")
	b.ReportMetric(float64(peak)/1024, "peak-MiB")
	if l.txSize > 0 {
		b.ReportMetric(float64(l.txSize), "msgs/tx")
	}
}

// A probe sends numbered messages to the unrelated queue at a fixed rate. It does not wait for
// receipts or deliveries, so a stall affects as many samples as its duration warrants.
type probe struct {
	l      *wideLoad
	stream *client.Stream
	ticker *time.Ticker
	sent   []time.Time // by message number

	mu      sync.Mutex
	arrived []time.Time // first delivery by message number
}

func newProbe(l *wideLoad) *probe {
	p := &probe{l: l, stream: l.dial().NewStream(1 << 20), ticker: time.NewTicker(probeInterval)}
	_, err := l.dial().Subscribe(l.ctx, "/queue/unrelated", client.AckIndividual, 1<<15, func(m *client.Message) {
		p.mu.Lock()
		if string(m.Body) == strconv.Itoa(len(p.arrived)) { // other numbers are redeliveries
			p.arrived = append(p.arrived, time.Now())
		}
		p.mu.Unlock()
		_ = m.AckAsync(func(error) {}) // the kill may lose an acknowledgement
	})
	require.NoError(l.b, err)
	return p
}

func (p *probe) sendNext() {
	<-p.ticker.C
	body := []byte(strconv.Itoa(len(p.sent)))
	p.sent = append(p.sent, time.Now())
	require.NoError(p.l.b, p.stream.Send(p.l.ctx, "/queue/unrelated", "", body, nil))
}

func (p *probe) sendUntil(what string, condition func() bool) {
	for began := time.Now(); !condition(); p.sendNext() {
		require.Less(p.l.b, time.Since(began), patience, "timed out while waiting until %s", what)
	}
}

func (p *probe) delivered() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.arrived)
}

func (p *probe) arrival(number int) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.arrived[number]
}
