package load

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// drainQuietTime is how long the ledger must stay unchanged before Drain returns. In-doubt messages
// and duplicates may still arrive in this period.
const drainQuietTime = 300 * time.Millisecond

// Drain stops the producers, waits for their pending sends, and resumes paused consumers. It
// returns when the ledger has no unresolved message and no further message has arrived for
// drainQuietTime. It returns an error if a confirmed message was lost, if the loss is unknown, or if ctx is
// cancelled first.
func (l *Load) Drain(ctx context.Context) error {
	l.clientsMu.Lock()
	defer l.clientsMu.Unlock()
	if l.Rate() > 0 {
		l.recordGap(time.Now()) // include an ongoing gap in the longest gap
	}
	l.stopSending()
	l.PauseConsumers(false)
	if err := l.waitProducers(ctx); err != nil {
		return err
	}
	err := l.waitResolved(ctx)
	if err != nil {
		return err
	}
	s := l.Summary()
	if s.Lost > 0 {
		return fmt.Errorf("%d confirmed messages left the queues without reaching the demo's consumers", s.Lost)
	}
	if s.LossUnknown {
		return errors.New("cannot determine whether messages were lost: the number of messages that an operator removed is unknown")
	}
	return nil
}

// waitProducers waits until the producers have finished their pending sends and exited.
func (l *Load) waitProducers(ctx context.Context) error {
	stopped := make(chan struct{})
	go func() { // this goroutine exits when the producers stop, at the latest in Close
		l.prodWG.Wait()
		close(stopped)
	}()
	select {
	case <-stopped:
	case <-ctx.Done():
		return fmt.Errorf("cannot drain the queues: a send is still unconfirmed: %w", ctx.Err())
	}
	return nil
}

// waitResolved waits until the ledger has no unresolved message and has not changed for
// drainQuietTime.
func (l *Load) waitResolved(ctx context.Context) error {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	last := l.ledger.Summary()
	lastChange := time.Now()
	for {
		select {
		case <-ctx.Done():
			return fmt.Errorf("cannot drain the queues: %d confirmed messages were not received: %w",
				l.ledger.Summary().Unresolved, ctx.Err())
		case now := <-tick.C:
			s := l.ledger.Summary()
			if s != last {
				last = s
				lastChange = now
			}
			if s.Unresolved == 0 && now.Sub(lastChange) >= drainQuietTime {
				return nil
			}
		}
	}
}

// Close stops all producers and consumers without draining the queues.
func (l *Load) Close() error {
	l.stopSending()
	l.cancel()
	l.mu.Lock()
	all := slices.Concat(l.producers, l.consumers)
	for _, c := range l.idle {
		all = append(all, c.Client)
	}
	l.mu.Unlock()
	for _, c := range all {
		c.Close()
	}
	l.prodWG.Wait()
	l.wg.Wait()
	return nil
}
