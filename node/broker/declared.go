package broker

import (
	"context"
	"errors"
	"fmt"

	"baton/node/broker/destination"
	"baton/node/broker/internal/term"
	"baton/node/pkg/sleep"
)

// createDeclared creates the declared queues and topics. Like a queue that only has a consumer, a
// declared destination needs no log record. Every leader creates it again.
func (b *Broker) createDeclared() {
	for _, d := range b.cfg.Declared {
		if d.Kind == destination.Queue {
			b.queues.findOrAdd(d.Name)
		} else {
			b.directory.AddReference(d, nil)
		}
	}
}

// SubscribeDeclared subscribes the declared queues to their virtual topics, as their first consumers
// would. Call it before clients connect, so that the queues miss no message. It waits for the
// commits or until ctx ends. After a failure, it logs the error and retries in the background,
// because a full disk must not keep consumers from connecting.
func (b *Broker) SubscribeDeclared(ctx context.Context) {
	err := b.joinDeclared(ctx)
	if err == nil || ctx.Err() != nil {
		return
	}
	b.cfg.Logger.Error("a declared queue does not collect the messages of its virtual topic yet; retrying", "error", err)
	b.term.Go(func() {
		for sleep.For(b.term.Context(), term.RetryInterval) {
			if b.joinDeclared(b.term.Context()) == nil {
				b.cfg.Logger.Info("all declared queues collect the messages of their virtual topics")
				return
			}
		}
	})
}

// joinDeclared subscribes each declared queue to its virtual topic in an internal session. It stops at the
// first error other than ErrDestination, and returns all errors joined.
func (b *Broker) joinDeclared(ctx context.Context) (errs error) {
	s := b.NewSession(internalClient{})
	defer s.Abort()
	stopWatching := context.AfterFunc(ctx, s.Abort)
	defer stopWatching()
	for _, d := range b.cfg.Declared {
		err := s.Durables.JoinGroup(d)
		if err == nil {
			continue
		}
		errs = errors.Join(errs, fmt.Errorf("%s: %w", d, err))
		if !errors.Is(err, ErrDestination) {
			break // the other proposals would fail too
		}
	}
	return errs
}

// internalClient is the Client of a session that has no connection and no subscriptions.
type internalClient struct{}

func (internalClient) Reserve(*Subscription, int) bool { return false }
func (internalClient) Release(int)                     {}
func (internalClient) Deliver(Delivery)                {}
func (internalClient) Answer([]Op, Outcome)            {}
func (internalClient) Evict(string)                    {}
