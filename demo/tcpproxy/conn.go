package tcpproxy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/pkg/sleep"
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
	proxy  *Proxy
	ctx    context.Context // cancelled when the connection is reset or both directions reach EOF
	cancel context.CancelFunc

	mu      sync.Mutex
	client  net.Conn
	server  net.Conn // connection to the target; nil until it is established
	isReset bool
}

// run connects to the target when no partition prevents it, and forwards both directions until they end.
// It then resets the connection and removes it from the proxy.
func (pc *proxyConn) run() {
	defer pc.proxy.wg.Done()
	defer func() {
		pc.reset()
		pc.proxy.mu.Lock()
		delete(pc.proxy.conns, pc)
		pc.proxy.mu.Unlock()
	}()
	server, ok := pc.connectTarget()
	if !ok {
		return // the deferred reset notifies the client
	}
	var both sync.WaitGroup
	both.Go(func() { pc.forward(pc.client, server, toTarget) })
	both.Go(func() { pc.forward(server, pc.client, toDialler) })
	both.Wait()
}

// connectTarget waits until no partition blocks the connection, dials the target, and stores the result in
// pc.server. It reports false if the dial fails or the connection is reset meanwhile.
func (pc *proxyConn) connectTarget() (net.Conn, bool) {
	if !pc.proxy.waitUnblocked(pc.ctx, toTarget, toDialler) {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(pc.ctx, dialTimeout)
	defer cancel()
	server, err := pc.proxy.cfg.Network.Dial(ctx, "tcp", pc.proxy.cfg.Target)
	if err != nil {
		return nil, false
	}
	if wrap := pc.proxy.cfg.WrapTarget; wrap != nil {
		server = wrap(server)
	}
	pc.mu.Lock()
	pc.server = server
	isReset := pc.isReset
	pc.mu.Unlock()
	if isReset {
		resetConn(server)
		return nil, false
	}
	return server, true
}

// reset aborts both sides of the connection with a TCP reset.
func (pc *proxyConn) reset() {
	pc.cancel()
	pc.mu.Lock()
	wasReset := pc.isReset
	pc.isReset = true
	client, server := pc.client, pc.server
	pc.mu.Unlock()
	if wasReset {
		return
	}
	resetConn(client)
	if server != nil {
		resetConn(server)
	}
}

// tcpConn is the part of [net.TCPConn] that a wrapped connection lacks.
type tcpConn interface {
	SetLinger(seconds int) error
	CloseWrite() error
}

// resetConn closes c. A linger time of 0 makes TCP send a reset and discard unsent data.
func resetConn(c net.Conn) {
	if t, ok := c.(tcpConn); ok {
		_ = t.SetLinger(0)
	}
	_ = c.Close()
}

// stream is one direction of a proxied connection.
type stream struct {
	from, to net.Conn
	dir      direction
	queue    chan chunk   // chunks that a fault holds back
	queued   atomic.Int32 // number of chunks that are in queue or that runWrite is writing
}

// forward copies one direction of the connection until it ends. During a fault, the reader runs up to
// chunksMax chunks ahead of the writer, so a delay adds latency without reducing throughput.
func (pc *proxyConn) forward(from, to net.Conn, dir direction) {
	s := &stream{from: from, to: to, dir: dir, queue: make(chan chunk, chunksMax)}
	var reader sync.WaitGroup
	reader.Go(func() { pc.runRead(s) })
	if err := pc.runWrite(s); err != nil {
		pc.reset() // resetting the connection also unblocks the reader goroutine
	}
	reader.Wait()
}

// readBuffers holds the read buffers of closed connections.
var readBuffers = sync.Pool{New: func() any { return new([chunkMax]byte) }}

// runRead relays the data of one direction. It queues the final read error, including EOF, for runWrite.
func (pc *proxyConn) runRead(s *stream) {
	buf := readBuffers.Get().(*[chunkMax]byte)
	defer readBuffers.Put(buf)
	for {
		n, err := s.from.Read(buf[:])
		if n > 0 {
			if err := pc.relay(s, buf[:n]); err != nil {
				pc.reset()
				return
			}
		}
		if err != nil {
			_ = pc.enqueue(s, chunk{err: err}) // fails only if the connection has ended
			return
		}
	}
}

// relay writes data at once if the link has no fault and no earlier chunk is waiting. This avoids a
// copy and the wake-up of runWrite. Otherwise relay queues a copy of the data.
func (pc *proxyConn) relay(s *stream, data []byte) error {
	if s.queued.Load() == 0 && !pc.proxy.hasFault() {
		return pc.writeChunk(s.to, data, s.dir)
	}
	return pc.enqueue(s, chunk{data: bytes.Clone(data)})
}

// enqueue sets the due time of a chunk and passes the chunk to runWrite.
func (pc *proxyConn) enqueue(s *stream, c chunk) error {
	delay, _ := pc.proxy.delayAndRate(s.dir)
	c.due = time.Now().Add(delay)
	s.queued.Add(1)
	select {
	case s.queue <- c:
		return nil
	case <-pc.ctx.Done():
		return pc.ctx.Err()
	}
}

// runWrite writes each chunk after its delay, and blocks during a partition. At EOF it half-closes
// the destination and returns nil.
func (pc *proxyConn) runWrite(s *stream) error {
	for {
		var c chunk
		select {
		case c = <-s.queue:
		case <-pc.ctx.Done():
			return pc.ctx.Err()
		}
		delay := time.Until(c.due)
		if delay > 0 && !sleep.For(pc.ctx, delay) {
			return pc.ctx.Err()
		}
		if !pc.proxy.waitUnblocked(pc.ctx, s.dir) {
			return context.Canceled
		}
		endsStream := c.data == nil
		if endsStream {
			if t, ok := s.to.(tcpConn); ok && errors.Is(c.err, io.EOF) {
				return t.CloseWrite()
			}
			return c.err
		}
		if err := pc.writeChunk(s.to, c.data, s.dir); err != nil {
			return err
		}
		s.queued.Add(-1)
	}
}

// writeChunk writes data to the connection. If the link is throttled, it splits the data into
// pieces that each take 50 ms at the bandwidth limit.
func (pc *proxyConn) writeChunk(to net.Conn, data []byte, dir direction) error {
	const piecesPerSecond = 20
	for len(data) > 0 {
		n := len(data)
		_, rate := pc.proxy.delayAndRate(dir)
		if rate > 0 {
			pieceSize := max(1, int(rate/piecesPerSecond))
			n = min(n, pieceSize)
			seconds := float64(n) / rate
			if !sleep.For(pc.ctx, time.Duration(seconds*float64(time.Second))) {
				return pc.ctx.Err()
			}
		}
		if _, err := to.Write(data[:n]); err != nil {
			return err
		}
		data = data[n:]
		pc.proxy.mu.Lock()
		pc.proxy.forwarded += uint64(n)
		pc.proxy.mu.Unlock()
	}
	return nil
}
