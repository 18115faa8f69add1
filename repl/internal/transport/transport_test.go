package transport_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/repl/internal/transport"
	"baton/repl/suspicion"
	"baton/repl/wire"
	"baton/store/record"
)

func identity(node, token string) transport.Identity {
	return transport.Identity{ClusterID: "c1", Node: node, Incarnation: node + "-a", Token: []byte(token)}
}

// tcp returns both ends of a loopback connection.
func tcp(t *testing.T) (client, server net.Conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	client, err = net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	server, err = ln.Accept()
	require.NoError(t, err)
	t.Cleanup(func() {
		client.Close()
		server.Close()
	})
	return client, server
}

type outcome struct {
	conn *transport.Conn
	peer transport.Peer
	err  error
}

// runHandshake runs both sides of the handshake concurrently.
func runHandshake(client, server net.Conn, f, l transport.Options) (follower, leader outcome) {
	var wg sync.WaitGroup
	wg.Go(func() {
		leader.conn, leader.peer, leader.err = transport.Accept(server, l)
	})
	follower.conn, follower.peer, follower.err = transport.Connect(client, f, "n1")
	wg.Wait()
	return follower, leader
}

// options returns options with timeouts that are long enough for a busy machine.
func options(id transport.Identity, epoch record.Epoch) transport.Options {
	return transport.Options{Identity: id, Epoch: epoch, Handshake: time.Minute, Idle: time.Minute}
}

func TestHandshake(t *testing.T) {
	for name, token := range map[string]string{"token": "secret", "no token on both sides": ""} {
		t.Run(name, func(t *testing.T) {
			client, server := tcp(t)
			f, l := runHandshake(client, server, options(identity("n2", token), 4), options(identity("n1", token), 5))
			require.NoError(t, f.err)
			require.NoError(t, l.err)
			require.Equal(t, transport.Peer{Node: "n2", Incarnation: "n2-a", Epoch: 4}, l.peer)
			require.Equal(t, transport.Peer{Node: "n1", Epoch: 5}, f.peer)
			require.Equal(t, client.LocalAddr().String(), l.conn.Remote())

			batches := bytes.Repeat([]byte("x"), 3<<20)
			go l.conn.SendAppend(5, 7, batches)
			epoch, body, err := f.conn.Next()
			require.NoError(t, err)
			require.EqualValues(t, 5, epoch)
			require.True(t, bytes.Equal(batches, body.(wire.Append).Batches))
			require.EqualValues(t, 7, body.(wire.Append).Commit)
		})
	}
}

func TestMismatchIsReportedToBothSides(t *testing.T) {
	for name, c := range map[string]struct {
		f, l transport.Identity
		code wire.Code
	}{
		"token":                 {identity("n2", "a"), identity("n1", "b"), wire.CodeToken},
		"follower has no token": {identity("n2", ""), identity("n1", "b"), wire.CodeToken},
		"leader has no token":   {identity("n2", "a"), identity("n1", ""), wire.CodeToken},
		"wrong node":            {identity("n2", "a"), identity("n3", "a"), wire.CodeWrongNode},
		"same node ID":          {identity("n1", "a"), identity("n1", "a"), wire.CodeNotMember},
		"different cluster ID and token": {
			transport.Identity{ClusterID: "c2", Node: "n2"},
			identity("n1", "b"),
			wire.CodeCluster,
		},
	} {
		t.Run(name, func(t *testing.T) {
			client, server := tcp(t)
			f, l := runHandshake(client, server, options(c.f, 1), options(c.l, 1))
			var theirs, ours *transport.RefusedError
			require.ErrorAs(t, f.err, &theirs)
			require.ErrorAs(t, l.err, &ours)
			require.Equal(t, c.code, theirs.Code)
			require.Equal(t, theirs.Refuse, ours.Refuse, "one sentence on both sides")
			require.True(t, theirs.ByPeer)
			require.False(t, ours.ByPeer)
			require.NotContains(t, theirs.Text+ours.Text, "secret")
		})
	}
}

