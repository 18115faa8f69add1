package tcpproxy

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"baton/node/sleep"
)

// A partitioned or delayed connection buffers at most 32 chunks of 32 KiB in each direction.
const (
	chunkMax  = 32 << 10
	chunksMax = 32
)

// dialTimeout limits the time to connect to the target.
const dialTimeout = 2 * time.Second

// chunk is the data from one read of a connection. An empty chunk represents EOF, so that delays
// and partitions also apply to EOF.
type chunk struct {
	data []byte
	due  time.Time
	err  error
}

// proxyConn is one proxied connection.
type proxyConn struct {
	p      *Proxy
	ctx    context.Context // cancelled when the connection is reset or both directions reach EOF
	cancel context.CancelFunc

	mu     sync.Mutex
	client net.Conn
	server net.Conn // connection to the target; nil until it is established
	dead   bool
}

func (pc *proxyConn) run() {
	defer pc.p.wg.Done()
	defer func() {
		pc.reset()
		pc.p.mu.Lock()
		delete(pc.p.conns, pc)
		pc.p.mu.Unlock()
	}()
	if !pc.p.waitUnblocked(pc.ctx, toTarget, toDialler) {
		return
	}
	d := net.Dialer{Timeout: dialTimeout}
	server, err := d.DialContext(pc.ctx, "tcp", pc.p.cfg.Target)
	if err != nil {
		return // the deferred reset notifies the client
	}
	if wrap := pc.p.cfg.WrapTarget; wrap != nil {
		server = wrap(server)
	}
	pc.mu.Lock()
	pc.server = server
	dead := pc.dead
	pc.mu.Unlock()
	if dead {
		resetConn(server)
		return
	}
	var both sync.WaitGroup
	both.Go(func() { pc.forward(pc.client, server, toTarget) })
	both.Go(func() { pc.forward(server, pc.client, toDialler) })
	both.Wait()
}

// reset aborts both sides of the connection with a TCP reset.
func (pc *proxyConn) reset() {
	pc.cancel()
	pc.mu.Lock()
	was := pc.dead
	pc.dead = true
	client, server := pc.client, pc.server
	pc.mu.Unlock()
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
func (pc *proxyConn) forward(from, to net.Conn, way direction) {
	ch := make(chan chunk, chunksMax)
	var reader sync.WaitGroup
	reader.Go(func() { pc.runRead(from, ch, way) })
	if err := pc.runWrite(to, ch, way); err != nil {
		pc.reset() // resetting the connection also unblocks the reader goroutine
	}
	reader.Wait()
}

func (pc *proxyConn) runRead(from net.Conn, ch chan<- chunk, way direction) {
	for {
		buf := make([]byte, chunkMax)
		n, err := from.Read(buf)
		delay, _ := pc.p.delayAndRate(way)
		due := time.Now().Add(delay)
		if n > 0 && !sendChunk(pc.ctx, ch, chunk{data: buf[:n], due: due}) {
			return
		}
		if err != nil {
			sendChunk(pc.ctx, ch, chunk{due: due, err: err})
			return
		}
	}
}

func sendChunk(ctx context.Context, ch chan<- chunk, c chunk) bool {
	select {
	case ch <- c:
		return true
	case <-ctx.Done():
		return false
	}
}

// runWrite writes each chunk after its delay, and blocks during a partition. At EOF it half-closes
// the destination and returns nil.
func (pc *proxyConn) runWrite(to net.Conn, ch <-chan chunk, way direction) error {
	for {
		var c chunk
		select {
		case c = <-ch:
		case <-pc.ctx.Done():
			return pc.ctx.Err()
		}
		if d := time.Until(c.due); d > 0 && !sleep.For(pc.ctx, d) {
			return pc.ctx.Err()
		}
		if !pc.p.waitUnblocked(pc.ctx, way) {
			return context.Canceled
		}
		if c.data == nil {
			if t, ok := to.(*net.TCPConn); ok && errors.Is(c.err, io.EOF) {
				return t.CloseWrite()
			}
			return c.err
		}
		if err := pc.writeChunk(to, c.data, way); err != nil {
			return err
		}
	}
}

// writeChunk writes data to the connection. If the link is throttled, it splits the data into
// pieces that each take 50 ms at the bandwidth limit.
func (pc *proxyConn) writeChunk(to net.Conn, data []byte, way direction) error {
	for len(data) > 0 {
		n := len(data)
		if _, rate := pc.p.delayAndRate(way); rate > 0 {
			n = min(n, max(1, int(rate/20)))
			if !sleep.For(pc.ctx, time.Duration(float64(n)/rate*float64(time.Second))) {
				return pc.ctx.Err()
			}
		}
		if _, err := to.Write(data[:n]); err != nil {
			return err
		}
		data = data[n:]
		pc.p.mu.Lock()
		pc.p.forwarded += uint64(n)
		pc.p.mu.Unlock()
	}
	return nil
}
