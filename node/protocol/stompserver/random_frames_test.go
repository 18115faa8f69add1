package stompserver_test

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/protocol/connector"
	"baton/node/protocol/stomp"
	"baton/store"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// No input from clients or operators may stop a leader or produce a log that another node cannot
// apply.
//
// Random frames with boundary values pass through a server and its broker into a log and an index.
// The leadership and the policies change several times while the clock runs and jumps. A second
// node then applies the log and must reach the same index, also after a restart.
func TestRandomFramesKeepReplicasConsistent(t *testing.T) {
	t.Parallel()
	seed := batontest.Seed(t)
	runs := 5 / batontest.Stride(5)
	frames, records := 0, 0
	for i := range runs {
		seed := seed + uint64(i)
		if !t.Run(fmt.Sprintf("BATON_SEED=%d", seed), func(t *testing.T) {
			r := &randomRun{rng: rand.New(rand.NewPCG(seed, 0))}
			r.run(t)
			frames += r.frames
			records += r.follow(t)
		}) {
			return
		}
	}
	t.Logf("seeds %d to %d: %d frames, %d records applied by two nodes", seed, seed+uint64(runs)-1, frames, records)
}

// FuzzFrames checks that a second node reaches the same index after arbitrary client input.
// A fuzzer cannot guess an ack ID, so the text latestAck stands for the ID of the latest delivery.
func FuzzFrames(f *testing.F) {
	const latestAck = "LATEST"
	batontest.LimitMinimization()
	for _, from := range []string{"/queue/a", "/topic/a", "/topic/a\nactivemq.subscriptionName:d"} {
		to, _, _ := strings.Cut(from, "\n")
		send := "SEND\ndestination:" + to + "\npersistent:true\n\nx\x00"
		f.Add([]byte("SUBSCRIBE\nid:1\nack:client\ndestination:" + from + "\n\n\x00" +
			send + "ACK\nid:" + latestAck + "\n\n\x00" +
			send + "NACK\nid:" + latestAck + "\n\n\x00" +
			send + "ACK\ntransaction:t\nid:" + latestAck + "\n\n\x00" +
			"COMMIT\ntransaction:t\n\n\x00UNSUBSCRIBE\nid:1\n\n\x00DISCONNECT\nreceipt:r\n\n\x00"))
	}
	x := &randomRun{rng: rand.New(rand.NewPCG(1, 1))}
	var id atomic.Value
	id.Store(latestAck)
	for range 20 {
		var frames strings.Builder
		for range 20 {
			frame := x.frame(&drainingClient{ack: &id})
			if len(frame) < 200 { // in a long frame, most mutations would only change padding
				frames.WriteString(frame)
			}
		}
		f.Add([]byte(frames.String()))
	}
	f.Fuzz(func(t *testing.T, frames []byte) {
		x := &randomRun{rng: rand.New(rand.NewPCG(1, 1))}
		memnet.Test(t, func(t *testing.T) {
			x.log = brokertest.NewLog()
			_, address, end := x.serve(t)
			c := x.connect(t, address)
			for frame := range strings.SplitAfterSeq(string(frames), "\x00") {
				c.write(strings.ReplaceAll(frame, latestAck, c.ack.Load().(string)))
				synctest.Wait()
			}
			synctest.Sleep(3 * time.Second) // let scheduled messages become due
			c.nc.Close()
			end()
			x.end(t)
		})
		x.followInIndex(t)
	})
}

// randomRun is the state of one run.
type randomRun struct {
	rng    *rand.Rand
	frames int
	log    *brokertest.Log
	raw    [][]byte
	dump   string
}

func pickOne[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func (x *randomRun) run(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		x.log = brokertest.NewLog()
		for range 4 {
			x.lead(t)
			// synctest's clock ends in the year 2262.
			synctest.Sleep(pickOne(x.rng, 0, time.Second, 24*time.Hour, 50*366*24*time.Hour))
		}
		x.end(t)
	})
}

// end records the final state of the first node.
func (x *randomRun) end(t *testing.T) {
	require.Empty(t, x.log.Refused(), "what the log refuses was refused before, with a reason for whoever sent it")
	var err error
	x.dump, err = x.log.Dump()
	require.NoError(t, err)
	x.raw = x.log.Raw()
}

