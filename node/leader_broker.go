package node

import (
	"errors"

	"baton/node/broker"
	"baton/repl"
	"baton/store/record"
)

// Propose implements [broker.Proposer]. It refuses a batch that a running member could not decode.
func (l *leadership) Propose(b *record.Batch, done func(broker.Outcome)) {
	if err := l.checkRecordFormat(b); err != nil {
		done(broker.Outcome{End: broker.Refused, Why: err})
		return
	}
	l.leader.Propose(b, func(err error) {
		if err == nil {
			l.commits.Add(1)
		}
		done(outcomeOf(err))
	})
}

// outcomeOf converts an error from [repl.Leader.Propose] to the outcome that the broker expects.
func outcomeOf(err error) broker.Outcome {
	switch {
	case err == nil:
		return broker.Outcome{}
	case errors.Is(err, repl.ErrNoQuorum):
		return broker.Outcome{End: broker.InDoubt, Why: broker.ErrNoQuorum}
	case errors.Is(err, repl.ErrFull):
		return broker.Outcome{End: broker.Refused, Why: broker.ErrDiskFull}
	case errors.Is(err, repl.ErrOverloaded), errors.Is(err, repl.ErrTransferring):
		return broker.Outcome{End: broker.Refused, Why: broker.ErrBusy}
	case errors.Is(err, record.ErrRefused):
		return broker.Outcome{End: broker.Refused, Why: err, Permanent: true}
	}
	return broker.Outcome{End: broker.Deposed, Why: err}
}

// proposeAndWait proposes an internal batch and waits for its commit. After an error, the batch may
// still be committed.
func (l *leadership) proposeAndWait(b *record.Batch) error {
	if err := l.checkRecordFormat(b); err != nil {
		return err
	}
	done := make(chan error, 1)
	l.leader.Propose(b, func(err error) { done <- err })
	select {
	case err := <-done:
		if errors.Is(err, repl.ErrStopped) {
			return l.ctx.Err()
		}
		return err
	case <-l.ctx.Done():
		return l.ctx.Err()
	}
}