// proxy copies frames between two connections and lets a test change them.
func proxy(t *testing.T, change func(fromFollower bool, n int, frame []byte) []byte) (client, server net.Conn, frames func() [][]byte) {
	client, a := tcp(t)
	b, server := tcp(t)
	var mu sync.Mutex
	var seen [][]byte
	copyFrames := func(from, to net.Conn, follower bool) {
		defer to.Close()
		for n := 0; ; n++ {
			head := make([]byte, wire.HeaderSize)
			if _, err := io.ReadFull(from, head); err != nil {
				return
			}
			frame := append(head, make([]byte, binary.LittleEndian.Uint32(head)-wire.HeaderSize)...)
			if _, err := io.ReadFull(from, frame[wire.HeaderSize:]); err != nil {
				return
			}
			mu.Lock()
			seen = append(seen, bytes.Clone(frame))
			mu.Unlock()
			if _, err := to.Write(change(follower, n, frame)); err != nil {
				return
			}
		}
	}
	go copyFrames(a, b, true)
	go copyFrames(b, a, false)
	return client, server, func() [][]byte {
		mu.Lock()
		defer mu.Unlock()
		return seen
	}
}

func same(_ bool, _ int, frame []byte) []byte { return frame }

func TestTokenIsNeverSent(t *testing.T) {
	client, server, frames := proxy(t, same)
	f, l := runHandshake(client, server, options(identity("n2", "open sesame"), 1), options(identity("n1", "open sesame"), 1))
	require.NoError(t, f.err)
	require.NoError(t, l.err)
	require.Len(t, frames(), 4)
	for _, b := range frames() {
		require.NotContains(t, string(b), "open sesame")
	}
}

func TestReplayedHandshakeIsRefused(t *testing.T) {
	client, server, frames := proxy(t, same)
	f, l := runHandshake(client, server, options(identity("n2", "s"), 1), options(identity("n1", "s"), 1))
	require.NoError(t, f.err)
	require.NoError(t, l.err)
	hello, proof := frames()[0], frames()[2]

	client, server = tcp(t)
	done := make(chan error, 1)
	go func() {
		_, _, err := transport.Accept(server, options(identity("n1", "s"), 1))
		done <- err
	}()
	_, err := client.Write(append(hello, proof...))
	require.NoError(t, err)
	var r *transport.RefusedError
	require.ErrorAs(t, <-done, &r)
	require.Equal(t, wire.CodeToken, r.Code)
}

