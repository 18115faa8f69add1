package repl

import (
	"errors"
	"fmt"
	"time"

	"baton/store/record"
)

// Intervals at which a follower retries an append.
const (
	diskFullRetry = 100 * time.Millisecond
	backlogRetry  = 2 * time.Millisecond
)

// appendRaw appends batches, and waits while the node is backlogged or its disk is full. The link stays up
// and keeps sending acks, and the leader commits without this node.
func (l *link) appendRaw(b []byte) (record.Position, error) {
	f := l.f
	if err := l.awaitBacklog(); err != nil {
		return 0, err
	}

	warned := false
	for {
		end, err := f.cfg.Log.AppendRaw(b)
		if err == nil {
			if warned {
				f.cfg.Logger.Info("disk space available; replication resumed", keyPosition, end)
			}
			return end, nil
		}
		leaderSentBadData := record.IsDecodeError(err) && f.cfg.Log.Err() == nil
		if leaderSentBadData {
			return 0, l.invalidBatch(l.end, err)
		}
		if !errors.Is(err, ErrFull) {
			return 0, logFailure(fmt.Sprintf("cannot append at position %d", l.end), err)
		}
		if !warned {
			warned = true
			f.cfg.Logger.Warn("disk full; replication paused", keyPosition, l.end, keyError, err)
		}
		if err := l.pause(diskFullRetry); err != nil {
			f.recordContact(0, 0) // the heartbeats were unread, so the wait does not show that the leader was silent
			return 0, err
		}
	}
}

// awaitBacklog waits until the node is no longer backlogged. If it has to wait, the next ack reports the
// backlog to the leader.
func (l *link) awaitBacklog() error {
	for l.f.cfg.Backlogged() {
		l.backlogged.Store(true)
		if err := l.pause(backlogRetry); err != nil {
			return err
		}
	}
	return nil
}

// pause sleeps before an append is retried. It returns an error if the link must close.
func (l *link) pause(d time.Duration) error {
	f := l.f
	select {
	case <-time.After(d):
	case <-f.ctx.Done():
		return ErrStopped
	}
	if sealed := f.cfg.Sealed(); sealed > f.cfg.Epoch {
		return fencedBy(sealed, "this node has sealed epoch %d", sealed)
	}
	return l.failure()
}