// lead runs one leadership.
func (x *randomRun) lead(t *testing.T) {
	b, address, end := x.serve(t)
	var clients []*drainingClient
	for range 3 {
		clients = append(clients, x.connect(t, address))
	}
	for range 150 {
		switch c := pickOne(x.rng, clients...); {
		case x.rng.IntN(60) == 0:
			c.nc.Close()
		case x.rng.IntN(20) == 0:
			synctest.Sleep(time.Duration(x.rng.IntN(3000)) * time.Millisecond)
		case x.rng.IntN(10) == 0:
			x.operate(b)
		case !c.write(x.frame(c)):
			clients[slices.Index(clients, c)] = x.connect(t, address)
		}
		x.frames++
	}
	synctest.Wait()
	for _, c := range clients {
		c.nc.Close()
	}
	end()
}

// serve starts a leadership and returns a function that ends it.
func (x *randomRun) serve(t *testing.T) (*broker.Broker, string, func()) {
	failed := func(err error) { t.Errorf("the leadership ended: %v", err) }
	b := x.log.Broker(t, func(c *broker.Config) {
		c.OnFailure, c.Policies = failed, x.policies()
		c.TransactionBytes = int64(pickOne(x.rng, 0, 100<<10))
	})
	memnet.NetworkOf(t).SetBufferSize(0)
	ln := memnet.Listen(t)
	s, err := newServer(config{
		Listener: ln,
		Limits:   stomp.Limits{HeaderLine: record.MaxStringSize, HeaderBytes: 1 << 20, Body: 1 << 20},
		Config: connector.Config{
			Broker: b,
			Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError})),
		},
	})
	require.NoError(t, err)
	go s.Serve()
	return b, ln.Addr().String(), func() {
		synctest.Wait()
		s.Close("end of a leadership")
		b.Close()
		require.Zero(t, s.Stats().Panics)
	}
}

// policies returns different policies for each leadership, so that scheduled messages reach
// destinations whose policy has changed.
func (x *randomRun) policies() policy.Table {
	if x.rng.IntN(3) == 0 {
		return nil
	}
	return brokertest.Policies(func(p *policy.Policy) {
		p.Redelivery.Max, p.Redelivery.Delay = pickOne(x.rng, -1, 0, 6), pickOne(x.rng, 0, time.Second)
		p.DeadLetter.Discard = x.rng.IntN(4) == 0
		p.DeadLetter.NonPersistent = pickOne(x.rng, policy.KeepAll, policy.KeepNone, policy.KeepUnexpired)
		p.Expiry.Default = pickOne[time.Duration](x.rng, 0, 1, math.MaxInt64)
		p.Expiry.Max = pickOne(x.rng, 0, 0, time.Second, math.MaxInt64)
		p.Limits.MessageSize = pickOne[int64](x.rng, 0, 0, 10)
		p.Limits.Messages = pickOne[int64](x.rng, 0, 0, 5)
		p.Limits.Wait = time.Second
	})
}

// operate performs random admin operations, including values that the admin API would reject.
func (x *randomRun) operate(b *broker.Broker) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	queue := pickOne(x.rng, "a", "b", "DLQ", destination.Schedule, x.text(destination.NameMax))
	switch x.rng.IntN(5) {
	case 0:
		m := record.Message{Priority: uint8(x.rng.IntN(10)), Body: []byte("x"), DedupID: x.text(256)}
		m.Deadline, m.Headers = max(x.number(), 0), []record.HeaderField{{
			Name:  x.text(record.MaxStringSize),
			Value: x.text(record.MaxStringSize),
		}}
		b.Admin().Publish(ctx, queue, m)
	case 1:
		b.Admin().Remove(ctx, queue, nil, nil)
	case 2:
		b.Admin().Move(ctx, queue, pickOne(x.rng, "", "a", "c"), nil, nil)
	case 3:
		b.Admin().DeleteQueue(ctx, queue)
	case 4:
		b.Admin().RemoveDurable(ctx, "c", x.text(destination.IdentityMax), 0)
	}
}

// drainingClient is a client that reads and discards all frames in the background.
type drainingClient struct {
	nc interface {
		Write([]byte) (int, error)
		Close() error
	}
	ack *atomic.Value // ack ID of the latest message, as a string
}

