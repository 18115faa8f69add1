package shovel

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"baton/node/client/openwireclient"
	"baton/node/pkg/sleep"
	"baton/node/protocol/openwire"
)

const (
	reconnectDelay = 200 * time.Millisecond
	// reconnectLimit is the number of consecutive failed connections after which the shovel gives
	// up. It prevents endless retries of a message that makes the broker close the connection.
	reconnectLimit = 10
)

// ErrUnreachable means that no OpenWire broker accepted a connection within [Endpoint.Timeout].
var ErrUnreachable = errors.New("cannot connect")

var errTimeout = errors.New("timed out waiting for a response")

// OpenWireCopy is a message copy delivered over OpenWire. Its Queue field names the target queue.
type OpenWireCopy = Copy[*openwire.MessageDispatch]

// Endpoint describes an OpenWire broker, or the nodes of a cluster.
type Endpoint struct {
	Addresses []string              // broker addresses as host:port
	Config    openwireclient.Config // only TLS, Login and Passcode are used
	Timeout   time.Duration         // bounds a connection attempt and the wait for an answer; must be positive
	Warn      func(text string)     // receives warnings for the user; may be nil
}

func (e *Endpoint) String() string { return strings.Join(e.Addresses, ",") }

func (e *Endpoint) warnf(format string, args ...any) {
	if e.Warn != nil {
		e.Warn(fmt.Sprintf(format, args...))
	}
}

// dial connects to a broker and requests the shovel extension. The error wraps [ErrUnreachable].
func (e *Endpoint) dial(ctx context.Context, deliver func(*openwire.MessageDispatch)) (*openwireclient.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	cfg := e.Config
	cfg.Deliver = deliver
	cfg.Shovel = true
	c, err := openwireclient.DialAny(ctx, e.Addresses, cfg)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	return c, nil
}

// withDeadline runs f and aborts the connection if ctx ends or Timeout passes first.
func (e *Endpoint) withDeadline(ctx context.Context, c *openwireclient.Client, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	stopAbort := context.AfterFunc(ctx, c.Abort)
	defer stopAbort()
	err := f(ctx)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("%w from %s", errTimeout, e)
	}
	return err
}

// awaitRetry pauses and returns nil if the caller should reconnect after an error. Otherwise it
// returns the error to report. The failure count includes the current failure.
func (e *Endpoint) awaitRetry(ctx context.Context, err error, failures int) error {
	refused := errors.Is(err, openwireclient.ErrRefused) || errors.Is(err, openwireclient.ErrTooLarge)
	switch {
	case refused || errors.Is(err, ErrUnreachable) || ctx.Err() != nil:
		return err
	case failures >= reconnectLimit:
		return fmt.Errorf("%d consecutive connections failed: %w", failures, err)
	}
	e.warnf("%v; reconnecting", err)
	if !sleep.For(ctx, reconnectDelay) {
		return err
	}
	return nil
}

func queueNamed(name string) openwire.Destination {
	return openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: name}
}

func topicNamed(name string) openwire.Destination {
	return openwire.Destination{Kind: openwire.ActiveMQTopic, PhysicalName: name}
}
