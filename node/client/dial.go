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

	"baton/node/protocol/stomp"
	"baton/node/sleep"
)

// frameLimits let in whatever a broker may pass on, and end a connection to what
// is none. Memory is spent on what has come, not on what is claimed.
var frameLimits = stomp.Limits{HeaderLine: 1 << 20, Headers: 1 << 16, HeaderBytes: 16 << 20, Body: 1 << 30}

// heardConn notes when bytes last came, which a frame reader would tell only
// at the end of a long frame.
type heardConn struct {
	net.Conn
	last atomic.Int64 // nanoseconds since the epoch
}

func (h *heardConn) Read(b []byte) (int, error) {
	n, err := h.Conn.Read(b)
	if n > 0 {
		h.last.Store(time.Now().UnixNano())
	}
	return n, err
}

// race tries the addresses at once until one serves, each with its own
// back-off, and returns the first connection that is answered CONNECTED. With
// tries > 0 an address gives up after so many. fatal says that an ERROR answer
// ends the race: it is the only word that the caller has ever heard.
func (c *Client) race(ctx context.Context, addresses []string, tries int, fatal bool) (*session, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	won := make(chan *session, len(addresses))
	errs := make([]error, len(addresses))
	var wg sync.WaitGroup
	for i, a := range addresses {
		wg.Go(func() {
			s, err := c.pursue(ctx, a, tries, fatal)
			if s != nil {
				won <- s
			}
			errs[i] = err
			if s != nil || fatal && final(err) {
				cancel()
			}
		})
	}
	wg.Wait() // prompt: cancel ends dials and handshakes
	close(won)
	first := <-won
	for s := range won {
		s.discard()
	}
	if first != nil {
		return first, nil
	}
	for _, err := range errs {
		if final(err) {
			return nil, err
		}
	}
	return nil, errors.Join(errs...)
}

// pursue tries one address. The pause before the next try is an eighth of the
// time that the outage lasts already: a leader is found at most that much
// later than it could have been, and a long outage costs little.
func (c *Client) pursue(ctx context.Context, address string, tries int, fatal bool) (*session, error) {
	began, answer := time.Now(), c.cfg.ConnectTimeout
	if c.cfg.Secure {
		answer = secureTimeout
	}
	for n := 1; ; n++ {
		leave, err := enter(ctx, address)
		if err != nil {
			return nil, err
		}
		late := time.AfterFunc(c.cfg.ConnectTimeout, leave) // others may have more luck
		s, err := c.handshake(ctx, address, answer)
		late.Stop()
		if err == nil {
			leave()
			return s, nil
		}
		if errors.Is(err, errSilent) {
			answer = min(2*answer, answerMax)
		}
		c.setReason(err)
		last := tries > 0 && n >= tries || fatal && final(err) || ctx.Err() != nil
		next := min(max(time.Since(began)/8, c.cfg.InitialReconnectDelay), c.cfg.MaxReconnectDelay)
		if last {
			leave()
			return nil, err
		}
		again := time.Now().Add(time.Duration(float64(next) * (0.75 + rand.Float64()/2)))
		if !sleep.For(ctx, time.Until(again)) {
			// Another address serves. The next client would be refused here as this one was.
			time.AfterFunc(min(time.Until(again), vacantMax), leave)
			return nil, err
		}
		leave()
	}
}

// After a failover a server has the work of all clients at once, with TLS a thousand times
// as much. If they gave up and came again as fast as at other times, none would ever be
// served. Meanwhile the other addresses are tried as well.
const (
	secureTimeout = 10 * time.Second // for TLS and CONNECTED, in place of ConnectTimeout
	answerMax     = 40 * time.Second // for either: it is doubled each time that it is too short
)

var errSilent = errors.New("no answer")

