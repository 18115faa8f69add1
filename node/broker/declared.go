package broker

import (
	"context"
	"errors"
	"fmt"

	"baton/node/broker/internal/term"
	"baton/node/pkg/sleep"
)

// SubscribeDeclared subscribes the declared queues to their virtual topics, as their first consumers
// would. Call it before clients connect, so that the queues miss no message. It waits for the
// commits or until ctx ends. After a failure, it logs the error and retries in the background,
// because a full disk must not keep consumers from connecting.
func (b *Broker) SubscribeDeclared(ctx context.Context) {
	err := b.joinDeclared(ctx)
	if err == nil || ctx.Err() != nil {
		return
	}
	b.hub.Config.Logger.Error("a declared queue does not collect the messages of its virtual topic yet; retrying", "error", err)
	b.hub.Term.Go(func() {
		for sleep.For(b.hub.Term.Context(), term.RetryInterval) {
			if b.joinDeclared(b.hub.Term.Context()) == nil {
				b.hub.Config.Logger.Info("all declared queues collect the messages of their virtual topics")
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
	for _, d := range b.hub.Config.Declared {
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
func (internalClient) Dismiss(string)                  {}
func (internalClient) ReportLoss(error)                {}