// TestHandshakeDetectsTampering rewrites each frame with a valid
// checksum. The handshake must detect each change to data that the MACs cover.
func TestHandshakeDetectsTampering(t *testing.T) {
	rewrite := func(frame []byte, epoch record.Epoch, change func(wire.Body) wire.Body) []byte {
		f, err := wire.NewReader(bytes.NewReader(frame)).Next()
		require.NoError(t, err)
		b, err := f.Parse()
		require.NoError(t, err)
		return wire.AppendFrame(nil, epoch, change(b))
	}
	keep := func(b wire.Body) wire.Body { return b }
	for name, change := range map[string]func(bool, int, []byte) []byte{
		"modified epoch in the Hello frame": func(follower bool, n int, b []byte) []byte {
			if follower && n == 0 {
				return rewrite(b, 9, keep)
			}
			return b
		},
		"incarnation": func(follower bool, n int, b []byte) []byte {
			if follower && n == 0 {
				return rewrite(b, 1, func(b wire.Body) wire.Body {
					h := b.(wire.Hello)
					h.Incarnation = "x"
					return h
				})
			}
			return b
		},
		"node": func(follower bool, n int, b []byte) []byte {
			if follower && n == 0 {
				return rewrite(b, 1, func(b wire.Body) wire.Body {
					h := b.(wire.Hello)
					h.Node = "n3"
					return h
				})
			}
			return b
		},
		"modified epoch in the Challenge frame": func(follower bool, n int, b []byte) []byte {
			if !follower && n == 0 {
				return rewrite(b, 9, keep)
			}
			return b
		},
		"nonce": func(follower bool, n int, b []byte) []byte {
			if !follower && n == 0 {
				return rewrite(b, 1, func(b wire.Body) wire.Body {
					c := b.(wire.Challenge)
					c.Nonce[0] ^= 1
					return c
				})
			}
			return b
		},
	} {
		t.Run(name, func(t *testing.T) {
			client, server, _ := proxy(t, change)
			f, l := runHandshake(client, server, options(identity("n2", "s"), 1), options(identity("n1", "s"), 1))
			require.Error(t, f.err)
			var r *transport.RefusedError
			require.ErrorAs(t, l.err, &r)
			require.Equal(t, wire.CodeToken, r.Code)
		})
	}
	t.Run("a forged Welcome frame is rejected", func(t *testing.T) {
		client, server, _ := proxy(t, func(follower bool, n int, b []byte) []byte {
			if !follower && n == 1 {
				return rewrite(b, 1, func(wire.Body) wire.Body { return wire.Welcome{} })
			}
			return b
		})
		f, l := runHandshake(client, server, options(identity("n2", "s"), 1), options(identity("n1", "s"), 1))
		var r *transport.RefusedError
		require.ErrorAs(t, f.err, &r)
		require.Equal(t, wire.CodeToken, r.Code)
		require.NoError(t, l.err)
		_, body, err := l.conn.Next()
		require.NoError(t, err)
		require.Equal(t, wire.CodeToken, body.(wire.Refuse).Code, "the leader is told")
	})
	t.Run("a Proof reflected as a Welcome is rejected", func(t *testing.T) {
		var proof []byte
		client, server, _ := proxy(t, func(follower bool, n int, b []byte) []byte {
			if follower && n == 1 {
				proof = bytes.Clone(b)
			}
			if !follower && n == 1 {
				return rewrite(proof, 1, func(p wire.Body) wire.Body { return wire.Welcome{MAC: p.(wire.Proof).MAC} })
			}
			return b
		})
		f, _ := runHandshake(client, server, options(identity("n2", "s"), 1), options(identity("n1", "s"), 1))
		require.Error(t, f.err)
	})
}

func TestOtherProtocolVersion(t *testing.T) {
	later := func(b []byte) []byte {
		b[5] = wire.Version + 1
		return b
	}
	t.Run("the follower uses another version", func(t *testing.T) {
		client, server := tcp(t)
		go client.Write(later(wire.AppendFrame(nil, 1, wire.Hello{})))
		_, _, err := transport.Accept(server, options(identity("n1", ""), 1))
		var r *transport.RefusedError
		require.ErrorAs(t, err, &r)
		require.Equal(t, wire.CodeVersion, r.Code)
		require.Contains(t, r.Text, "run the same version")
		f, err := wire.NewReader(client).Next()
		require.NoError(t, err)
		require.Equal(t, wire.TypeRefuse, f.Type)
	})
	t.Run("the leader uses another version", func(t *testing.T) {
		client, server := tcp(t)
		go func() {
			wire.NewReader(server).Next()
			server.Write(later(wire.AppendFrame(nil, 1, wire.Challenge{})))
		}()
		_, _, err := transport.Connect(client, options(identity("n2", ""), 1), "n1")
		var r *transport.RefusedError
		require.ErrorAs(t, err, &r)
		require.Equal(t, wire.CodeVersion, r.Code)
	})
}