func (x *randomRun) connect(t *testing.T, address string) *drainingClient {
	c := dialRaw(t, address)
	s := &drainingClient{nc: c.Socket, ack: new(atomic.Value)}
	s.ack.Store("1-1")
	var connected sync.WaitGroup
	connected.Go(func() {
		c.Decoder.Next()
	})
	s.write(fmt.Sprintf("CONNECT\naccept-version:1.2\nhost:x\nclient-id:%s\n\n\x00",
		pickOne(x.rng, "c", "d", strings.Repeat("c", destination.IdentityMax))))
	connected.Wait()
	s.write("BEGIN\ntransaction:t\n\n\x00")
	c.Decoder.Configure(stomp.V12, stomp.Limits{
		Body:        2 << 20,
		HeaderLine:  1 << 20,
		HeaderBytes: 4 << 20,
		Headers:     2000,
	})
	go func() {
		for {
			f, err := c.Decoder.Next()
			if err != nil {
				return
			}
			if id := f.Get("ack"); id != "" {
				s.ack.Store(id)
			}
		}
	}()
	return s
}

func (s *drainingClient) write(frame string) bool {
	_, err := s.nc.Write([]byte(frame))
	return err == nil
}

// bad reports whether to generate an invalid value. That is rare, because one such value
// invalidates the whole frame.
func (x *randomRun) bad() bool { return x.rng.IntN(40) == 0 }

// text returns a short string or one of maximum length.
func (x *randomRun) text(most int) string {
	n := pickOne(x.rng, 1, 1, 1, 1, most/2, most-1, most)
	if x.bad() {
		n = pickOne(x.rng, 0, most+1)
	}
	return strings.Repeat(pickOne(x.rng, "a", "b", "<"), n)
}

func (x *randomRun) number() int64 {
	if x.bad() {
		return pickOne[int64](x.rng, -1, math.MinInt64)
	}
	return pickOne(x.rng, 0, 1, 9, 10, 255, 256, 1000, time.Now().UnixMilli(), time.Now().UnixMilli()+1000,
		math.MaxInt32, math.MaxInt32+1, math.MaxUint32, math.MaxInt64-1, math.MaxInt64)
}

func (x *randomRun) destination() string {
	one := func() string {
		if x.bad() {
			return pickOne(x.rng, "", "a", "/queue/*", "/topic/>", "/queue/a?b=c")
		}
		name := pickOne(x.rng, "a", "b", "c.d", "DLQ", "VirtualTopic.v", x.text(destination.NameMax))
		if x.rng.IntN(20) == 0 {
			return pickOne(x.rng, "/temp-queue/", "/temp-topic/") + name
		}
		return pickOne(x.rng, "/queue/", "/queue/", "/topic/") + name
	}
	parts := []string{one()}
	for range pickOne(x.rng, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2, destination.PartsMax-1) {
		parts = append(parts, "/queue/"+strings.Repeat("p", len(parts)))
	}
	if x.bad() {
		parts = append(parts, parts...)
	}
	return strings.Join(parts, ",")
}

