package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/pkg/sleep"
	"baton/node/protocol/stomp"
	"baton/zkclient/resolver"
)

// frameLimits are large enough for any message that a broker may deliver. The decoder allocates
// memory only for bytes that have arrived.
var frameLimits = stomp.Limits{HeaderLine: 64 << 20, Headers: 1 << 16, HeaderBytes: 64 << 20, Body: 1 << 30}

// activityConn records the time of the last successful read. The client thus sees activity even in
// the middle of a long frame.
type activityConn struct {
	net.Conn
	last atomic.Int64 // time of the last read, in Unix nanoseconds
}

func (h *activityConn) Read(b []byte) (int, error) {
	n, err := h.Conn.Read(b)
	if n > 0 {
		h.last.Store(time.Now().UnixNano())
	}
	return n, err
}

// dialAny dials all addresses concurrently, each with its own backoff, and returns the first
// connection that receives CONNECTED. A positive `tries` limits the attempts per address. If
// `fatal` is true, a permanent error from any address ends all attempts.
func (c *Client) dialAny(ctx context.Context, addresses []string, tries int, fatal bool) (*session, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	won := make(chan *session, len(addresses))
	errs := make([]error, len(addresses))
	var wg sync.WaitGroup
	for i, a := range addresses {
		wg.Go(func() {
			s, err := c.dialWithRetry(ctx, a, tries, fatal)
			if s != nil {
				won <- s
			}
			errs[i] = err
			if s != nil || (fatal && isPermanent(err)) {
				cancel()
			}
		})
	}
	wg.Wait() // the wait is short, because cancel aborts dials and handshakes
	close(won)

	first := <-won
	for s := range won {
		s.discardUnstarted()
	}
	if first != nil {
		return first, nil
	}
	for _, err := range errs {
		if isPermanent(err) {
			return nil, err
		}
	}
	return nil, errors.Join(errs...)
}

// dialWithRetry dials one address until it succeeds. The backoff is an eighth of the time since the
// first attempt, within the configured bounds. A new leader is thus found quickly, and a long
// outage causes few attempts.
func (c *Client) dialWithRetry(ctx context.Context, address string, tries int, fatal bool) (*session, error) {
	began := time.Now()
	timeout := c.cfg.ConnectTimeout
	if c.cfg.Secure {
		timeout = secureTimeout
	}
	for attempt := 1; ; attempt++ {
		release, err := acquireDialSlot(ctx, address)
		if err != nil {
			return nil, err
		}
		// Release the dial slot if the attempt hangs, so that other clients can dial.
		late := time.AfterFunc(c.cfg.ConnectTimeout, release)
		s, err := c.dialOnce(ctx, address, timeout)
		late.Stop()
		if err == nil {
			release()
			return s, nil
		}

		err = fmt.Errorf("cannot connect to %s: %w", address, err)
		if errors.Is(err, errHandshakeTimeout) {
			timeout = min(2*timeout, handshakeTimeoutMax)
		}
		c.recordDialError(err)
		exhausted := tries > 0 && attempt >= tries
		permanent := fatal && isPermanent(err)
		if exhausted || permanent || ctx.Err() != nil {
			release()
			return nil, err
		}

		backoff := max(time.Since(began)/8, c.cfg.InitialReconnectDelay)
		backoff = min(backoff, c.cfg.MaxReconnectDelay)
		jitter := 0.75 + rand.Float64()/2
		again := time.Now().Add(time.Duration(float64(backoff) * jitter))
		if !sleep.For(ctx, time.Until(again)) {
			// The dial was cancelled, usually because another address succeeded. Delay the release
			// of the dial slot, because the next client would probably fail at this address too.
			time.AfterFunc(min(time.Until(again), maxSlotHold), release)
			return nil, err
		}
		release()
	}
}

// These timeouts are long because all clients start expensive TLS handshakes at once after a
// failover. With short timeouts, every client would retry before the leader could serve it. A long
// wait for one address does not delay attempts at the other addresses.
const (
	secureTimeout       = 10 * time.Second // replaces ConnectTimeout for the TLS and STOMP handshakes
	handshakeTimeoutMax = 40 * time.Second // limit for the handshake timeout, which doubles after each expiry
)

var errHandshakeTimeout = errors.New("no response")