func TestHandshakeIsBounded(t *testing.T) {
	quick := options(identity("n1", ""), 1)
	quick.Handshake = 50 * time.Millisecond
	t.Run("a silent peer", func(t *testing.T) {
		_, server := tcp(t)
		_, _, err := transport.Accept(server, quick)
		require.ErrorIs(t, err, transport.ErrSilent)
	})
	t.Run("a slow peer", func(t *testing.T) {
		client, server := tcp(t)
		hello := wire.AppendFrame(nil, 1, wire.Hello{})
		stop := make(chan struct{})
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			tick := time.NewTicker(10 * time.Millisecond)
			defer tick.Stop()
			for _, c := range hello {
				select {
				case <-tick.C:
				case <-stop:
					return
				}
				client.Write([]byte{c})
			}
		}()
		_, _, err := transport.Accept(server, quick)
		close(stop)
		<-stopped
		require.ErrorIs(t, err, transport.ErrSilent)
	})
	t.Run("a peer that sends an oversized frame", func(t *testing.T) {
		client, server := tcp(t)
		go client.Write(wire.AppendFrame(nil, 1, wire.Append{Batches: make([]byte, wire.MaxHandshake)}))
		_, _, err := transport.Accept(server, options(identity("n1", ""), 1))
		require.ErrorIs(t, err, wire.ErrTooLarge)
	})
	t.Run("a peer that uses another protocol", func(t *testing.T) {
		client, server := tcp(t)
		go client.Write([]byte("GET / HTTP/1.1\r\nHost: broker\r\n\r\n"))
		_, _, err := transport.Accept(server, options(identity("n1", ""), 1))
		require.Error(t, err)
	})
	t.Run("a frame out of order", func(t *testing.T) {
		client, server := tcp(t)
		go client.Write(wire.AppendFrame(nil, 1, wire.Proof{}))
		_, _, err := transport.Accept(server, options(identity("n1", ""), 1))
		var r *transport.RefusedError
		require.ErrorAs(t, err, &r)
		require.Equal(t, wire.CodeProtocol, r.Code)
	})
}

// socketLike is one end of a pipe on which an empty write does not block.
type socketLike struct{ net.Conn }

func (c socketLike) Write(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	return c.Conn.Write(b)
}

func TestIdleTimeoutAfterHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := net.Pipe()
		client, server := socketLike{a}, socketLike{b}
		defer client.Close()
		defer server.Close()
		o := options(identity("n1", ""), 1)
		o.Idle = 100 * time.Millisecond
		f, l := runHandshake(client, server, options(identity("n2", ""), 1), o)
		require.NoError(t, f.err)
		require.NoError(t, l.err)
		// A frame may take longer than Idle, as long as its bytes keep arriving.
		frame := wire.AppendFrame(nil, 1, wire.Append{Batches: make([]byte, 20)})
		go func() {
			for _, c := range frame {
				batontest.AdvanceClock(10 * time.Millisecond)
				client.Write([]byte{c})
			}
		}()
		began := time.Now()
		_, _, err := l.conn.Next()
		require.NoError(t, err)
		require.Greater(t, time.Since(began), 2*o.Idle)
		began = time.Now()
		_, _, err = l.conn.Next()
		require.ErrorIs(t, err, transport.ErrSilent)
		require.Equal(t, o.Idle, time.Since(began))
	})
}

func TestLateFrameExtendsTimeout(t *testing.T) {
	const ms = time.Millisecond
	for silence, want := range map[time.Duration]time.Duration{
		100 * ms: 400 * ms,
		200 * ms: 800 * ms,
		350 * ms: 1000 * ms,
	} {
		synctest.Test(t, func(t *testing.T) {
			a, b := net.Pipe()
			defer a.Close()
			defer b.Close()
			o := options(identity("n2", ""), 1)
			o.AdaptiveTimeout = &suspicion.AdaptiveTimeout{Min: 400 * ms, Max: 1000 * ms, Heartbeat: 100 * ms}
			f, l := runHandshake(socketLike{a}, socketLike{b}, o, options(identity("n1", ""), 1))
			require.NoError(t, f.err)
			time.AfterFunc(silence, func() { _ = l.conn.Send(1, wire.Heartbeat{}) })
			_, _, err := f.conn.Next()
			require.NoError(t, err)
			began := time.Now()
			_, _, err = f.conn.Next()
			require.ErrorIs(t, err, transport.ErrSilent)
			require.Equal(t, want, time.Since(began))
		})
	}
}
