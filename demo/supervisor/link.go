package supervisor

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"baton/node/sleep"
)

// These limits bound the data that one direction of a partitioned or delayed connection buffers: 32
// chunks of 32 KiB, or 1 MiB.
const (
	chunkMax  = 32 << 10
	chunksMax = 32
)

// chunk is the result of one read. A chunk without data marks the end of the stream. The end is
// queued like data, so delays and partitions apply to it too.
type chunk struct {
	data []byte
	due  time.Time
	err  error
}

// proxyConn is one proxied connection.
type link struct {
	p      *Proxy
	ctx    context.Context // cancelled on reset or after both directions end
	cancel context.CancelFunc

	mu     sync.Mutex
	client net.Conn
	server net.Conn // nil until the target is connected
	dead   bool
}

func (l *link) run() {
	defer l.p.wg.Done()
	defer func() {
		l.reset()
		l.p.mu.Lock()
		delete(l.p.conns, l)
		l.p.mu.Unlock()
	}()
	if !l.p.open(l.ctx, toTarget, toDialler) {
		return
	}
	d := net.Dialer{Timeout: l.p.cfg.DialTimeout}
	server, err := d.DialContext(l.ctx, "tcp", l.p.cfg.Target)
	if err != nil {
		return // the deferred reset notifies the client
	}
	l.mu.Lock()
	l.server = server
	dead := l.dead
	l.mu.Unlock()
	if dead {
		resetConn(server)
		return
	}
	var both sync.WaitGroup
	both.Go(func() { l.pass(l.client, server, toTarget) })
	both.Go(func() { l.pass(server, l.client, toDialler) })
	both.Wait()
}

// reset aborts both sides of the connection with a TCP reset.
func (l *link) reset() {
	l.cancel()
	l.mu.Lock()
	was := l.dead
	l.dead = true
	client, server := l.client, l.server
	l.mu.Unlock()
	if was {
		return
	}
	resetConn(client)
	if server != nil {
		resetConn(server)
	}
}

func resetConn(c net.Conn) {
	if t, ok := c.(*net.TCPConn); ok {
		_ = t.SetLinger(0)
	}
	_ = c.Close()
}

// forward copies one direction of the connection until it ends. The reader runs up to chunksMax
// chunks ahead of the writer, so a delay adds latency without reducing throughput.
func (l *link) pass(from, to net.Conn, way direction) {
	ch := make(chan chunk, chunksMax)
	var reader sync.WaitGroup
	reader.Go(func() { l.runRead(from, ch) })
	if err := l.write(to, ch, way); err != nil {
		l.reset() // also unblocks the reader
	}
	reader.Wait()
}

func (l *link) runRead(from net.Conn, ch chan<- chunk) {
	for {
		buf := make([]byte, chunkMax)
		n, err := from.Read(buf)
		delay, _ := l.p.speed()
		due := time.Now().Add(delay)
		if n > 0 && !push(l.ctx, ch, chunk{data: buf[:n], due: due}) {
			return
		}
		if err != nil {
			push(l.ctx, ch, chunk{due: due, err: err})
			return
		}
	}
}

func push(ctx context.Context, ch chan<- chunk, c chunk) bool {
	select {
	case ch <- c:
		return true
	case <-ctx.Done():
		return false
	}
}

// runWrite writes each chunk after its delay, and blocks during a partition. At EOF it half-closes
// the destination and returns nil.
func (l *link) write(to net.Conn, ch <-chan chunk, way direction) error {
	for {
		var c chunk
		select {
		case c = <-ch:
		case <-l.ctx.Done():
			return l.ctx.Err()
		}
		if d := time.Until(c.due); d > 0 && !sleep.For(l.ctx, d) {
			return l.ctx.Err()
		}
		if !l.p.open(l.ctx, way) {
			return context.Canceled
		}
		if c.data == nil {
			if !errors.Is(c.err, io.EOF) {
				return c.err
			}
			if t, ok := to.(*net.TCPConn); ok {
				return t.CloseWrite()
			}
			return c.err
		}
		if err := l.writeChunk(to, c.data); err != nil {
			return err
		}
	}
}

// writeChunk writes data. On a throttled link, each write covers 50 ms of the allowed rate.
func (l *link) writeChunk(to net.Conn, data []byte) error {
	for len(data) > 0 {
		n := len(data)
		_, rate := l.p.speed()
		if rate > 0 {
			n = min(n, max(1, int(rate/20)))
		}
		if rate > 0 && !sleep.For(l.ctx, time.Duration(float64(n)/rate*float64(time.Second))) {
			return l.ctx.Err()
		}
		if _, err := to.Write(data[:n]); err != nil {
			return err
		}
		data = data[n:]
		l.p.mu.Lock()
		l.p.passed += uint64(n)
		l.p.mu.Unlock()
	}
	return nil
}
