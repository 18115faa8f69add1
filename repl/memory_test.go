package repl_test

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"
)

// memoryNetwork is an in-process network with one listener. Tests in a synctest bubble need it,
// because the bubble's clock stops during a wait on a real socket.
type memoryNetwork struct {
	dialled chan net.Conn
	closed  chan struct{}
	close   func()
}

func newMemoryNetwork() *memoryNetwork {
	closed := make(chan struct{})
	return &memoryNetwork{make(chan net.Conn), closed, sync.OnceFunc(func() { close(closed) })}
}

func (m *memoryNetwork) Accept() (net.Conn, error) {
	select {
	case c := <-m.dialled:
		return c, nil
	case <-m.closed:
		return nil, net.ErrClosed
	}
}

func (m *memoryNetwork) Close() error {
	m.close()
	return nil
}
func (m *memoryNetwork) Addr() net.Addr { return &net.TCPAddr{} }

// dial implements FollowerConfig.Dial.
func (m *memoryNetwork) dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case m.dialled <- newBuffered(far):
		return newBuffered(near), nil
	case <-m.closed:
		return nil, errRefusedDial
	}
}

// buffered is one end of a pipe whose writes do not wait for the reader, like a socket.
type buffered struct {
	net.Conn
	written chan []byte
	closed  chan struct{}
	close   func()
}

func newBuffered(c net.Conn) *buffered {
	b := &buffered{Conn: c, written: make(chan []byte, 1000), closed: make(chan struct{})}
	b.close = sync.OnceFunc(func() { close(b.closed) })
	go func() { // Close stops this goroutine
		for {
			select {
			case p := <-b.written:
				c.Write(p) // an error only means that the reader has closed its end
			case <-b.closed:
				return
			}
		}
	}()
	return b
}

func (b *buffered) Write(p []byte) (int, error) {
	select {
	case b.written <- slices.Clone(p):
		return len(p), nil
	case <-b.closed:
		return 0, net.ErrClosed
	}
}

func (b *buffered) Close() error {
	b.close()
	return b.Conn.Close()
}

func (b *buffered) SetDeadline(t time.Time) error    { return b.SetReadDeadline(t) }
func (b *buffered) SetWriteDeadline(time.Time) error { return nil }