// dialOnce makes one connection attempt. ConnectTimeout limits the TCP connect. The timeout
// parameter limits the whole attempt, including the TLS and STOMP handshakes.
func (c *Client) dialOnce(ctx context.Context, address string, timeout time.Duration) (_ *session, err error) {
	began := time.Now()
	dialing, cancel := context.WithTimeout(ctx, c.cfg.ConnectTimeout)
	raw, err := c.cfg.Dial(dialing, "tcp", address)
	cancel()
	if err != nil {
		return nil, err
	}

	ctx, cancel = context.WithDeadline(ctx, began.Add(timeout))
	defer cancel()
	defer func() {
		if err != nil {
			raw.Close()
			if ctx.Err() == context.DeadlineExceeded && !errors.Is(err, ErrRefused) {
				err = fmt.Errorf("%w within %v", errHandshakeTimeout, timeout)
			}
		}
	}()
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	conn := &activityConn{Conn: raw}
	if c.cfg.Secure {
		conn.Conn, err = c.handshakeTLS(ctx, raw, address)
		if err != nil {
			return nil, err
		}
	}
	if _, err := conn.Write(c.connectFrame(address)); err != nil {
		return nil, err
	}

	frames := stomp.NewDecoder(conn, frameLimits)
	f, err := frames.Next()
	if err == nil && !stop() {
		err = context.Cause(ctx)
	}
	alert, isOpError := errors.AsType[*net.OpError](err)
	switch {
	case isOpError && alert.Op == remoteError: // TLS 1.3 reports a rejected certificate only after the handshake
		return nil, fmt.Errorf("%w: the client certificate is missing, or the broker rejected it (%w)", ErrUntrusted, err)
	case err != nil:
		return nil, err
	case f.Command == stomp.CmdError && c.cfg.Login == "" && c.cfg.LoginHint != "":
		return nil, fmt.Errorf("%w; %s", RefusedError{errorText(f)}, c.cfg.LoginHint)
	case f.Command == stomp.CmdError:
		return nil, RefusedError{errorText(f)}
	case f.Command != stomp.CmdConnected:
		return nil, fmt.Errorf("received a %s frame instead of CONNECTED", f.Command)
	}
	return newSession(c, conn, frames, address, f), nil
}

func (c *Client) handshakeTLS(ctx context.Context, raw net.Conn, address string) (net.Conn, error) {
	t := resolver.TLSClient(raw, address, c.cfg.TLS)
	err := t.HandshakeContext(ctx)
	if _, plain := errors.AsType[tls.RecordHeaderError](err); plain {
		err = errors.New("the broker does not use TLS on this port; use a stomp:// address")
	}
	if err == nil || ctx.Err() != nil || errors.Is(err, io.EOF) {
		return t, err
	}
	if broken, ok := errors.AsType[*net.OpError](err); ok && broken.Op != remoteError {
		return nil, err
	}
	return nil, fmt.Errorf("%w: %w", ErrUntrusted, err) // a certificate error is permanent
}

// isPermanent reports whether a retry would fail with the same error.
func isPermanent(err error) bool {
	return errors.Is(err, ErrRefused) || errors.Is(err, ErrUntrusted)
}

// remoteError is the Op of a net.OpError that carries a TLS alert from the peer.
const remoteError = "remote error"

// connectFrame returns the encoded CONNECT frame. Its headers are not escaped, so Config.Validate
// rejects line breaks in them.
func (c *Client) connectFrame(address string) []byte {
	host, _, _ := net.SplitHostPort(address)
	beat := max(0, c.cfg.HeartBeat)
	f := &stomp.Frame{
		Command: stomp.CmdConnect,
		Headers: []stomp.Header{
			{Name: "accept-version", Value: "1.1,1.2"},
			{Name: "host", Value: host},
			{Name: "heart-beat", Value: stomp.HeartBeat{Offer: beat, Want: beat}.String()},
		},
	}
	for _, h := range []stomp.Header{
		{Name: "login", Value: c.cfg.Login},
		{Name: "passcode", Value: c.cfg.Passcode},
		{Name: "client-id", Value: c.cfg.ClientID},
		{Name: "client-name", Value: c.cfg.Name},
	} {
		if h.Value != "" {
			f.Headers = append(f.Headers, h)
		}
	}
	if c.cfg.Shovel {
		f.Set(stomp.HeaderShovel, "true")
	}
	return stomp.AppendFrame(nil, stomp.V10, f)
}

func errorText(f *stomp.Frame) string {
	if m := f.Get("message"); m != "" {
		return m
	}
	return strings.TrimSpace(string(f.Body[:min(len(f.Body), 500)]))
}