// frame returns a client's next frame.
func (x *randomRun) frame(c *drainingClient) string {
	var b strings.Builder
	header := func(name, value string) { fmt.Fprintf(&b, "%s:%s\n", name, value) }
	maybe := func(of int, name string, value func() string) {
		if x.rng.IntN(of) == 0 {
			header(name, value())
		}
	}
	number := func() string {
		if x.bad() {
			return pickOne(x.rng, "9223372036854775808", "x", "")
		}
		return strconv.FormatInt(x.number(), 10)
	}
	long := func() string { return x.text(record.MaxStringSize - 30) }
	body := ""
	switch kind := x.rng.IntN(30); {
	case kind < 18:
		to := x.destination()
		b.WriteString("SEND\n")
		header("destination", to)
		maybe(3, "expires", number)
		maybe(3, "timestamp", number)
		maybe(5, "priority", func() string { return strconv.Itoa(x.rng.IntN(10)) })
		x.plan(maybe, long)
		maybe(4, "baton-dedup-id", func() string { return x.text(256) })
		maybe(4, "persistent", func() string { return pickOne(x.rng, "false", "true", "x") })
		maybe(6, "reply-to", x.destination)
		maybe(6, "JMSXGroupID", long)
		maybe(6, "x", long)
		maybe(4, "transaction", func() string { return "t" })
		for i := range pickOne(x.rng, 0, 0, 0, 0, 0, 0, 0, 0, broker.HeadersMax-5, broker.HeadersMax) {
			header("h"+strconv.Itoa(i), "")
		}
		size := pickOne(x.rng, 0, 1, 11, 1000)
		if !strings.Contains(to, ",") { // a composite would only make the test slower
			size = pickOne(x.rng, size, size, size, size, size, size, 1<<16, 1<<20>>x.rng.IntN(8))
		}
		body = strings.Repeat("x", size)
	case kind < 21:
		b.WriteString("SUBSCRIBE\n")
		header("id", strconv.Itoa(x.rng.IntN(1000)))
		header("ack", pickOne(x.rng, "auto", "client", "client-individual"))
		if x.rng.IntN(2) == 0 {
			header("destination", "/topic/"+pickOne(x.rng, "a", "b", ">", x.text(destination.NameMax)))
			header("activemq.subscriptionName", x.text(destination.IdentityMax))
		} else {
			header("destination", pickOne(x.rng, x.destination(), "/queue/>", "/queue/Consumer.c.VirtualTopic.v"))
		}
		maybe(4, "selector", func() string { return pickOne(x.rng, "JMSExpiration > 0", "x = '"+x.text(8000)+"'") })
	case kind < 22:
		b.WriteString("UNSUBSCRIBE\n")
		header("activemq.subscriptionName", x.text(destination.IdentityMax))
	case kind < 25:
		b.WriteString(pickOne(x.rng, "ACK\n", "ACK\n", "NACK\n"))
		header("id", c.ack.Load().(string))
		maybe(4, "transaction", func() string { return "t" })
	case kind < 28:
		b.WriteString("BEGIN\n")
		header("transaction", pickOne(x.rng, "t", "t", "t", "t", long()))
	default:
		b.WriteString(pickOne(x.rng, "COMMIT\n", "COMMIT\n", "ABORT\n"))
		header("transaction", "t")
	}
	maybe(3, "receipt", long)
	return b.String() + "\n" + body + "\x00"
}

// plan adds scheduling headers. Most messages are due soon, because the fake clock advances only a
// few minutes.
func (x *randomRun) plan(maybe func(of int, name string, value func() string), long func() string) {
	const century = "3162240000000" // the maximum delay in milliseconds
	time := func() string { return pickOne(x.rng, "0", "100", "700", "2000", century) }
	if x.rng.IntN(3) == 0 {
		return
	}
	maybe(2, "AMQ_SCHEDULED_DELAY", time)
	if x.rng.IntN(3) == 0 {
		maybe(1, "AMQ_SCHEDULED_PERIOD", func() string { return pickOne(x.rng, "700", "2000", "3000", century) })
		maybe(2, "AMQ_SCHEDULED_REPEAT", func() string { return pickOne(x.rng, "-1", "1", "2147483647") })
	}
	maybe(20, "AMQ_SCHEDULED_CRON", func() string { return pickOne(x.rng, "* * * * *", "0 0 29 2 *", long()) })
}

// follow applies the log to a second node in random chunks, and returns the number of records.
func (x *randomRun) follow(t *testing.T) (records int) {
	cfg := store.Config{Dir: "/data", FS: vfstest.NewMem(), SegmentSize: 1 << 20}
	s, err := store.Open(cfg)
	require.NoError(t, err)
	defer func() { s.Close() }()
	for raw := x.raw; len(raw) > 0; {
		var chunk []byte
		for n := 1 + x.rng.IntN(20); n > 0 && len(raw) > 0; n-- {
			for range record.Records(raw[0]) {
				records++
			}
			chunk = append(chunk, raw[0]...)
			raw = raw[1:]
		}
		end, err := s.Log().AppendRaw(chunk)
		require.NoError(t, err)
		require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
		require.NoError(t, s.Apply(end, nil))
	}
	for _, when := range []string{"applied", "opened again"} {
		dump, err := s.Index().Dump()
		require.NoError(t, err, when)
		require.Equal(t, x.dump, dump, when)
		require.NoError(t, s.Close())
		s, err = store.Open(cfg)
		require.NoError(t, err)
	}
	return records
}

// followInIndex applies the log to a second index. It is much faster than follow, which opens a store three times.
func (x *randomRun) followInIndex(t *testing.T) {
	if len(x.raw) == 0 {
		return
	}
	second := brokertest.NewLog().Index
	defer second.Close()
	for _, batch := range x.raw {
		require.NoError(t, second.Apply(batch, nil))
	}
	dump, err := second.Dump()
	require.NoError(t, err)
	require.Equal(t, x.dump, dump)
}