// handshake connects to one address, within ConnectTimeout, and waits so long for the answer.
func (c *Client) handshake(ctx context.Context, address string, answer time.Duration) (_ *session, err error) {
	began := time.Now()
	dialing, cancel := context.WithTimeout(ctx, c.cfg.ConnectTimeout)
	raw, err := c.cfg.Dial(dialing, "tcp", address)
	cancel()
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	ctx, cancel = context.WithDeadline(ctx, began.Add(answer))
	defer cancel()
	defer func() {
		if err != nil {
			raw.Close()
		}
	}()
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	wire := raw
	if c.cfg.Secure {
		if wire, err = c.secure(ctx, raw, address); err != nil {
			if ctx.Err() == context.DeadlineExceeded {
				err = fmt.Errorf("%w within %v", errSilent, answer)
			}
			return nil, fmt.Errorf("connect to %s: %w", address, err)
		}
	}
	conn := &heardConn{Conn: wire}
	if _, err := conn.Write(c.connectFrame(address)); err != nil {
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	frames := stomp.NewDecoder(conn, frameLimits)
	f, err := frames.Next()
	if err == nil && !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		if no, ok := errors.AsType[*net.OpError](err); ok && no.Op == remoteError {
			err = fmt.Errorf("%w: the server does not accept the client's certificate, or that there is none (%w)", ErrUntrusted, err) // with TLS 1.3 that comes late
		}
		if ctx.Err() == context.DeadlineExceeded {
			err = fmt.Errorf("%w within %v", errSilent, answer)
		}
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	switch f.Command {
	case stomp.CmdConnected:
	case stomp.CmdError:
		return nil, fmt.Errorf("connect to %s: %w: %s", address, ErrRefused, errorText(f))
	default:
		return nil, fmt.Errorf("connect to %s: %s instead of CONNECTED", address, f.Command)
	}
	return newSession(c, conn, frames, address, f), nil
}

// secure does the handshake of TLS.
func (c *Client) secure(ctx context.Context, raw net.Conn, address string) (net.Conn, error) {
	cfg := &tls.Config{}
	if c.cfg.TLS != nil {
		cfg = c.cfg.TLS.Clone()
	}
	if cfg.ServerName == "" {
		cfg.ServerName, _, _ = net.SplitHostPort(address)
	}
	t := tls.Client(raw, cfg)
	err := t.HandshakeContext(ctx)
	if _, plain := errors.AsType[tls.RecordHeaderError](err); plain {
		err = errors.New("it does not speak TLS: write stomp:// for it")
	}
	if err == nil || ctx.Err() != nil || errors.Is(err, io.EOF) {
		return t, err
	}
	if broken, ok := errors.AsType[*net.OpError](err); ok && broken.Op != remoteError {
		return nil, err
	}
	return nil, fmt.Errorf("%w: %w", ErrUntrusted, err) // a certificate, which will not be better the next time
}

// final says that an answer will be the same the next time.
func final(err error) bool { return errors.Is(err, ErrRefused) || errors.Is(err, ErrUntrusted) }

// remoteError is the operation of a net.OpError that holds what the other side of TLS
// did not accept.
const remoteError = "remote error"

// connectFrame is never escaped, and Config.Validate keeps line ends out.
func (c *Client) connectFrame(address string) []byte {
	host := c.cfg.VHost
	if host == "" {
		host, _, _ = net.SplitHostPort(address)
	}
	beat := max(0, c.cfg.HeartBeat)
	f := &stomp.Frame{Command: stomp.CmdConnect, Headers: []stomp.Header{
		{Name: "accept-version", Value: "1.1,1.2"}, {Name: "host", Value: host},
		{Name: "heart-beat", Value: stomp.HeartBeat{Offer: beat, Want: beat}.String()},
	}}
	for _, h := range []stomp.Header{{Name: "login", Value: c.cfg.Login}, {Name: "passcode", Value: c.cfg.Passcode}, {Name: "client-id", Value: c.cfg.ClientID},
		{Name: "client-name", Value: c.cfg.Name}} {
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
