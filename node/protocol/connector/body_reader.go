package connector

import (
	"cmp"
	"errors"
	"math"
	"net"
	"os"
	"time"

	"baton/node/broker/budget"
	"baton/store/record/reuse"
)

// BodyCopies is the number of copies of a body that exist while its frame is handled: one in the
// decoder and one in the log batch.
const BodyCopies = 2

const (
	slowGrace    = 5 * time.Second // grace period before a slow client can be disconnected
	slowRate     = 64 << 10        // minimum upload rate for a large body after slowGrace, in bytes per second
	slowInterval = time.Second     // interval between checks for a slow client
)

// bodyMemory bounds the total memory for large bodies that are being received.
//
// A body of known size reserves all its memory in advance, in FIFO order. A STOMP body without
// content-length extends its reservation as it grows, and so does a body that follows large headers. Such
// bodies would wait for each other when they are half received, so one of them at a time may exceed the budget.
//
// A wait needs no time limit, because a holder that sends too slowly is disconnected; see bodyReader.readPart.
type bodyMemory struct {
	*budget.Budget
	overdraft *budget.Budget // has the limit 1; its holder may exceed the budget
}

func newBodyMemory(limit int64) bodyMemory {
	return bodyMemory{Budget: budget.New("bodies", limit), overdraft: budget.New("bodies", 1)}
}

// waiterCount returns the number of connections that wait for body memory.
func (m bodyMemory) waiterCount() int { return m.Waiting() + m.overdraft.Waiting() }

// bodyReader holds a connection's reservation of body memory and reads large bodies. Only the
// connection's reader uses it.
type bodyReader struct {
	*Conn
	peek          PeekFunc
	reservedAt    time.Time // when memory was last reserved for the current body
	received      int       // bytes that Conn.Read has returned since the reservation
	reservedBytes int64
	hasOverdraft  bool // the connection holds bodyMemory.overdraft
	buffered      bool // the connection has reserved bufferBytes
}

// bufferBytes is the memory for the largest buffers that a decoder keeps: 64 KiB each for the input, the
// body, the raw headers and the parsed headers.
const bufferBytes = 256 << 10

// MayBuffer implements the decoders' MemoryLimiter. It reserves bufferBytes once per connection, and
// reports whether the connection holds them. A client that has not logged in gets no large buffers.
func (in *bodyReader) MayBuffer() bool {
	if !in.buffered && in.isLoggedIn() {
		in.buffered = in.Session.Memory.ReserveBuffers(bufferBytes)
	}
	return in.buffered
}

// Reserve implements the decoders' MemoryLimiter. It waits for the memory for n more bytes of a body,
// of which the decoder already holds `held` bytes. It returns [net.ErrClosed] if the socket is closed first.
func (in *bodyReader) Reserve(n, held int) error {
	if !in.isLoggedIn() { // a login frame is small, and a stranger must not delay the bodies of clients
		return nil
	}
	isExtension := held > 0
	var send *PendingSend
	if !isExtension {
		send = in.peek(n) // parses client input, so a panic must close only this connection
	}
	defer in.exitOnPanic()
	if send != nil {
		if err := in.Session.AwaitSpace(send.To, send.Size, send.Transaction, send.HasReceipt); err != nil {
			return err
		}
	}

	// Flush first, so that earlier operations are not delayed by the wait for memory.
	if err := in.Session.Flush(); err != nil {
		return err
	}
	need := BodyCopies * int64(n)
	if !in.acquire(need, isExtension) {
		return net.ErrClosed
	}
	in.reservedBytes += need
	in.reservedAt = time.Now()
	in.received = 0
	return nil
}

// acquire waits for n more bytes of body memory. It returns false if the socket is closed first.
func (in *bodyReader) acquire(n int64, isExtension bool) bool {
	bodies := in.s.bodies
	if !isExtension {
		return bodies.Acquire(n, in.socketClosed)
	}
	if bodies.TryAcquireUpTo(n, bodies.Limit()) { // an extension overtakes the bodies that have not started
		return true
	}
	if !in.hasOverdraft {
		in.hasOverdraft = bodies.overdraft.Acquire(1, in.socketClosed)
	}
	if in.hasOverdraft {
		bodies.ForceAcquire(n)
	}
	return in.hasOverdraft
}

// Release implements the decoders' MemoryLimiter.
// It frees the whole reservation and clears the read deadline that readPart has set.
func (in *bodyReader) Release(int) {
	defer in.exitOnPanic()
	in.Session.EndUpload() // after an invalid body, the connection can take long to close
	in.s.bodies.Release(in.reservedBytes)
	in.reservedBytes = 0
	if in.hasOverdraft {
		in.hasOverdraft = false
		in.s.bodies.overdraft.Release(1)
	}
	in.nc.SetReadDeadline(time.Time{})
}

// readPart reads part of a large body. It fails if the client sends too slowly while other
// connections wait for body memory, or if nothing arrives within a timeout other than 0. A slow
// client always loses the space that the broker keeps for the announced size.
func (in *bodyReader) readPart(p []byte, timeout time.Duration) (int, error) {
	timeout = cmp.Or(timeout, math.MaxInt64)
	began := time.Now()
	for {
		wait := min(slowInterval, timeout-time.Since(began))
		in.nc.SetReadDeadline(time.Now().Add(wait))
		n, err := in.nc.Read(p)
		if in.isSlow(n) {
			in.endUpload()
		}
		if in.isTooSlow(n) {
			return 0, in.s.bodies.Errorf(
				"message rejected: its body arrived at less than %d bytes per second while other clients waited for memory; "+
					"send it again later",
				slowRate)
		}
		mayRetry := errors.Is(err, os.ErrDeadlineExceeded) && time.Since(began) < timeout
		if n > 0 || !mayRetry {
			return n, err
		}
	}
}

// endUpload releases the space that [broker.Session.AwaitSpace] has reserved.
func (in *bodyReader) endUpload() {
	defer in.exitOnPanic()
	in.Session.EndUpload()
}

// isTooSlow reports whether the body is slow while other connections wait for body memory.
func (in *bodyReader) isTooSlow(n int) bool { return in.isSlow(n) && in.s.bodies.waiterCount() > 0 }

// isSlow reports whether the body arrives below slowRate. n is the size of the current read from the socket.
func (in *bodyReader) isSlow(n int) bool {
	afterGrace := time.Since(in.reservedAt) - slowGrace
	required := afterGrace.Seconds() * slowRate
	return afterGrace > 0 && float64(in.received+n) < required
}

// Buffer implements the STOMP decoder's MemoryLimiter.
func (in *bodyReader) Buffer(n int) []byte { return reuse.Get(min(n, reuse.MaxPooledSize)) }

// Recycle implements the STOMP decoder's MemoryLimiter.
func (in *bodyReader) Recycle(b []byte) { reuse.Put(b) }
